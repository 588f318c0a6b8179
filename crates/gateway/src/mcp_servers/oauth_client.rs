//! Calls a server's OAuth issuer: discovery, registration and the token endpoint.
//!
//! The server chooses the discovered URLs, so every call obeys the providers' address rules.

use super::connection::{Connection, sensitive};
use crate::error::RequestError;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderValue, Method, Response};
use quorate_catalog::McpOAuth;
use quorate_domain::Secret;
use quorate_mcp::handshake;
use quorate_mcp::oauth::{self, Client, Issuer, ProtectedResource, Tokens};
use quorate_upstream::{TlsFiles, Unconditional};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(15);
const RESPONSE_BYTES_MAX: usize = 256 << 10;
const JSON: &str = "application/json";

impl Connection {
    /// Returns the configured endpoints, or else those that the server's metadata leads to.
    pub(super) async fn issuer(&self, oauth: &McpOAuth) -> Result<Issuer, RequestError> {
        let mut issuer = match oauth.token_url.clone() {
            Some(token_endpoint) => {
                let (authorization_endpoint, resource) =
                    (oauth.authorization_url.clone(), self.spec().url.clone());
                Issuer { token_endpoint, authorization_endpoint, resource, ..Issuer::default() }
            }
            None => Box::pin(self.discover()).await?,
        };
        if !oauth.scopes.is_empty() {
            issuer.scopes = oauth.scopes.iter().map(ToString::to_string).collect();
        }
        Ok(issuer)
    }

    async fn discover(&self) -> Result<Issuer, RequestError> {
        let url = &self.spec().url;
        let probe = String::from_utf8_lossy(&handshake::own_initialize().body).into_owned();
        let refusal = self.call(url, Some((JSON, probe)), None).await?;
        let challenge =
            refusal.headers().get(WWW_AUTHENTICATE).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let named = oauth::challenge_parameter(challenge, "resource_metadata").map(|it| vec![it.to_owned()]);
        let metadata: ProtectedResource =
            self.first_document(named.unwrap_or_else(|| oauth::resource_metadata_urls(url))).await?;
        let name = metadata.authorization_servers.first().filter(|_| metadata.describes(url));
        let name = name
            .ok_or_else(|| self.failure("has OAuth metadata for another resource, or without an issuer"))?;
        let issuer: Issuer = self.first_document(oauth::issuer_metadata_urls(name)).await?;
        let is_secure = |endpoint: &String| {
            endpoint.starts_with("https://") || [endpoint, url].iter().all(|it| it.starts_with("http://"))
        };
        let endpoints = [name, &issuer.token_endpoint].into_iter().chain(&issuer.authorization_endpoint);
        if issuer.issuer.as_deref().map(|it| it.trim_end_matches('/')) != Some(name.trim_end_matches('/'))
            || !endpoints.chain(&issuer.registration_endpoint).all(is_secure)
        {
            return Err(
                self.failure("names an issuer whose metadata has another name, or an endpoint without https")
            );
        }
        let scopes = oauth::challenge_parameter(challenge, "scope")
            .map_or(metadata.scopes_supported, |it| vec![it.to_owned()]);
        Ok(Issuer { scopes, resource: metadata.resource, ..issuer })
    }

    async fn first_document<T: DeserializeOwned>(&self, urls: Vec<String>) -> Result<T, RequestError> {
        for url in urls {
            let response = self.call(&url, None, None).await?;
            if let (true, Ok(document)) =
                (response.status().is_success(), serde_json::from_value(response.into_body()))
            {
                return Ok(document);
            }
        }
        Err(self.failure("publishes no OAuth metadata; an operator must set oauth.token_url"))
    }

    pub(super) fn client(oauth: &McpOAuth, issuer: &Issuer) -> Client {
        let offers = |method| issuer.token_endpoint_auth_methods_supported.iter().any(|it| it == method);
        let (parameter, value) =
            oauth.audience.as_ref().map_or(("resource", &*issuer.resource), |it| ("audience", it.as_str()));
        Client {
            token_url: issuer.token_endpoint.clone(),
            id: oauth.client_id.as_ref().map(ToString::to_string).unwrap_or_default(),
            registered_secret: None,
            posts_secret: offers("client_secret_post") && !offers("client_secret_basic"),
            target: (parameter.to_owned(), value.to_owned()),
        }
    }

    /// Registers the gateway for one user's login (RFC 7591).
    pub(super) async fn register(
        &self,
        client: Client,
        issuer: &Issuer,
        redirect_url: &str,
    ) -> Result<Client, RequestError> {
        let refused = || {
            self.failure(
                "has an issuer that did not register the gateway; an operator must set oauth.client_id",
            )
        };
        let request = json!({
            "client_name": "Quorate", "redirect_uris": [redirect_url], "token_endpoint_auth_method": "none",
            "grant_types": ["authorization_code", "refresh_token"], "response_types": ["code"],
        });
        let url = issuer.registration_endpoint.as_ref().ok_or_else(refused)?;
        let response = self.call(url, Some((JSON, request.to_string())), None).await?.into_body();
        Ok(Client {
            id: response["client_id"].as_str().ok_or_else(refused)?.to_owned(),
            registered_secret: response["client_secret"].as_str().map(|it| Secret::new(it.to_owned())),
            posts_secret: response["token_endpoint_auth_method"] != "client_secret_basic",
            ..client
        })
    }

    /// Returns `None` only if the issuer says that the grant is invalid. Any other failure may pass.
    pub(super) async fn request_tokens(
        &self,
        client: &Client,
        fields: &[(&str, &str)],
    ) -> Result<Option<Tokens>, RequestError> {
        let secret =
            self.spec().oauth.as_ref().and_then(|it| Some(self.shared.resolve(it.client_secret.as_ref()?)));
        let secret = secret
            .transpose()
            .map_err(|cause| self.failure_with_cause("cannot be used from this node", &cause))?;
        let (authorization, form) = client.token_request(secret.as_ref(), fields);
        let response = self
            .call(&client.token_url, Some(("application/x-www-form-urlencoded", form)), authorization)
            .await?;
        let (tokens, status) =
            (Tokens::read(response.body(), self.shared.node.clock.wall()), response.status());
        match response.body()["error"].as_str().and_then(oauth::error_code) {
            None if tokens.is_some() && status.is_success() => Ok(tokens),
            // The second is GitHub's.
            Some("invalid_grant" | "bad_refresh_token") if !status.is_server_error() => Ok(None),
            code => Err(self.failure(format!(
                "needs a token, and its issuer answered {}",
                code.unwrap_or(status.as_str())
            ))),
        }
    }

    /// Sends a GET, or a POST with this type and body. A response that is not JSON has a null body.
    async fn call(
        &self,
        url: &str,
        content: Option<(&'static str, String)>,
        authorization: Option<String>,
    ) -> Result<Response<Value>, RequestError> {
        let origin = |url| oauth::origin_and_path(url).map(|(origin, _)| origin);
        let tls =
            if origin(url) == origin(&self.spec().url) { self.tls_files() } else { TlsFiles::default() };
        let (method, mut headers) =
            (if content.is_some() { Method::POST } else { Method::GET }, HeaderMap::new());
        let (content_type, body) = content.unzip();
        headers.insert(ACCEPT, HeaderValue::from_static(JSON));
        headers.extend(content_type.map(|it| (CONTENT_TYPE, HeaderValue::from_static(it))));
        headers.extend(authorization.and_then(|it| Some((AUTHORIZATION, sensitive(&it).ok()?))));
        let call = async {
            let endpoint = self.shared.upstream.endpoint(url, self.spec().timeouts.connect.into(), &tls)?;
            let mut response = endpoint
                .send(&method, &headers, &body.unwrap_or_default().into(), Arc::new(Unconditional))
                .await?;
            let mut json = Vec::new();
            while json.len() < RESPONSE_BYTES_MAX
                && let Some(chunk) = response.body_mut().next_chunk().await?
            {
                json.extend_from_slice(&chunk);
            }
            Ok::<_, Box<dyn Error + Send + Sync>>(
                response.map(|_| serde_json::from_slice(&json).unwrap_or_default()),
            )
        };
        let result = tokio::time::timeout(TIMEOUT, call).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
        result.map_err(|cause| {
            self.failure_with_cause("has an OAuth endpoint that is unreachable or forbidden", &cause)
        })
    }
}
