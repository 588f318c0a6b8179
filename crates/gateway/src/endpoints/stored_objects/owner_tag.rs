//! The owner tag, which separates the objects of different clients within one provider account.

use crate::endpoints::direct_call::{BufferError, DirectRequest, DirectResponse, ProviderCall, encode_id};
use crate::error::RequestError;
use crate::request::response_from;
use axum::response::Response;
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use quorate_catalog::{StoredObjectKind, StoredObjectRef};
use quorate_dialect::operations::seal_ids;
use quorate_dialect::wire::replace_ranges;
use quorate_domain::Name;
use quorate_jobs::internal::FileNotes;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde_json::Value;

/// The kinds of stored object that are files.
pub(super) const FILE_KINDS: [StoredObjectKind; 2] = [StoredObjectKind::File, StoredObjectKind::Requests];

/// The fields of a stored object that the gateway reads.
#[derive(Deserialize)]
pub(super) struct StoredObject {
    pub(super) id: String,
    #[serde(default)]
    pub(super) purpose: Option<String>,
    #[serde(default)]
    pub(super) filename: Option<String>,
    #[serde(default)]
    pub(super) status: Value,
    #[serde(default)]
    pub(super) created_at: Value,
    #[serde(default)]
    pub(super) expires_at: Value,
}

impl StoredObject {
    pub(super) async fn read(provider: &Name, response: DirectResponse) -> Result<Self, BufferError> {
        serde_json::from_slice(&response.buffer().await?.0)
            .map_err(|_| BufferError::Failed(RequestError::ProviderBadAnswer(provider.to_string())))
    }
}

/// Returns the tag that identifies the client's objects in a provider account that all clients share.
pub(super) fn owner_tag(request: &DirectRequest) -> Result<String, RequestError> {
    request.services.node.catalog().owner_tag(&request.key).ok_or(RequestError::NotReady)
}

/// Returns the same, and the tags that the client's owner had before it joined its team or organisation.
pub(super) fn owner_tags(request: &DirectRequest) -> Vec<String> {
    request.services.node.catalog().owner_tags(&request.key).collect()
}

/// Converts a stored object for the client: removes the owner tag and the notes from its name, and seals its ids.
pub(super) fn client_view(
    request: &DirectRequest,
    (kind, object): (StoredObjectKind, &Bytes),
    provider: &Name,
    tags: &[String],
) -> Bytes {
    let purpose = serde_json::from_slice::<StoredObject>(object).ok().and_then(|object| object.purpose);
    let kind = if purpose.as_deref() == Some("batch") { StoredObjectKind::Requests } else { kind };
    let text = String::from_utf8_lossy(object).into_owned();
    let text = tags.iter().fold(text, |text, tag| match text.split_once(&format!("{tag}-")) {
        Some((before, name)) => format!("{before}{}", FileNotes::split(name).1),
        None => text,
    });
    sealed(request, provider, kind, &text.into())
}

/// Seals the ids in a file or a batch. Its own id is of this kind, whichever form its vendor has given it.
pub(super) fn sealed(
    request: &DirectRequest,
    provider: &Name,
    kind: StoredObjectKind,
    object: &Bytes,
) -> Bytes {
    #[derive(Deserialize)]
    struct WithId<'a> {
        #[serde(borrow)]
        id: &'a RawValue,
    }
    let with_sealed_id = || {
        let WithId { id } = serde_json::from_slice(object).ok()?;
        let own =
            StoredObjectRef { kind, provider: provider.clone(), id: serde_json::from_str(id.get()).ok()? };
        let sealed = request.services.node.catalog().seal(&own, &request.key)?;
        // The sealer would take the result for an id of the provider, so this comes last.
        let others = seal_ids(object, &request.sealer(provider));
        let WithId { id } = serde_json::from_slice(&others).ok()?;
        let start = id.get().as_ptr().addr() - others.as_ptr().addr();
        Some(
            replace_ranges(&others, [(start..start + id.get().len(), format!("\"{sealed}\"").into())])
                .concat()
                .into(),
        )
    };
    with_sealed_id().unwrap_or_else(|| object.clone())
}

/// Converts the provider's file object for the client.
pub(super) async fn show_file(
    request: &DirectRequest,
    provider: &Name,
    response: DirectResponse,
) -> Result<Response, RequestError> {
    file_response(request, provider, response.buffer().await)
}

/// Does the same for a file that the request has created.
pub(super) async fn show_upload(
    request: &DirectRequest,
    provider: &Name,
    response: DirectResponse,
) -> Result<Response, RequestError> {
    let buffered = response.buffer().await;
    if let Ok((body, ..)) = &buffered {
        request.note_created(serde_json::from_slice::<StoredObject>(body).ok().map(|it| it.id).as_deref());
    }
    file_response(request, provider, buffered)
}

fn file_response(
    request: &DirectRequest,
    provider: &Name,
    buffered: Result<(Bytes, StatusCode, HeaderMap), BufferError>,
) -> Result<Response, RequestError> {
    match buffered {
        Ok((body, status, headers)) => {
            let body = client_view(request, (StoredObjectKind::File, &body), provider, &owner_tags(request));
            Ok(response_from(status, headers, body.into()))
        }
        Err(error) => error.into_result(),
    }
}

/// Returns the provider's object for a file.
pub(super) async fn describe(
    request: &DirectRequest,
    file: &StoredObjectRef,
) -> Result<StoredObject, BufferError> {
    let response = ProviderCall::get(format!("files/{}", encode_id(&file.id)))
        .opaque()
        .send(request, &file.provider)
        .await;
    StoredObject::read(&file.provider, response.map_err(BufferError::Failed)?).await
}
