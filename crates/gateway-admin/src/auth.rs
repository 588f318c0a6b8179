//! Authentication of admin requests.

mod admin_key;
pub(crate) mod extractors;
