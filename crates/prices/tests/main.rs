//! The crate's integration tests, linked into one program.

mod completion;
mod loads;
mod oracle;
