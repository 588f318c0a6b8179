//! The crate's integration tests, linked into one program.

mod concurrent_spending;
mod rules;
