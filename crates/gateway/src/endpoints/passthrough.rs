//! `/passthrough/PROVIDER/PATH`: whatever a provider offers and this gateway does not know. The caller's key is looked at, the cluster's credential put in,
//! and nothing else is done.
//!
//! That reaches everything in the provider's account, also what others keep there. So a key has to be allowed to, by name; and as nobody knows
//! what it costs, the key may have no budget of amounts, and the provider none at all.

use super::direct_call::{self, Call, Named, Visit};
use crate::admission::Coverage;
use crate::billing::provider_budgets;
use crate::error::{RequestError, excerpt};
use crate::pipeline::Services;
use crate::request::attribution;
use axum::extract::{Request, State};
use axum::response::Response;
use http::Method;
use quorate_catalog::Needs;
use quorate_dialect::openai::Unbounded;
use quorate_domain::Name;
use std::sync::Arc;

pub(super) async fn forward(
    State(services): State<Arc<Services>>,
    Named((provider, _)): Named<(String, String)>,
    request: Request,
) -> Response {
    let method = request.method().clone();
    direct_call::serve(services, request, async |visit| passed(visit, method, &provider).await).await
}

async fn passed(visit: &Visit, method: Method, provider: &str) -> Result<Response, RequestError> {
    let not_allowed = || RequestError::PassthroughNotAllowed(excerpt(provider));
    let provider = Name::parse(provider).map_err(|_| not_allowed())?;
    // Where a path leads to, and what is kept there, nobody here knows.
    if !visit.key.spec.passthrough.contains(&provider) || !Needs::of_key(&visit.key.spec).are_none() {
        return Err(not_allowed());
    }
    if provider_budgets::limit_provider(&visit.services.node, &provider)
        || is_key_limited(visit, &provider).await?
    {
        return Err(Unbounded::PassedThrough.into());
    }
    let path = below(visit.uri.path()).ok_or(RequestError::UnknownUrl)?;
    let body = vec![visit.body.clone()];
    let call = Call {
        body,
        is_callers: true,
        is_unread: true,
        ..Call::new(method, format!("{path}{}", visit.query()))
    };
    visit.ask(&provider, call).await?.unchanged().await
}

/// Whether the key is under a budget of tokens, money or requests, whichever of its models that is for.
async fn is_key_limited(visit: &Visit, provider: &Name) -> Result<bool, RequestError> {
    let routes: Vec<_> = {
        let catalog = visit.services.node.catalog();
        let routes = catalog.routes().keys();
        let routes = routes.filter(|route| visit.key.spec.allowed_models.contains(route.as_str()));
        // Also once for no route at all: a key without any has budgets, too.
        routes.chain([provider]).cloned().collect()
    };
    for route in routes {
        let claim = attribution::read(visit.head.expose(), None, route)?;
        if Coverage::of(&visit.services.admission.budgets(&visit.key, &claim).await?) == Coverage::Grants {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The path after the provider's name, as one that cannot lead to another place than below the provider's address.
fn below(path: &str) -> Option<String> {
    let (_provider, path) = path.strip_prefix("/passthrough/")?.split_once('/')?;
    // Some servers decode a path before they go along it.
    let decoded = path.to_ascii_lowercase().replace("%2e", ".").replace("%2f", "/").replace("%5c", "/");
    // Without the dot `//host` and `http:` would name another host.
    (!decoded.split(['/', '\\']).any(|part| part == "..")).then(|| format!("./{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_leads_away_from_the_providers_address() {
        let of = |path: &str| below(&format!("/passthrough/openai/{path}"));
        assert_eq!(of("vector_stores/vs_1").as_deref(), Some("./vector_stores/vs_1"));
        assert_eq!(of("/evil.example/a").as_deref(), Some(".//evil.example/a"));
        assert_eq!(of("http://evil.example").as_deref(), Some("./http://evil.example"));
        for path in [
            "../admin",
            "a/../../admin",
            "a/%2E%2e/b",
            "a/.%2e",
            "a/..%2f..%2Fadmin",
            "a%5C..%5cb",
            "a\\..\\b",
        ] {
            assert_eq!(of(path), None, "{path}");
        }
    }
}
