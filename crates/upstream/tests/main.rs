//! The crate's integration tests, linked into one program.

mod auth;
mod connections;
mod default_settings;
mod send_attempt;
