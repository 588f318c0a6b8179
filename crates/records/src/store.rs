//! The records of one node, in a directory of their own.
//!
//! | Path | Content |
//! |---|---|
//! | `spool` | The records that are not sealed yet |
//! | `requests/` | Sealed records, as Parquet |
//! | `bodies/` | Captured bodies |
//! | `spend/` | Hourly and daily totals of every node, and its daily charges by budget, as Parquet |
//! | `cursors/` | How far each exporter and the totals have come |
//! | `checked-for-erasure` | The files that have no data of erased people |
//! | `inherited/NODE/` | The `requests/` and `bodies/` that a draining node handed over |

mod batch;
mod bodies;
mod body_frames;
mod candidate_rows;
mod checked_files;
mod directory;
mod erase;
mod export_cursors;
mod file_names;
mod handle;
mod local_queries;
mod metrics;
mod pending_spend_totals;
mod queue;
mod retention;
mod running_requests;
mod set_aside_ranges;
mod settings;
mod spend_file;
mod spend_index;
mod spend_reports;
mod spend_sums;
#[cfg(test)]
mod tests;
mod transfer;
mod writer;

pub use body_frames::Turn;
pub(crate) use file_names::{FileId, FileName, SpendFile};
pub use handle::Store;
pub(crate) use local_queries::Partial;
pub use metrics::Metrics;
pub use running_requests::RunningRequest;
pub use set_aside_ranges::SetAside;
pub use settings::Settings;
pub(crate) use transfer::Chunk;
