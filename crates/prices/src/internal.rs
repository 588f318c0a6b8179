//! Items for Quorate's other crates. They are unstable.

pub use crate::allowances::{PAGE_TOKENS, ToolAllowance};
pub use crate::complete_changes_before_proposal::{prepare_with, remove_vendor_settings};
pub use crate::differences::Effect;
pub use crate::family::{ImageRule, identity, image_rule};
pub use crate::load::PriceOrigin;
pub use crate::plan::{PendingEntry, PricePlan, outdated_models, pending_entries};
pub use crate::price_list::PriceList;
pub use crate::relatives::published_output_max;
pub use crate::update::model_changes;
