//! API keys: their settings, roles, secrets and digests.

pub(crate) mod class;
pub(crate) mod creator;
pub(crate) mod key_owner_permissions_and_expiry;
pub(crate) mod peppered_digest;
pub(crate) mod request_cost_bound_settings;
pub(crate) mod role;
pub(crate) mod secret_text_format;
