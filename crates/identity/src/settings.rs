//! The settings of single sign-on.

use quorate_access::RoleMapping;
use quorate_domain::{Secret, Span};

/// A node's `[sso]` table, checked.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The provider's issuer URL.
    pub issuer: String,
    /// The authorities of the provider's certificate, as PEM, in place of the system's.
    pub authorities: Option<Vec<u8>>,
    /// The proxies that reach it, in place of those of the environment.
    pub proxies: Secret<Vec<reqwest::Proxy>>,
    /// The OAuth client for logins. Without it there are none.
    pub client_id: Option<String>,
    /// The secret of a confidential client.
    pub client_secret: Option<Secret<String>>,
    /// A client for the device flow, if the provider does not offer that to the other.
    pub device_client_id: Option<String>,
    /// Its secret, if it has one.
    pub device_client_secret: Option<Secret<String>>,
    /// The URL at which browsers reach the admin port, without a final slash.
    pub admin_url: Option<String>,
    /// The scopes of a login, separated by spaces.
    pub scopes: String,
    /// How long a login lasts.
    pub login_duration: Span,
    /// The audience of clients' JWTs. Without it they are refused.
    pub audience: Option<String>,
    /// The claims that name the user. The first that a token has counts.
    pub user_claims: Vec<String>,
    /// The claim that lists the groups.
    pub groups_claim: String,
    /// The roles of groups.
    pub roles: Vec<RoleMapping>,
}
