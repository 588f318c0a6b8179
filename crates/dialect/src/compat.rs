//! Earlier public paths, kept so that dependent code still compiles.

pub mod openai;
pub mod realtime;
