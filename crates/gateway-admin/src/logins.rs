//! Logins to the console and the command line, invitations, and the accounts of single sign-on.

pub(crate) mod accounts;
pub(crate) mod invitations;
pub(crate) mod match_users_to_scim_profile;
pub(crate) mod sessions;
pub(crate) mod single_sign_on;
