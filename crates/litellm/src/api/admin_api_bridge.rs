//! One request to the management API, and its way to the admin API.

use crate::config::Catalogue;
use crate::parse_loose_values::{is_unset, items, text};
use axum::body::{Body, to_bytes};
use axum::extract::{FromRequestParts, RawPathParams, Request};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use http::{HeaderValue, StatusCode};
use quorate_gateway_admin::{Admin, ClientAddress};
use quorate_input::{Document, Format};
use serde_json::{Value, json};
use std::sync::Arc;
use tower::ServiceExt;

const BODY_BYTES_MAX: usize = 64 << 10;
const PAGE_SIZE_MAX: usize = 100;

pub(super) type Reply<T = Value> = Result<T, ApiError>;

pub(super) struct ApiError {
    pub(super) status: StatusCode,
    pub(super) message: String,
}

#[derive(Clone)]
pub(super) struct Backend {
    admin: Arc<Admin>,
    admin_api: Router,
    client_api: Option<Router>,
}

pub(super) struct Call {
    backend: Backend,
    /// Cookies are never passed on, so no other site can make a browser act here.
    authorization: Option<HeaderValue>,
    client: ClientAddress,
    /// The fields of the body, or for a GET the parameters. It also has the parameters of the path.
    pub(super) input: Value,
}

impl Backend {
    pub(super) fn new(admin: &Arc<Admin>, client_api: Option<Router>) -> Self {
        Self { admin: Arc::clone(admin), admin_api: admin.router(), client_api }
    }
}

impl Call {
    pub(super) async fn receive(backend: Backend, request: Request) -> Reply<Self> {
        let (mut parts, body) = request.into_parts();
        let in_path =
            RawPathParams::from_request_parts(&mut parts, &()).await.map_err(|it| it.body_text())?;
        let header = |name| parts.headers.get(name).and_then(|value| value.to_str().ok());
        let parameters = form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
        // The client port moves a key out of the query, so that nothing logs it.
        let query: Value =
            parameters.chain(header("x-goog-api-key").map(|key| ("key".into(), key.into()))).collect();
        let mut input = if parts.method.is_safe() {
            query.clone()
        } else {
            let bytes = to_bytes(body, BODY_BYTES_MAX)
                .await
                .map_err(|_| "the body is incomplete, or larger than 64 KiB")?;
            let text = quorate_input::text::decode(bytes.into()).map_err(|error| error.to_string())?;
            Document::parse(if text.trim().is_empty() { "{}" } else { &text }, Format::Json)?.to_value()
        };
        input.as_object().ok_or("the body must be a JSON object")?;
        let key_in_query = query["key"].as_str().filter(|_| parts.uri.path().ends_with("/regenerate"));
        for (name, value) in in_path.iter().chain(key_in_query.map(|key| ("key", key))) {
            if is_unset(&input[name]) {
                input[name] = json!(value);
            }
        }
        let key = ["x-litellm-api-key", "authorization", "x-api-key"]
            .into_iter()
            .find_map(header)
            .and_then(|it| it.split(' ').next_back());
        let authorization = key.and_then(|key| format!("Bearer {key}").try_into().ok());
        Ok(Self { backend, authorization, client: ClientAddress::of(&parts.extensions), input })
    }

    pub(super) async fn get(&self, path: &str) -> Reply {
        self.send("GET", path, &Value::Null).await
    }

    /// Calls a path below `/admin/v1`.
    pub(super) async fn send(&self, method: &str, path: &str, body: &Value) -> Reply {
        self.forward(&self.backend.admin_api, method, &format!("/admin/v1{path}"), body).await
    }

    /// Returns the items of a list that pass a filter. `search` only narrows what is fetched.
    pub(super) async fn all(
        &self,
        path: &str,
        search: &str,
        is_wanted: impl Fn(&Value) -> bool,
    ) -> Reply<Vec<Value>> {
        let (mut found, mut cursor) = (Vec::new(), String::new());
        loop {
            let page = self.get(&format!("{path}?limit=1000&search={}{cursor}", escaped(search))).await?;
            found.extend(items(&page["items"]).iter().filter(|it| is_wanted(it)).cloned());
            let Some(next) = page["next_cursor"].as_str() else { return Ok(found) };
            cursor = format!("&cursor={}", escaped(next));
        }
    }

    /// Creates an object of a table, or replaces one that was read unless it has changed since.
    pub(super) async fn save(&self, table: &str, mut object: Value) -> Reply {
        if object["revision"].is_null() {
            return self.send("POST", table, &object).await;
        }
        let path =
            format!("{table}/{}?expected_revision={}", escaped(&text(&object["name"])), object["revision"]);
        if let Some(fields) = object.as_object_mut() {
            fields.retain(|name, _| name != "revision" && !name.ends_with("_at"));
        }
        self.send("PUT", &path, &object).await
    }

    /// Reads records or a report. The result is null if a filter names an unknown key or tenant.
    pub(super) async fn records(&self, path: &str) -> Reply {
        match optional(self.get(path).await)? {
            Some(page) => complete(page),
            // This fails if the cause is that the node keeps no records.
            None => self.get("/requests?limit=1").await.map(|_| Value::Null),
        }
    }

    /// Returns all rows of a spend report.
    pub(super) async fn report_rows(&self, query: &str) -> Reply<Vec<Value>> {
        let mut rows = Vec::new();
        loop {
            let page = self.records(&format!("/spend?limit=10000&cursor={}&{query}", rows.len())).await?;
            rows.extend_from_slice(items(&page["items"]));
            if page["next_cursor"].is_null() {
                return Ok(rows);
            }
        }
    }

    /// Returns `GET /v1/key` if the caller has a client key, and this is the client port.
    pub(super) async fn own_key(&self) -> Option<Value> {
        // The client port would record another kind of key as a failed request.
        self.get("/me").await.err()?;
        self.forward(self.backend.client_api.as_ref()?, "GET", "/v1/key", &Value::Null).await.ok()
    }

    async fn forward(&self, router: &Router, method: &str, path: &str, body: &Value) -> Reply {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .extension(self.client)
            .header("content-type", "application/json");
        let request =
            self.authorization.iter().fold(request, |request, value| request.header("authorization", value));
        let Ok(response) =
            router.clone().oneshot(request.body(Body::from(text(body))).map_err(|it| it.to_string())?).await;
        let status = response.status();
        let bytes = to_bytes(response.into_body(), usize::MAX).await.unwrap_or_default();
        let body: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        if status.is_success() {
            Ok(body)
        } else {
            Err(ApiError { status, message: text(&body["error"]["message"]) })
        }
    }

    pub(super) fn readiness(&self) -> Reply {
        let not_ready = ApiError {
            status: StatusCode::SERVICE_UNAVAILABLE,
            message: "this node is not ready".to_owned(),
        };
        self.backend
            .admin
            .is_serving()
            .then(|| json!({ "status": "healthy", "db": "connected" }))
            .ok_or(not_ready)
    }

    /// Returns the cluster's model catalogue.
    pub(super) fn catalogue(&self) -> Catalogue {
        let own = self.backend.admin.model_catalogue();
        own.map_or_else(Catalogue::default, |(catalog, now, level)| Catalogue { catalog, now, level })
    }

    /// Takes a key's id, its secret, or LiteLLM's hash of it.
    pub(super) fn key_id(&self, key: &str) -> Reply<u64> {
        key.parse().ok().or_else(|| self.backend.admin.key_id(key)).ok_or_else(|| not_found("the key"))
    }

    /// Returns whether a secret or a hash is not, or no longer, that of its key.
    pub(super) fn is_replaced(&self, key: &str) -> bool {
        self.backend.admin.is_replaced_secret(key)
    }

    pub(super) fn text(&self, field: &str) -> Option<String> {
        Some(text(&self.input[field])).filter(|it| !it.is_empty())
    }

    pub(super) fn required(&self, field: &str) -> Reply<String> {
        self.text(field).ok_or_else(|| format!("{field} is missing").into())
    }

    /// Refuses every field that is set and is not among these words, so that no restriction or filter is ignored.
    pub(super) fn accept_only(&self, known: &[&str]) -> Reply<()> {
        let is_known =
            |name: &str| known.iter().flat_map(|names| names.split(' ')).any(|known| known == name);
        let mut fields = self.input.as_object().into_iter().flatten();
        let is_set =
            |value: &Value| !is_unset(value) && !["0", "0.0", "false"].contains(&text(value).as_str());
        let unknown = fields.find(|(name, value)| !is_known(name) && is_set(value));
        unknown.map_or(Ok(()), |(name, _)| {
            Err(format!("Quorate does not support {name} here (docs/litellm.md)").into())
        })
    }

    /// Reads a number from 1 to `max`.
    pub(super) fn count(&self, field: &str, default: usize, max: usize) -> Reply<usize> {
        let number = self.text(field).map_or(Some(default), |it| it.parse().ok());
        Ok(number.filter(|it| (1..=max).contains(it)).ok_or(format!("{field} must be from 1 to {max}"))?)
    }

    /// Returns the wanted page, with its number, its size and the number of pages.
    pub(super) fn page<'a, T>(
        &self,
        all: &'a [T],
        size_field: &str,
        default_size: usize,
    ) -> Reply<(&'a [T], [usize; 3])> {
        let (page, size) =
            (self.count("page", 1, 1 << 24)?, self.count(size_field, default_size, PAGE_SIZE_MAX)?);
        Ok((all.chunks(size).nth(page - 1).unwrap_or_default(), [page, size, all.len().div_ceil(size)]))
    }
}

/// Escapes a text for a path or a query. In a path, `+` would not stand for a space.
pub(super) fn escaped(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20")
}

pub(super) fn not_found(what: &str) -> ApiError {
    ApiError { status: StatusCode::NOT_FOUND, message: format!("{what} was not found") }
}

/// Refuses partial records, because LiteLLM's responses cannot say that they are incomplete.
pub(super) fn complete(report: Value) -> Reply {
    if report["partial"] == true {
        let message = "a node did not respond, so the report is incomplete".to_owned();
        return Err(ApiError { status: StatusCode::SERVICE_UNAVAILABLE, message });
    }
    Ok(report)
}

/// Turns "not found" into `None`.
pub(super) fn optional(reply: Reply) -> Reply<Option<Value>> {
    reply.map(Some).or_else(|error| if error.status == StatusCode::NOT_FOUND { Ok(None) } else { Err(error) })
}

pub(super) fn random_id() -> Reply<String> {
    getrandom::u64()
        .map(|id| format!("{id:016x}"))
        .map_err(|it| ApiError { status: StatusCode::INTERNAL_SERVER_ERROR, message: it.to_string() })
}

/// LiteLLM's clients expect dollars as JSON numbers.
pub(super) fn number(amount: &Value) -> Value {
    text(amount).parse().map_or(Value::Null, Value::Number)
}

impl<T: Into<String>> From<T> for ApiError {
    fn from(message: T) -> Self {
        Self { status: StatusCode::BAD_REQUEST, message: message.into() }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let kind = match self.status.as_u16() {
            401 | 403 => "auth_error",
            404 => "not_found_error",
            500.. => "internal_server_error",
            _ => "bad_request_error",
        };
        let error =
            json!({ "message": self.message, "type": kind, "param": null, "code": self.status.as_str() });
        (self.status, Json(json!({ "error": error }))).into_response()
    }
}
