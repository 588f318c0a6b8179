//! The model catalogue: the published prices and limits of vendors' models, and the completion of an operator's
//! models from them (docs/adr/0048-model-catalogue.md).
//!
//! Pure: the table is part of the binary, and callers pass the time. The state machine never calls this crate.
//! A write goes through [`read_model`] and [`prepare`] before it is proposed; a request is served with the result
//! of [`complete`].

mod complete;
mod embedded;
mod family;
mod file;
mod file_error;
mod fill;
mod import;
mod json;
mod names;
mod prepare;
mod show;
mod update;
mod vendor;
mod written;

pub use complete::{Completed, Incomplete, Source, complete, limits};
pub use embedded::{embedded_date, embedded_listing, embedded_listings, embedded_names};
pub use file::PriceFile;
pub use file_error::PriceFileError;
pub use import::{Merged, merge};
pub use prepare::{Unprepared, fit_to_level, prepare};
pub use show::show;
pub use update::{Difference, Update, update};
pub use written::{read_model, read_models, read_route, read_routes, write_model};
