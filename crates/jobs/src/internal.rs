//! Items for Quorate's other crates. They are unstable.

pub use crate::file_notes::{FileFacts, FileNotes};
pub use crate::input_index::InputIndex;
pub use crate::lines::{JobLines, LineId, LineParts, parent_of};
pub use crate::lost_batch::{Search, SearchStep};
pub use crate::outline::ResultOutlines;
pub use crate::output_limits::{LEGACY_DEFAULT, LimitRange, LimitSteps, N_STEPS, ORDINARY_ANSWER};
pub use crate::owner::{is_cancelling, needs_cancelling};
pub use crate::result_usage::ResultUsage;
pub use crate::result_view::{ResultView, ViewItem, rename_gemini_batch};
pub use crate::shares::JobRecords;
pub use crate::splitter::{Layout, UnreadableResults};
