//! Adds the credentials that depend on the caller or expire. The caller's own key or token is never among them.

use super::connection::{Caller, Connection, sensitive};
use crate::admission::key_text;
use crate::error::{McpError, RequestError};
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderName, StatusCode};
use quorate_catalog::{McpOAuth, OAuthGrantType};
use quorate_domain::Secret;
use quorate_identity::is_jwt;
use quorate_mcp::oauth::Tokens;
use std::sync::Arc;

const CACHED_TOKENS_MAX: usize = 4_096;
const TOKEN_EXCHANGE: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";

impl Connection {
    /// Adds the caller's headers and any OAuth token, which it returns. It replaces a token that was `rejected`.
    pub(super) async fn authorize(
        self: &Arc<Self>,
        caller: Option<&Caller>,
        headers: &mut HeaderMap,
        rejected: Option<&Secret<String>>,
    ) -> Result<Option<Secret<String>>, RequestError> {
        caller.map_or(Ok(()), |caller| self.forward_headers(caller.headers.expose(), headers))?;
        let Some(oauth) = &self.spec().oauth else { return Ok(None) };
        let token = Box::pin(self.token(oauth, caller, rejected)).await?;
        headers.insert(
            AUTHORIZATION,
            sensitive(&format!("Bearer {}", token.expose())).expect("a token is visible ASCII"),
        );
        Ok(Some(token))
    }

    fn forward_headers(&self, from: &HeaderMap, to: &mut HeaderMap) -> Result<(), RequestError> {
        for name in self.spec().forward_headers.iter().map(quorate_catalog::HeaderName::as_str) {
            let Some(mut value) = from.get(format!("x-mcp-{}-{name}", self.spec().name)).cloned() else {
                continue;
            };
            let text = String::from_utf8_lossy(value.as_bytes());
            if text.contains(key_text(from)?) || text.split(' ').any(|word| word.starts_with("qk_")) {
                return Err(
                    self.needs("a credential of its own in the forwarded header, not a key of this gateway")
                );
            }
            value.set_sensitive(true);
            to.insert(HeaderName::try_from(name).expect("the catalogue has checked the name"), value);
        }
        Ok(())
    }

    async fn token(
        self: &Arc<Self>,
        oauth: &McpOAuth,
        caller: Option<&Caller>,
        rejected: Option<&Secret<String>>,
    ) -> Result<Secret<String>, RequestError> {
        let subject = match (oauth.grant, caller) {
            (OAuthGrantType::ClientCredentials, _) => "",
            (OAuthGrantType::AuthorizationCode, Some(caller)) => {
                return self.user_token(caller, rejected).await;
            }
            (OAuthGrantType::TokenExchange, Some(caller)) => {
                Some(key_text(caller.headers.expose())?).filter(|it| is_jwt(it)).ok_or_else(|| {
                    self.needs("the user's own identity: connect by single sign-on, not with an API key")
                })?
            }
            (_, None) => return Err(self.needs("a user's identity, so only clients can list its tools")),
        };
        // Concurrent requests wait for one token.
        let mut slot = self.token_slot(subject).lock_owned().await;
        let (tokens, clock) = (slot.get_or_insert_with(Tokens::missing), &self.shared.node.clock);
        if tokens.is_due(clock.wall(), rejected) {
            let result = Box::pin(self.new_tokens(oauth, subject)).await;
            tokens.renew(result.map_err(problem_of), clock.wall());
        }
        tokens.current(clock.wall(), rejected).map_err(|problem| self.failure(problem))
    }

    /// Returns the cache entry of a subject. Its lock allows one renewal at a time on this node.
    pub(super) fn token_slot(&self, subject: &str) -> Arc<tokio::sync::Mutex<Option<Tokens>>> {
        let mut cache = self.tokens.lock();
        if cache.len() > CACHED_TOKENS_MAX {
            cache.clear();
        }
        Arc::clone(cache.entry(subject.to_owned()).or_default())
    }

    /// Exchanges a caller's JWT, or gets the gateway's own token if the subject is empty.
    async fn new_tokens(&self, oauth: &McpOAuth, subject: &str) -> Result<Tokens, RequestError> {
        let issuer = self.issuer(oauth).await?;
        let (grant, subject_type) =
            if subject.is_empty() { ("client_credentials", "") } else { (TOKEN_EXCHANGE, ACCESS_TOKEN) };
        let scope = issuer.scopes.join(" ");
        let fields = [
            ("grant_type", grant),
            ("scope", &scope),
            ("subject_token", subject),
            ("subject_token_type", subject_type),
        ];
        let tokens = self.request_tokens(&Self::client(oauth, &issuer), &fields).await?;
        let tokens = tokens.filter(|it| it.access.expose() != subject);
        tokens.ok_or_else(|| self.failure("needs a token, which its issuer refused"))
    }

    /// Returns the error for a 401 or 403. Passing that status on would make the client doubt its own key.
    pub(super) fn rejection(&self, caller: Option<&Caller>, status: StatusCode) -> RequestError {
        match caller {
            _ if status == StatusCode::FORBIDDEN => {
                self.failure("answered 403 Forbidden: its credential lacks a permission")
            }
            Some(caller) if self.spec().has_user_logins() => self.login_required(caller),
            Some(_) | None if !self.spec().forward_headers.is_empty() => {
                self.needs("a valid credential of the caller, in a header such as x-mcp-SERVER-authorization")
            }
            Some(_) | None => {
                self.reload_credentials();
                self.failure("rejects the gateway's credentials; contact an operator")
            }
        }
    }

    pub(super) fn needs(&self, needs: &'static str) -> RequestError {
        McpError::LoginRequired { server: self.spec().name.clone(), needs, link: String::new() }.into()
    }
}

/// Returns the text from which [`Connection::failure`] makes the error again.
pub(super) fn problem_of(error: RequestError) -> String {
    if let RequestError::Mcp(McpError::Server(_, problem)) = error { problem } else { error.to_string() }
}
