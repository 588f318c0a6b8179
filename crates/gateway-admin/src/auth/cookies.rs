//! The console's cookies, and the CSRF token that a change with them needs.
//!
//! Without a `Path`, a browser scopes them to `/admin/v1` under whatever prefix it sees.

use crate::error::{AccessError, AdminError};
use crate::request::headers;
use crate::state::Admin;
use http::header::{COOKIE, SET_COOKIE};
use http::request::Parts;
use http::{HeaderName, Uri};
use quorate_domain::Span;
use quorate_identity::derived_token;
use subtle::ConstantTimeEq;

const CSRF_HEADER: &str = "x-quorate-csrf";

/// A cookie's name and its `SameSite` attribute.
pub(crate) struct Cookie(&'static str, &'static str);

/// Holds the token of a login.
pub(crate) const LOGIN: Cookie = Cookie("quorate_login", "Strict");
/// Holds the secret of a code flow, and must come along when the provider sends the browser back.
pub(crate) const CODE_FLOW: Cookie = Cookie("quorate_sso", "Lax");

impl Cookie {
    /// Browsers share cookies between ports, so each cluster has its own names.
    fn name(&self, admin: &Admin) -> String {
        let cluster = admin.replica().ok().and_then(|replica| replica.membership().read().cluster());
        format!("{}_{}", self.0, cluster.unwrap_or_default())
    }

    pub(crate) fn read<'a>(&self, admin: &Admin, parts: &'a Parts) -> Option<&'a str> {
        let prefix = self.name(admin) + "=";
        // The cookies of other applications need not be ASCII.
        let mut pairs = parts
            .headers
            .get_all(COOKIE)
            .iter()
            .flat_map(|value| value.as_bytes().split(|byte| *byte == b';'));
        pairs.find_map(|pair| str::from_utf8(pair).ok()?.trim().strip_prefix(&prefix))
    }

    /// Returns the header that sets it. A lifetime of zero deletes it.
    pub(crate) fn set(
        &self,
        admin: &Admin,
        parts: &Parts,
        value: &str,
        lifetime: Span,
    ) -> (HeaderName, String) {
        // A redirect from the identity provider has no `Origin`, and goes to the configured URL.
        let origin = headers::text(parts, "origin").or(admin.public_url());
        let is_secure =
            origin.map_or_else(|| headers::is_https(parts), |origin| origin.starts_with("https:"));
        let (name, seconds, secure) =
            (self.name(admin), lifetime.millis() / 1_000, if is_secure { "; Secure" } else { "" });
        (SET_COOKIE, format!("{name}={value}; Max-Age={seconds}; HttpOnly; SameSite={}{secure}", self.1))
    }

    /// Does the same from a route in a folder below `/admin/v1`, to which a browser would scope the cookie.
    ///
    /// A proxy's prefix is read from the console's address in `Referer`.
    pub(crate) fn set_from_folder(
        &self,
        admin: &Admin,
        parts: &Parts,
        value: &str,
        lifetime: Span,
    ) -> (HeaderName, String) {
        let page = headers::text(parts, "referer").and_then(|url| url.parse::<Uri>().ok());
        let prefix = page.as_ref().and_then(|page| Some(page.path().rsplit_once("/console/")?.0));
        let prefix = prefix.filter(|prefix| !prefix.contains(';')).unwrap_or_default();
        let (name, cookie) = self.set(admin, parts, value, lifetime);
        (name, format!("{cookie}; Path={prefix}/admin/v1"))
    }
}

pub(crate) fn csrf_token(login_token: &str) -> String {
    derived_token("csrf", login_token)
}

/// Returns the token in the login cookie. Fails for a change without the matching CSRF token.
pub(super) fn login_token<'a>(admin: &Admin, parts: &'a Parts) -> Result<Option<&'a str>, AdminError> {
    let Some(token) = LOGIN.read(admin, parts) else { return Ok(None) };
    let given = headers::text(parts, CSRF_HEADER).unwrap_or_default();
    let is_own = parts.method.is_safe() || given.as_bytes().ct_eq(csrf_token(token).as_bytes()).into();
    if is_own { Ok(Some(token)) } else { Err(AccessError::Csrf.into()) }
}
