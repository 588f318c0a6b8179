//! Items for Quorate's other crates. They are unstable.

pub use crate::chat::request::conversation::{Conversation, KnownPart};
pub use crate::chat::request::open_work::{OpenWork, has_allowance};
pub use crate::chat::response::chunk_writer::UNREADABLE_EVENT;
pub use crate::chat::response::output_size::OutputSize;
pub use crate::operations::validate_and_rewrite_batch::edit_batch_lines;
pub use crate::translate::default_limit::with_default_limit;
