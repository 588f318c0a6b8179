//! The crate's integration tests, linked into one program.

mod invariants;
mod rules;
