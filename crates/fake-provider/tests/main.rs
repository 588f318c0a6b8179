//! The crate's integration tests, linked into one program.

mod responses_faults_and_bill;
mod strict_rules;
mod strict_server;
