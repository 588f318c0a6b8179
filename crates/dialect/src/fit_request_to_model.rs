//! Fits a request to the model that is to serve it, by the model's [`RequestRules`].
//!
//! What can be adapted is adapted. A hint that cannot is dropped and named. If dropping a field would change
//! the request's meaning, fitting fails and the gateway tries another target.
//!
//! A request in the provider's own API goes through `native`, which edits only what the model would reject.
//! A translated one goes through `translated`.
//!
//! [`RequestRules`]: quorate_domain::RequestRules

mod cache_marks;
mod cited_documents;
mod identifiers;
mod legacy_functions;
pub(crate) mod native;
mod params;
mod reasoning_history;
mod repair_message_order;
mod schema_as_tool;
mod schemas;
mod stand_ins;
pub(crate) mod target_and_dropped_fields;
mod thinking;
pub(crate) mod tool_names;
pub(crate) mod translated;
