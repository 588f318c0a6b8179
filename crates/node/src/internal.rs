//! The items that only Quorate's other crates use. They are unstable: any release may change them.

pub use crate::bootstrap::join_or_create::is_member;
pub use crate::config::initial_options::InitialOptions;
pub use crate::config::load_file::is_applied;
pub use crate::lifecycle::run_node::serve_with_options;
