//! Items for Quorate's other crates. They are unstable.

pub use crate::allowances::{PAGE_TOKENS, ToolAllowance};
pub use crate::complete_changes_before_proposal::remove_vendor_settings;
pub use crate::family::{ImageRule, image_rule};
