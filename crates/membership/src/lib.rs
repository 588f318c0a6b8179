//! Who belongs to the cluster, what each node is for, who votes, and who may come in: the table of nodes, seats, join tokens, the
//! certificate authority.
//!
//! Pure: commands in, outcomes out; no I/O, no clock, no randomness. A refusal is an outcome. Start with [`Membership`]
//! and [`Command`]; `autopilot` says who should vote, `plan` what a change would do, `strength` how many may fail; `card` says which node a peer may take for which (docs/adr/0023-identity-and-trust.md).

mod model;
mod policy;
mod state_machine;

pub use model::autopilot_settings::{AutopilotSettings, Mode, VOTERS_MAX};
pub use model::certificate_authority::{
    AUTHORITY_LEFT_MIN, Authority, BroughtRoot, Next, Phase, Root, Unsuitable,
};
pub use model::command::{Admission, Command, Founding, Introduction, Outcome, Recovery};
pub use model::conditional_change::{Change, HandOver, Order, Successor};
pub use model::drain_state::{By, DRAIN_WITHIN, Drain, Progress, Report, Standing};
pub use model::event_log::{Event, Events, Named, What};
pub use model::fenced_nodes::{Fence, Fenced};
pub use model::identifiers::{PlanId, RootId, StorageId};
pub use model::join_token::{JoinToken, NewToken, Token, TokenError, TokenId, Tokens};
pub use model::machine_health::{DiskUse, Fill, Unfit};
pub use model::node_record::{
    Ballot, Certificate, Levels, MOVED, NodeRecord, Profile, Replacement, is_rolled_back,
};
pub use model::rejection::Rejection;
pub use policy::autopilot::{Wish, wish};
pub use policy::change_plan::{Ask, Plan, Tolerance};
pub use policy::check_verdict::{Check, Verdict};
pub use policy::fault_tolerance::{Presence, SILENT, Strength};
pub use policy::leader_choice::{Objection, heir, objection};
pub use policy::leader_view::{CAUGHT_UP, Seen, Sight};
pub use policy::peer_identity::{Card, Mismatch, judge};
pub use state_machine::{FIRST_LINEAGE, Membership};
