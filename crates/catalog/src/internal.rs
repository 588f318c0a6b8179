//! The items that only Quorate's other crates use. They are unstable: any release may change them.

pub use crate::catalog::delegation::{CHILD_DEPTH_MAX, CHILD_LIFE_MAX, CHILDREN_MAX, ChildRefusal};
pub use crate::catalog::kind_rules::Rules;
pub use crate::catalog::kinds::{Put, Spec};
pub use crate::catalog::seal_provider_object_ids::item_id_in;
pub use crate::cluster_level_constants::LEVEL_OPTIONS;
pub use crate::command::erasure_order::ErasureOrder;
pub use crate::command::extra_changes::ExtraChanges;
pub use crate::learning::coverage::{Coverage, TrafficKind, Vocabulary};
pub use crate::learning::details::{DetailChange, DetailEdit, LearningDetailTable, LearningDetails};
pub use crate::learning::observations::{Measure, Observations, Sum, Sums};
pub use crate::options::SmtpOauth;
pub use crate::options::provider_proxy::{ProviderProxy, ProviderProxyError};
pub use crate::options::{
    BoundOptions, ObjectOptionTable, ObjectOptions, OptionTable, Options, PriceSource, QuorumMode,
};
pub use crate::options_as_fields::{
    ListedOptions, OptionKind, add_cluster_options_to_schema, add_options_to_schema,
    add_provider_options_to_schema, option_names,
};
pub use crate::receiver::alert_kinds;
pub use crate::tables::agent_logins::{
    AGENT_LOGINS_PER_USER_MAX, AgentClient, AgentLogin, AgentLoginEdit, AgentLogins, AgentTokens,
    DEVICE_CODE_DURATION,
};
pub use crate::tables::child_keys::{ChildKey, ChildKeys};
pub use crate::tables::erasures::{Erasure, ErasureTable};
pub use crate::tables::file_state::{Declaration, FieldDigests, FileState};
pub use crate::tables::price_table::{PriceEdit, PriceEntries, PriceLoad, PriceTable, RequiredValues};
