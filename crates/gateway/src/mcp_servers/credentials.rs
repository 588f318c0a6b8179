//! Adds the credentials that depend on the caller or expire. The caller's own key or token is never among them.

use super::connection::{Caller, Connection, TokenSlot, sensitive};
use super::responses::Responses;
use crate::admission::key_text;
use crate::error::{McpError, RequestError};
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use quorate_catalog::{McpOAuth, OAuthGrantType, ObjectId, Owner};
use quorate_domain::{Name, Secret};
use quorate_identity::internal::TokenKind;
use quorate_identity::is_jwt;
use quorate_mcp::internal::is_entra;
use quorate_mcp::oauth::{Tokens, challenge_parameter};
use quorate_oauth::internal::{JWT_BEARER_GRANT, TOKEN_EXCHANGE_GRANT};
use std::sync::Arc;

const CACHED_TOKENS_MAX: usize = 4_096;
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
        caller.filter(|_| self.sends_caller()).inspect(|caller| self.name_caller(caller, headers));
        let Some(oauth) = &self.spec().oauth else { return Ok(None) };
        let token = Box::pin(self.token(oauth, caller, rejected)).await?;
        headers.insert(
            AUTHORIZATION,
            sensitive(&format!("Bearer {}", token.expose())).expect("a token is visible ASCII"),
        );
        Ok(Some(token))
    }

    pub(super) fn sends_caller(&self) -> bool {
        let server = ObjectId::McpServer(self.spec().name.clone());
        self.shared
            .node
            .catalog()
            .object_options()
            .get(&server)
            .is_some_and(|it| it.send_caller == Some(true))
    }

    /// Sets the headers that name the caller. It also removes a forwarded one, which the caller could have made up.
    fn name_caller(&self, caller: &Caller, headers: &mut HeaderMap) {
        let Owner { organisation, team, user } =
            self.shared.node.catalog().complete_owner(&caller.key.spec.owner);
        let text = |name: Option<Name>| name.map(|it| it.to_string());
        for (header, value) in [
            ("x-quorate-user", text(user)),
            ("x-quorate-team", text(team)),
            ("x-quorate-organisation", text(organisation)),
            ("x-quorate-key-id", Some(caller.key.id.to_string())),
        ] {
            headers.remove(header);
            headers.extend(
                value.and_then(|it| Some((HeaderName::from_static(header), it.as_bytes().try_into().ok()?))),
            );
        }
    }

    fn forward_headers(&self, from: &HeaderMap, to: &mut HeaderMap) -> Result<(), RequestError> {
        for name in self.spec().forward_headers.iter().map(quorate_catalog::HeaderName::as_str) {
            let Some(mut value) = self.forwarded(from, name).cloned() else {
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

    fn forwarded<'a>(&self, from: &'a HeaderMap, name: &str) -> Option<&'a HeaderValue> {
        from.get(format!("x-mcp-{}-{name}", self.spec().name))
    }

    /// Returns whether the caller has sent a credential of their own, or should have.
    fn relies_on_forwarded_header(&self, caller: Option<&Caller>) -> bool {
        let has_shared_secret = self.spec().credentials().next().is_some();
        let is_sent = |name| caller.is_some_and(|it| self.forwarded(it.headers.expose(), name).is_some());
        self.spec().forward_headers.iter().any(|name| !has_shared_secret || is_sent(name.as_str()))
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
                let text = key_text(caller.headers.expose())?;
                let needs = if TokenKind::Access.login_of(text).is_some() {
                    "a token of the identity provider, not of this gateway: log in again, once an operator has set \
                     sso.audience, and sso.agents.enabled is not true"
                } else {
                    "the user's own identity: connect by single sign-on, not with an API key"
                };
                Some(text).filter(|it| is_jwt(it)).ok_or_else(|| self.needs(needs))?
            }
            (_, None) => return Err(self.needs("a user's identity, so only clients can list its tools")),
        };
        let (slot, clock) = (self.token_slot(subject), &self.shared.node.clock);
        let known = slot.tokens.lock().clone();
        if known.is_due(clock.wall(), rejected) {
            if let Ok(lock) = Arc::clone(&slot.renewal).try_lock_owned()
                && slot.tokens.lock().is_due(clock.wall(), rejected)
            {
                let (this, slot, oauth, subject) =
                    (Arc::clone(self), Arc::clone(&slot), oauth.clone(), subject.to_owned());
                // In a task of its own, so that a client's timeout cannot cancel it.
                self.shared.node.drain.spawn(async move {
                    let result = Box::pin(this.new_tokens(&oauth, &subject)).await;
                    slot.tokens.lock().renew(result.map_err(problem_of), this.shared.node.clock.wall());
                    drop(lock);
                });
            }
            if !known.is_valid(clock.wall(), rejected) {
                drop(slot.renewal.lock().await);
            }
        }
        slot.tokens.lock().current(clock.wall(), rejected).map_err(|problem| self.failure(problem))
    }

    /// Returns the cache entry of a subject.
    pub(super) fn token_slot(&self, subject: &str) -> Arc<TokenSlot> {
        let mut cache = self.tokens.lock();
        if cache.len() > CACHED_TOKENS_MAX {
            cache.clear();
        }
        let empty = || TokenSlot { tokens: Tokens::missing().into(), renewal: Arc::default() }.into();
        Arc::clone(cache.entry(subject.to_owned()).or_insert_with(empty))
    }

    /// Exchanges a caller's JWT, or gets the gateway's own token if the subject is empty.
    async fn new_tokens(&self, oauth: &McpOAuth, subject: &str) -> Result<Tokens, RequestError> {
        let issuer = self.issuer(oauth).await?;
        let (mut client, scope) = (Self::client(oauth, &issuer), issuer.scopes.join(" "));
        let mut fields = vec![("scope", &*scope)];
        if subject.is_empty() {
            fields.push(("grant_type", "client_credentials"));
        } else if is_entra(&issuer) {
            // Entra ID has no RFC 8693, and its scopes name the server.
            client.target.1.clear();
            fields.extend([
                ("grant_type", JWT_BEARER_GRANT),
                ("requested_token_use", "on_behalf_of"),
                ("assertion", subject),
            ]);
        } else {
            fields.extend([
                ("grant_type", TOKEN_EXCHANGE_GRANT),
                ("subject_token", subject),
                ("subject_token_type", ACCESS_TOKEN),
            ]);
        }
        let tokens = self.request_tokens(&client, &fields).await?;
        let tokens = tokens.filter(|it| it.access.expose() != subject);
        tokens.ok_or_else(|| self.failure("needs a token, which its issuer refused"))
    }

    /// Returns the error for a 401 or 403. Passing that status on would make the client doubt its own key.
    pub(super) fn rejection(&self, caller: Option<&Caller>, response: &Responses) -> RequestError {
        let parameter = |name| challenge_parameter(&response.challenge, name);
        let lacks_scope = parameter("error") == Some("insufficient_scope") && self.spec().has_user_logins();
        if let Some((caller, scopes)) = caller.zip(parameter("scope")).filter(|_| lacks_scope)
            && let Some(error) = self.scopes_required(caller, scopes)
        {
            return error;
        }
        match caller {
            _ if response.status == StatusCode::FORBIDDEN => {
                self.failure("answered 403 Forbidden: its credential lacks a permission")
            }
            Some(caller) if self.spec().has_user_logins() => self.login_required(caller),
            Some(_) | None if self.relies_on_forwarded_header(caller) => {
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
