//! Gemini's files: their resumable upload, and the calls that list, read, download or delete them.

use super::files::{admit_upload, upload_payer};
use super::google_objects::{self, FILES, Object, Resource, client_view};
use super::inline_api::model_in_query;
use super::owner_tag::owner_tag;
use super::results::refuse_guarded_content;
use super::storage_provider::file_provider;
use super::upload_session::UploadSession;
use crate::admission::Permit;
use crate::endpoints::direct_call::{self, DirectRequest, DirectResponse, PathParams, Payload, ProviderCall};
use crate::error::RequestError;
use crate::pipeline::Services;
use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use quorate_catalog::Dialect;
use quorate_dialect::ClientApi;
use quorate_dialect::internal::is_google_name;
use quorate_dialect::wire::InvalidRequest;
use quorate_domain::Name;
use quorate_spool::internal::SpoolReader;
use serde_json::{Value, json};
use std::sync::Arc;

/// Uploads are beside the base URL, and not below it.
const UPLOAD_PATH: &str = "../upload/v1beta/files";
const COMMAND: &str = "x-goog-upload-command";
const PROTOCOL: &str = "x-goog-upload-protocol";
const STATUS: &str = "x-goog-upload-status";
const URL: &str = "x-goog-upload-url";
const START_HEADERS: [&str; 4] =
    [COMMAND, PROTOCOL, "x-goog-upload-header-content-length", "x-goog-upload-header-content-type"];
/// The provider's other headers would let the client reach the upload without the gateway.
const PROGRESS_HEADERS: [&str; 3] =
    [STATUS, "x-goog-upload-size-received", "x-goog-upload-chunk-granularity"];

pub(super) async fn list(State(services): State<Arc<Services>>, request: Request) -> Response {
    let list = async |request: &DirectRequest| google_objects::list(request, FILES).await;
    direct_call::serve_in(ClientApi::Gemini, services, request, list).await
}

/// Reads, downloads or deletes a file.
pub(super) async fn call(
    State(services): State<Arc<Services>>,
    PathParams(name): PathParams<String>,
    request: Request,
) -> Response {
    let method = request.method().clone();
    let forward = async |request: &DirectRequest| match name.strip_suffix(":download") {
        None => Resource::open(request, FILES, &name)?.relay(request, method).await,
        Some(id) if method == Method::GET => {
            let Resource { provider, path, .. } = Resource::open(request, FILES, id)?;
            refuse_guarded_content(request, &provider)?;
            let call = ProviderCall::get(path + ":download?alt=media").opaque();
            call.send(request, &provider).await?.into_raw_response().await
        }
        Some(_) => Err(RequestError::MethodNotSupported),
    };
    direct_call::serve_in(ClientApi::Gemini, services, request, forward).await
}

/// Starts an upload, or continues the one that the URL names.
pub(super) async fn upload(State(services): State<Arc<Services>>, mut request: Request) -> Response {
    let Some(token) = upload_id(request.uri().query().unwrap_or_default()).map(str::to_owned) else {
        return direct_call::serve_in(ClientApi::Gemini, services, request, start).await;
    };
    let session = UploadSession::open(&services.node, &token);
    session.iter().for_each(|session| session.restore_headers(request.headers_mut()));
    let send = async |request: &DirectRequest, chunk| {
        let session = session.ok_or_else(|| RequestError::unknown_id_in("upload_id", "…"))?;
        Ok(send_chunk(request, session, chunk).await?)
    };
    let mut response = direct_call::serve_upload(ClientApi::Gemini, services, request, send).await;
    // The SDKs send a chunk again until they get a status.
    if response.status().is_client_error() && response.status() != StatusCode::TOO_MANY_REQUESTS {
        response.headers_mut().entry(STATUS).or_insert(HeaderValue::from_static("final"));
    }
    response
}

/// Admits an upload, and responds with a URL at this gateway for its chunks.
async fn start(request: &DirectRequest) -> Result<Response, RequestError> {
    for (name, takes) in [(PROTOCOL, "resumable"), (COMMAND, "start")] {
        if !request
            .headers
            .expose()
            .get(name)
            .is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(takes.as_bytes()))
        {
            return Err(RequestError::InvalidHeader { name: HeaderName::from_static(name), takes });
        }
    }
    let body = tagged_metadata(&request.body, &owner_tag(request)?)?;
    let model = model_in_query(request);
    let provider = file_provider(request, Dialect::Gemini, model.as_deref())?;
    let (reservation, _permits) = admit_upload(request, &provider, model.clone()).await?;
    let payload = Payload::json(body).with_headers(selected(request.headers.expose(), &START_HEADERS));
    let call = ProviderCall::new(Method::POST, UPLOAD_PATH.to_owned()).opaque();
    let headers = match call.send_with(request, &provider, &reservation.permit, payload).await?.buffer().await
    {
        Ok((_, _, headers)) => headers,
        Err(error) => return error.into_result(),
    };
    let bad_response = || RequestError::ProviderBadAnswer(provider.to_string());
    let query = headers.get(URL).and_then(|url| url.to_str().ok()?.split_once('?')).unwrap_or_default().1;
    let upload_id = upload_id(query).ok_or_else(bad_response)?;
    let token = UploadSession::seal(request, (provider.clone(), model), upload_id)?;
    let url =
        format!("{}/upload/v1beta/files?upload_id={token}&upload_protocol=resumable", request.gateway_url());
    let mut headers = selected(&headers, &PROGRESS_HEADERS);
    headers.insert(URL, HeaderValue::from_bytes(url.as_bytes()).map_err(|_| bad_response())?);
    Ok(headers.into_response())
}

/// Relays one chunk. The rules decide it again, but the upload has already been counted.
async fn send_chunk(
    request: &DirectRequest,
    UploadSession { provider, model, upload_id, .. }: UploadSession,
    chunk: SpoolReader,
) -> Result<Response, RequestError> {
    let headers = selected(request.headers.expose(), &[COMMAND, "x-goog-upload-offset"]);
    let command =
        headers.get(COMMAND).and_then(|it| it.to_str().ok()).unwrap_or_default().to_ascii_lowercase();
    if !command.split(',').all(|word| matches!(word.trim(), "upload" | "finalize" | "query" | "cancel")) {
        let (name, takes) = (HeaderName::from_static(COMMAND), "upload, finalize, query or cancel");
        return Err(RequestError::InvalidHeader { name, takes });
    }
    let payer = upload_payer(request, &provider, model)?;
    request.exchange.lock().attribution = Some(payer.attribution.clone());
    let permit = Permit::direct(&request.services.admission.keys, &payer)?;
    let content_type = request.headers.expose().get(CONTENT_TYPE).cloned();
    let payload = Payload::spooled(chunk, Default::default(), content_type).with_headers(headers).presigned();
    let path = format!("{UPLOAD_PATH}?upload_id={upload_id}&upload_protocol=resumable");
    let response =
        ProviderCall::new(Method::POST, path).opaque().send_with(request, &provider, &permit, payload);
    progress(request, &provider, response.await?).await
}

/// Converts the response to a chunk. After the last, it has the file.
async fn progress(
    request: &DirectRequest,
    provider: &Name,
    response: DirectResponse,
) -> Result<Response, RequestError> {
    let (body, status, headers) = match response.buffer().await {
        Ok(buffered) => buffered,
        Err(error) => {
            let mut response = error.into_result()?;
            for name in [URL, "x-goog-upload-control-url", "x-guploader-uploadid"] {
                response.headers_mut().remove(name);
            }
            return Ok(response);
        }
    };
    let headers = selected(&headers, &PROGRESS_HEADERS);
    Ok(match serde_json::from_slice::<Object>(&body).unwrap_or_default().remove("file") {
        Some(Value::Object(file)) => {
            request.note_created(file.get("name").and_then(Value::as_str));
            (status, headers, Json(json!({ "file": client_view(request, provider, file) }))).into_response()
        }
        _ => (status, headers).into_response(),
    })
}

/// Returns the body that starts an upload, with the owner tag in the file's display name.
fn tagged_metadata(body: &[u8], tag: &str) -> Result<Bytes, InvalidRequest> {
    let text = String::from_utf8_lossy(body);
    let mut start: Object = serde_json::from_str(if text.trim().is_empty() { "{}" } else { &text })
        // Google's examples for curl have single quotes.
        .or_else(|error| serde_json::from_str(&text.replace('\'', "\"")).map_err(|_| error))
        .map_err(|error| InvalidRequest::NotJson { reason: error.to_string() })?;
    let file = start.remove("file").unwrap_or_default();
    let field = |name| {
        let mut fields = file.as_object().into_iter().flatten();
        fields.find(|(key, value)| is_google_name(key, name) && !value.is_null()).map(|(_, value)| value)
    };
    // All clients share one account, so another could take the name once this file has expired.
    if field("name").is_some_and(|name| name != "") {
        let expected = "left out, because the gateway names each file; set file.displayName instead";
        return Err(InvalidRequest::WrongType { field: "file.name", expected });
    }
    let display_name = field("displayName").and_then(Value::as_str).unwrap_or_default();
    let mut tagged = json!({ "displayName": format!("{tag}-{display_name}") });
    for name in ["mimeType", "sizeBytes"] {
        field(name).inspect(|value| tagged[name] = (*value).clone());
    }
    Ok(json!({ "file": tagged }).to_string().into())
}

fn upload_id(query: &str) -> Option<&str> {
    query.split('&').find_map(|pair| pair.strip_prefix("upload_id="))
}

fn selected(headers: &HeaderMap, names: &[&'static str]) -> HeaderMap {
    names
        .iter()
        .filter_map(|name| Some((HeaderName::from_static(name), headers.get(*name)?.clone())))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_tagged_however_its_metadata_are_written() {
        for (body, file) in [
            ("", json!({ "displayName": "tag-" })),
            ("{'file': {'display_name': 'a'}}", json!({ "displayName": "tag-a" })),
            (
                r#"{"file":{"displayName":"it's","mime_type":"a/b","name":null,"uri":"x"}}"#,
                json!({ "displayName": "tag-it's", "mimeType": "a/b" }),
            ),
        ] {
            let tagged = tagged_metadata(body.as_bytes(), "tag").unwrap();
            assert_eq!(serde_json::from_slice::<Value>(&tagged).unwrap(), json!({ "file": file }));
        }
        let named = tagged_metadata(br#"{"file":{"name":"files/mine"}}"#, "tag");
        assert_eq!(named.unwrap_err().param(), Some("file.name"));
    }
}
