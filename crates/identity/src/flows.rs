//! The authorization code flow with PKCE (RFC 7636), and the device flow (RFC 8628).
//!
//! Nodes keep no state for either, so one can finish what another began.

use crate::claims::{Identity, claim};
use crate::error::{SsoError, refused};
use crate::issuer_metadata_cache::{Issuer, Metadata, expect_success, send};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use quorate_oauth::internal::{DEVICE_GRANT, FORM_TYPE, Login, OAuthClient, code_challenge};
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use ring::digest::{SHA256, digest};
use ring::rand::{SystemRandom, generate};
use serde_json::{Value, json};

/// Begins a device code that carries its PKCE verifier, up to a dot. So any node can poll for it.
const WITH_VERIFIER: &str = "pkce.";

/// The random secret of one login in a browser, which keeps it in a cookie. State, nonce and verifier derive from it.
pub struct CodeFlow<'a>(pub &'a str);

/// The result of polling for a device login.
#[derive(Debug)]
pub enum DevicePoll {
    /// The user has not decided yet.
    Pending,
    /// The same, and the provider asks for a longer interval.
    SlowDown,
    /// The user has logged in.
    Approved(Identity),
}

/// Derives a token for one purpose from a random secret, which it does not reveal.
#[must_use]
pub fn derived_token(purpose: &str, secret: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, [purpose, secret].concat().as_bytes()))
}

impl Issuer {
    /// Returns the provider's page at which a browser logs in.
    ///
    /// # Errors
    /// Logins are not configured, or the provider is unavailable.
    pub async fn authorization_url(&self, flow: CodeFlow<'_>) -> Result<String, SsoError> {
        self.web_client()?;
        self.authorization_url_for(flow, &self.redirect_uri()?).await
    }

    /// Checks that the provider knows a redirect URI.
    ///
    /// With `prompt=none` and no session, a provider sends its error to a registered URI, and to no other.
    pub(crate) async fn check_redirect_uri(&self, redirect_uri: &str) -> Result<(), SsoError> {
        let url = self.authorization_url_for(CodeFlow(&random_text()?), redirect_uri).await?;
        let response = self.http.get(url + "&prompt=none").send().await?;
        let location = response.headers().get("location").and_then(|it| it.to_str().ok());
        if location.is_some_and(|it| it.starts_with(redirect_uri)) {
            return Ok(());
        }
        refused(format!(
            "the identity provider responded with {}, and did not redirect there",
            response.status()
        ))
    }

    pub(crate) async fn authorization_url_for(
        &self,
        CodeFlow(secret): CodeFlow<'_>,
        redirect_uri: &str,
    ) -> Result<String, SsoError> {
        let (client_id, scope) = (self.web_client()?.id, &self.settings.scopes);
        let [state, nonce, verifier] =
            &["state", "nonce", "verifier"].map(|purpose| derived_token(purpose, secret));
        let published = self.published().await?;
        let page = Url::parse(required(published.metadata.authorization_endpoint.as_ref())?)
            .map_err(|error| SsoError::Unavailable(format!("authorization_endpoint: {error}")))?;
        Ok(Login { client_id, redirect_uri, scope, state, verifier }.url(page.as_str(), &[("nonce", nonce)]))
    }

    /// Redeems the code with which the provider sent the browser back.
    ///
    /// # Errors
    /// The login began in another browser, or the provider refuses the code.
    pub async fn redeem(&self, flow: CodeFlow<'_>, state: &str, code: &str) -> Result<Identity, SsoError> {
        self.redeem_for(flow, &self.redirect_uri()?, state, code).await
    }

    pub(crate) async fn redeem_for(
        &self,
        CodeFlow(secret): CodeFlow<'_>,
        redirect_uri: &str,
        state: &str,
        code: &str,
    ) -> Result<Identity, SsoError> {
        if state != derived_token("state", secret) {
            return refused("the login did not begin in this browser tab");
        }
        let (client, verifier) = (self.web_client()?, derived_token("verifier", secret));
        let form = Login::redemption(code, redirect_uri, &verifier);
        let tokens = self.post(client, |it| &it.token_endpoint, &form).await?;
        self.identity(client, &accepted(tokens)?, Some(derived_token("nonce", secret))).await
    }

    /// Begins a device login, and returns the codes and the page for the user.
    ///
    /// # Errors
    /// Logins are not configured, or the provider does not offer the flow.
    pub async fn begin_device_login(&self) -> Result<Value, SsoError> {
        let (client, scope) = (self.device_client()?, ("scope", self.settings.scopes.as_str()));
        let mut begun = self.post(client, |it| &it.device_authorization_endpoint, &[scope]).await?;
        // RFC 8628 has no PKCE, so only a provider that insists gets it, as Keycloak can.
        if begun["error"] == "invalid_request" {
            let verifier = random_text()?;
            let challenge = code_challenge(&verifier);
            let form = [scope, ("code_challenge", &challenge), ("code_challenge_method", "S256")];
            begun = self.post(client, |it| &it.device_authorization_endpoint, &form).await?;
            let code = begun["device_code"].as_str().unwrap_or_default();
            begun["device_code"] = json!(format!("{WITH_VERIFIER}{verifier}.{code}"));
        }
        let begun = accepted(begun)?;
        Ok(json!({
            "device_code": begun["device_code"],
            "user_code": begun["user_code"],
            // Google uses the name from a draft of the standard.
            "verification_uri": begun.get("verification_uri").unwrap_or(&begun["verification_url"]),
            "verification_uri_complete": begun["verification_uri_complete"],
            "expires_in": begun["expires_in"].as_u64().unwrap_or(600),
            "interval": begun["interval"].as_u64().unwrap_or(5),
        }))
    }

    /// Asks once whether the user has finished a device login.
    ///
    /// # Errors
    /// The user has declined, the code has expired, or the provider is unavailable.
    pub async fn poll_device_login(&self, device_code: &str) -> Result<DevicePoll, SsoError> {
        let client = self.device_client()?;
        let parts = device_code.strip_prefix(WITH_VERIFIER).and_then(|rest| rest.split_once('.'));
        let code = parts.map_or(device_code, |(_, code)| code);
        let mut form = vec![("grant_type", DEVICE_GRANT), ("device_code", code)];
        form.extend(parts.map(|(verifier, _)| ("code_verifier", verifier)));
        let tokens = self.post(client, |it| &it.token_endpoint, &form).await?;
        match tokens["error"].as_str() {
            Some("authorization_pending") => Ok(DevicePoll::Pending),
            Some("slow_down") => Ok(DevicePoll::SlowDown),
            Some(_) | None => self.identity(client, &accepted(tokens)?, None).await.map(DevicePoll::Approved),
        }
    }

    /// Validates the ID token. Claims that it lacks are taken from the userinfo endpoint.
    async fn identity(
        &self,
        client: OAuthClient<'_>,
        tokens: &Value,
        nonce: Option<String>,
    ) -> Result<Identity, SsoError> {
        let Some(token) = tokens["id_token"].as_str() else {
            return refused("the provider sent no ID token");
        };
        let mut claims = self.verify(token, client.id).await?;
        if nonce.is_some_and(|nonce| claims["nonce"] != nonce)
            || claims.get("azp").is_some_and(|it| it != client.id)
        {
            return refused("the ID token belongs to another login");
        }
        let mut needed = self.settings.user_claims.iter().take(1).chain([&self.settings.groups_claim]);
        if needed.any(|name| claim(&claims, name).is_none())
            && let Some(url) = &self.published().await?.metadata.userinfo_endpoint
            && let Some(access_token) = tokens["access_token"].as_str()
        {
            let mut all = match expect_success(self.http.get(url).bearer_auth(access_token)).await {
                Ok(all) => all,
                Err(error) => return self.identity_without_userinfo(&claims, error),
            };
            if all["sub"] != claims["sub"] {
                return refused("the userinfo response is about another user");
            }
            claims.as_object().into_iter().flatten().for_each(|(name, value)| all[name] = value.clone());
            claims = all;
        }
        Identity::read(&claims, &self.settings)
    }

    /// The access token may be for another API. The login can still succeed if SCIM knows the user's groups.
    fn identity_without_userinfo(&self, claims: &Value, error: SsoError) -> Result<Identity, SsoError> {
        if self.settings.user_claims.iter().take(1).any(|name| claim(claims, name).is_none()) {
            return Err(error);
        }
        let mut identity = Identity::read(claims, &self.settings)?;
        identity.details.unknown_groups.get_or_insert(error);
        Ok(identity)
    }

    async fn post(
        &self,
        client: OAuthClient<'_>,
        endpoint: fn(&Metadata) -> &Option<String>,
        form: &[(&str, &str)],
    ) -> Result<Value, SsoError> {
        let metadata = &self.published().await?.metadata;
        let mut request = self.http.post(required(endpoint(metadata).as_ref())?);
        let methods = metadata.token_endpoint_auth_methods_supported.as_ref();
        let offers = |method: &str| methods.is_some_and(|methods| methods.iter().any(|it| it == method));
        // Some device endpoints look for the client only in the form.
        let is_device = *endpoint(metadata) == metadata.device_authorization_endpoint;
        let uses_form = offers("client_secret_post") && (is_device || !offers("client_secret_basic"));
        let (authorization, body) = client.request(uses_form, form);
        if let Some(mut value) = authorization.and_then(|it| HeaderValue::from_bytes(it.as_bytes()).ok()) {
            value.set_sensitive(true);
            request = request.header(AUTHORIZATION, value);
        }
        match send(request.header(CONTENT_TYPE, FORM_TYPE).body(body)).await? {
            (status, body)
                if status.is_success() || (status.is_client_error() && body["error"].is_string()) =>
            {
                Ok(body)
            }
            (status, _) => Err(SsoError::Unavailable(format!("it responded with {status}"))),
        }
    }

    fn web_client(&self) -> Result<OAuthClient<'_>, SsoError> {
        let id = self.settings.client_id.as_deref().ok_or(SsoError::Off("sso.client_id"))?;
        Ok(OAuthClient { id, secret: self.settings.client_secret.as_ref() })
    }

    fn device_client(&self) -> Result<OAuthClient<'_>, SsoError> {
        self.settings.device_client_id.as_deref().map_or_else(
            || self.web_client(),
            |id| Ok(OAuthClient { id, secret: self.settings.device_client_secret.as_ref() }),
        )
    }

    fn redirect_uri(&self) -> Result<String, SsoError> {
        Ok(format!(
            "{}/admin/v1/sso-callback",
            self.settings.admin_url.as_ref().ok_or(SsoError::Off("sso.admin_url"))?
        ))
    }
}

fn random_text() -> Result<String, SsoError> {
    let no_random = |_| SsoError::Unavailable("this node has no random numbers".to_owned());
    let random: [u8; 32] = generate(&SystemRandom::new()).map_err(no_random)?.expose();
    Ok(BASE64_URL_SAFE_NO_PAD.encode(random))
}

fn required(endpoint: Option<&String>) -> Result<&String, SsoError> {
    endpoint.ok_or_else(|| {
        SsoError::Unavailable("its discovery document has no endpoint for this kind of login".to_owned())
    })
}

/// Turns an OAuth error response into a refusal.
fn accepted(response: Value) -> Result<Value, SsoError> {
    let Some(error) = response["error"].as_str() else { return Ok(response) };
    let description = response["error_description"].as_str().unwrap_or("no description");
    refused(format!("the identity provider answered {error:.64}: {description:.300}"))
}
