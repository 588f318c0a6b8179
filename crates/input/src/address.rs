//! Reads network addresses.

/// Paths that users paste along with a provider's base URL.
const ENDPOINTS: [&str; 5] = ["/messages", "/responses", "/embeddings", "/completions", "/models"];

/// Returns a server's URL without a final slash. `HOST:PORT` means HTTPS on port 443, and plain HTTP on loopback.
///
/// # Errors
/// It has another scheme, or is a remote host without one, to which a key must not go unencrypted.
pub fn url(text: &str) -> Result<String, String> {
    let text = text.trim().trim_end_matches('/');
    let port = text.split('/').next().and_then(|host| host.rsplit_once(':')?.1.parse::<u16>().ok());
    let authority = text.split('/').next().unwrap_or_default().replace("localhost", "127.0.0.1");
    let is_loopback = authority.parse::<core::net::SocketAddr>().is_ok_and(|it| it.ip().is_loopback());
    match (text.split_once("://").map(|(scheme, rest)| (scheme.to_ascii_lowercase(), rest)), port) {
        (Some((scheme, rest)), _) if scheme == "http" || scheme == "https" => {
            Ok(format!("{scheme}://{rest}"))
        }
        (None, Some(443)) => Ok(format!("https://{text}")),
        (None, Some(_)) if is_loopback => Ok(format!("http://{text}")),
        (_, _) => Err("write http://HOST:PORT or https://HOST".to_owned()),
    }
}

/// Returns the base of a URL that ends in an endpoint's path, such as `/chat/completions`.
#[must_use]
pub fn without_endpoint(url: &str) -> &str {
    let after_version =
        || ENDPOINTS.iter().find_map(|it| url.strip_suffix(it).filter(|base| base.ends_with("/v1")));
    url.strip_suffix("/chat/completions").or_else(after_version).unwrap_or(url)
}

/// Returns an address to listen on as `IP:PORT`.
pub(crate) fn listen(text: &str) -> Result<String, String> {
    let lower = text.trim().to_ascii_lowercase().replace("localhost", "127.0.0.1");
    match lower.trim_start_matches(':').parse::<u16>() {
        Ok(port) => Err(format!(
            "{text:?} has no address: write 127.0.0.1:{port} for this machine, or 0.0.0.0:{port} for all"
        )),
        Err(_) => Ok(lower.trim_start_matches("http://").trim_end_matches('/').to_owned()),
    }
}
