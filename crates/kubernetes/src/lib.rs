//! The calls that a pod makes to Kubernetes' API server, with its service account.

use anyhow::{Context, Result, bail};
use reqwest::{Certificate, Client, Method, RequestBuilder, StatusCode};
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;

/// The folder in which a pod finds its token, its namespace and the API server's authority.
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the number of pods that a StatefulSet should have, or `None` if it was deleted. Uninstalling
/// deletes the pod's right to ask as well.
///
/// # Errors
/// The process runs in no pod, or the API server is unreachable or fails.
pub async fn desired_replicas(stateful_set: &str) -> Result<Option<u64>> {
    let path = format!("statefulsets/{stateful_set}/scale");
    let response = request(Method::GET, "apis/apps/v1", &path)?.send().await?;
    if [StatusCode::NOT_FOUND, StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&response.status()) {
        tracing::warn!(status = %response.status(), "the StatefulSet is gone, or this pod may not read it");
        return Ok(None);
    }
    let scale: Value = serde_json::from_slice(&response.error_for_status()?.bytes().await?)?;
    // Kubernetes leaves a zero out.
    Ok(Some(scale["spec"]["replicas"].as_u64().unwrap_or(0)))
}

/// Returns the highest ordinal among the volume claims `data-STATEFULSET-N`. Claims outlive their pods.
///
/// # Errors
/// The process runs in no pod, or the API server is unreachable or refuses.
pub async fn last_claim_ordinal(stateful_set: &str) -> Result<Option<u64>> {
    let response = request(Method::GET, "api/v1", "persistentvolumeclaims")?.send().await?;
    let claims: Value = serde_json::from_slice(&response.error_for_status()?.bytes().await?)?;
    let prefix = format!("data-{stateful_set}-");
    let ordinal = |claim: &Value| claim["metadata"]["name"].as_str()?.strip_prefix(&prefix)?.parse().ok();
    Ok(claims["items"].as_array().into_iter().flatten().filter_map(ordinal).max())
}

/// Creates a Secret with one value in the pod's namespace. Returns `false` if it exists, and leaves it as it is.
///
/// # Errors
/// The process runs in no pod, or the API server is unreachable or refuses.
pub async fn create_secret(name: &str, key: &str, value: &str) -> Result<bool> {
    let secret = json!({ "metadata": { "name": name }, "stringData": { key: value } });
    let post = request(Method::POST, "api/v1", "secrets")?.header("content-type", "application/json");
    match post.body(secret.to_string()).send().await?.status() {
        StatusCode::CONFLICT => Ok(false),
        status if status.is_success() => Ok(true),
        // The body of an error can repeat the value.
        status => bail!("Kubernetes responded with {status}"),
    }
}

#[expect(clippy::disallowed_methods, reason = "the kubelet, not the operator, sets these variables")]
fn environment(name: &str) -> Result<String> {
    std::env::var(name).with_context(|| format!("{name} is not set: this process runs in no pod"))
}

/// Reads the token for each request, because the kubelet replaces it.
fn request(method: Method, api: &str, path: &str) -> Result<RequestBuilder> {
    let read = |name| {
        let file = Path::new(SERVICE_ACCOUNT).join(name);
        std::fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))
    };
    let (host, port) = (environment("KUBERNETES_SERVICE_HOST")?, environment("KUBERNETES_SERVICE_PORT")?);
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    quorate_tls::internal::install_crypto_provider();
    let authorities = Certificate::from_pem_bundle(read("ca.crt")?.as_bytes())?;
    let client = Client::builder().tls_certs_only(authorities).no_proxy().timeout(TIMEOUT).build()?;
    let url = format!("https://{host}:{port}/{api}/namespaces/{}/{path}", read("namespace")?.trim());
    Ok(client.request(method, url).bearer_auth(read("token")?.trim()))
}
