//! Authentication and authorisation of admin requests.

pub(crate) mod authenticate;
pub(crate) mod caller;
pub(crate) mod cookies;
pub(crate) mod extractors;
