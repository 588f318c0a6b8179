//! Lists a client's objects at Anthropic, Google and Mistral, which page their lists otherwise than OpenAI does.

use super::inline_api::{model_in_query, page_size, parameter};
use super::owner_tag::{FILE_KINDS, client_view, owner_tags};
use super::storage_provider::file_provider;
use crate::billing::jobs::PAGES_MAX;
use crate::endpoints::direct_call::{BufferError, DirectRequest, ProviderCall, encode_id};
use crate::error::RequestError;
use axum::Json;
use axum::response::{IntoResponse, Response};
use percent_encoding::percent_decode_str;
use quorate_catalog::{Dialect, StoredObjectKind};
use quorate_domain::Name;
use serde_json::{Map, Value, json};

/// The size of the pages that Mistral is asked for.
const MISTRAL_PAGE_SIZE: usize = 100;

type Entry = Map<String, Value>;

/// The names in a list that is paged by tokens.
pub(super) struct ListApi {
    path: &'static str,
    /// The field with the entries.
    entries: &'static str,
    /// The parameter for the size of a page.
    size: &'static str,
    size_default: usize,
    size_max: usize,
    /// The parameter for a page's token.
    token: &'static str,
    /// The field with the token of the next page.
    next_token: &'static str,
}

/// The client's entries in one page of a provider's list.
pub(super) struct OwnPage {
    pub(super) own: Vec<Entry>,
    pub(super) next_token: Option<String>,
    has_more: bool,
}

impl ListApi {
    const ANTHROPIC: Self = Self {
        path: "files",
        entries: "data",
        size: "limit",
        size_default: 20,
        size_max: 1_000,
        token: "page",
        next_token: "next_page",
    };

    pub(super) const fn google(collection: &'static str) -> Self {
        Self {
            path: collection,
            entries: collection,
            size: "pageSize",
            size_default: 100,
            size_max: 100,
            token: "pageToken",
            next_token: "nextPageToken",
        }
    }

    /// Returns the part of the client's query that names a page. A token is only a position, so any is safe.
    pub(super) fn cursor_in(&self, request: &DirectRequest) -> String {
        parameter(request, self.token).map(|token| format!("&{}={token}", self.token)).unwrap_or_default()
    }
}

/// Returns the first page from `cursor` on that has entries of the client.
///
/// Its token is the provider's own, so that a client can delete entries while it reads the list.
pub(super) async fn own_page(
    request: &DirectRequest,
    provider: &Name,
    api: &ListApi,
    mut cursor: String,
    is_own: impl Fn(&Entry) -> bool,
) -> Result<OwnPage, BufferError> {
    let (wanted, mut size, mut calls) = (page_size(request, api.size, api.size_default), api.size_max, 0);
    loop {
        calls += 1;
        let path = format!("{}?{}={size}{cursor}", api.path, api.size);
        let (mut own, page) = fetch(request, provider, path, api.entries).await?;
        let surplus = (0..own.len()).filter(|at| is_own(&own[*at])).nth(wanted);
        if let Some(position) = surplus.filter(|position| *position < size && calls < PAGES_MAX) {
            // A page of this size ends before the first entry that the client has not asked for.
            size = position;
            continue;
        }
        let next_token = page[api.next_token].as_str().filter(|it| !it.is_empty()).map(str::to_owned);
        // Anthropic's beta API names an entry instead.
        let (name, edge) = if cursor.starts_with("&before_id=") {
            ("before_id", own.first())
        } else {
            ("after_id", own.last())
        };
        let by_id = edge.filter(|_| page["has_more"] == true).and_then(id_of).map(|id| (name, id));
        let next = next_token.as_deref().map(|token| (api.token, token)).or(by_id);
        let next = next.map(|(name, value)| format!("&{name}={}", encode_id(value)));
        own.retain(&is_own);
        match next {
            Some(next) if own.is_empty() && calls < PAGES_MAX => (cursor, size) = (next, api.size_max),
            next => return Ok(OwnPage { own, next_token, has_more: next.is_some() }),
        }
    }
}

/// Lists files in Anthropic's API.
pub(super) async fn anthropic(request: &DirectRequest) -> Result<Response, RequestError> {
    let provider = file_provider(request, Dialect::Anthropic, model_in_query(request).as_deref())?;
    let api = ListApi::ANTHROPIC;
    let mut cursor = api.cursor_in(request);
    for name in ["after_id", "before_id"] {
        if let Some(id) = parameter(request, name) {
            cursor = format!("&{name}={}", encode_id(&request.unseal(id, &FILE_KINDS)?.id));
        }
    }
    let (tags, named) = (owner_tags(request), named_ids(request));
    let page = if named.is_empty() {
        own_page(request, &provider, &api, cursor, |file| has_tag(file, &tags)).await
    } else {
        named_page(request, &provider, &named).await
    };
    let OwnPage { own, next_token, has_more } = match page {
        Ok(page) => page,
        Err(error) => return error.into_result(),
    };
    let data = views(request, &provider, own);
    let [first_id, last_id] = [data.first(), data.last()].map(|file| file.map(|file| &file["id"]));
    let list = json!({
        "data": data, "next_page": next_token, "has_more": has_more, "first_id": first_id, "last_id": last_id,
    });
    Ok(Json(list).into_response())
}

/// Lists files in Mistral's API. Its pages have numbers, which must count only the client's files.
pub(super) async fn mistral(request: &DirectRequest, provider: &Name) -> Result<Response, RequestError> {
    let is_filter = |pair: &&str| !["page=", "page_size=", "after="].iter().any(|it| pair.starts_with(it));
    let filters: Vec<_> = request.uri.query().unwrap_or_default().split('&').filter(is_filter).collect();
    let (tags, mut own) = (owner_tags(request), Vec::new());
    for number in 0..PAGES_MAX {
        let path = format!("files?page={number}&page_size={MISTRAL_PAGE_SIZE}&{}", filters.join("&"));
        let (files, _) = match fetch(request, provider, path, "data").await {
            Ok(page) => page,
            Err(error) => return error.into_result(),
        };
        let is_last = files.len() < MISTRAL_PAGE_SIZE;
        own.extend(files.into_iter().filter(|file| has_tag(file, &tags)));
        if is_last {
            break;
        }
    }
    let (total, size) = (own.len(), page_size(request, "page_size", usize::MAX));
    let skipped = page_size(request, "page", 0).saturating_mul(size);
    let data = views(request, provider, own.into_iter().skip(skipped).take(size).collect());
    Ok(Json(json!({ "object": "list", "data": data, "total": total, "has_more": false })).into_response())
}

/// Returns the values of the parameter `ids`, which SDKs write with brackets.
fn named_ids(request: &DirectRequest) -> Vec<&str> {
    let pairs = request.uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
    let is_named = |name: &str| matches!(&*percent_decode_str(name).decode_utf8_lossy(), "ids" | "ids[]");
    pairs.filter(|(name, _)| is_named(name)).map(|(_, id)| id).collect()
}

/// Returns the files with these ids. Like Anthropic, it leaves out those that the client cannot see.
async fn named_page(request: &DirectRequest, provider: &Name, ids: &[&str]) -> Result<OwnPage, BufferError> {
    let files = ids.iter().filter_map(|id| request.unseal(id, &FILE_KINDS).ok());
    let ids: Vec<_> = files.filter(|file| file.provider == *provider).map(|file| file.id).collect();
    let query: Vec<_> = ids.iter().map(|id| format!("ids%5B%5D={}", encode_id(id))).collect();
    let mut own = Vec::new();
    if !ids.is_empty() {
        (own, _) = fetch(request, provider, format!("files?{}", query.join("&")), "data").await?;
    }
    own.retain(|file| ids.iter().any(|id| id_of(file) == Some(id)));
    Ok(OwnPage { own, next_token: None, has_more: false })
}

/// Returns the entries of one page, and its other fields.
async fn fetch(
    request: &DirectRequest,
    provider: &Name,
    path: String,
    field: &str,
) -> Result<(Vec<Entry>, Value), BufferError> {
    let response = ProviderCall::get(path).opaque().send(request, provider).await;
    let (body, ..) = response.map_err(BufferError::Failed)?.buffer().await?;
    let read = || {
        let mut page: Entry = serde_json::from_slice(&body)?;
        // Google leaves an empty list out.
        let entries = page.remove(field).map(serde_json::from_value).transpose()?;
        Ok::<_, serde_json::Error>((entries.unwrap_or_default(), page.into()))
    };
    read().map_err(|_| BufferError::Failed(RequestError::ProviderBadAnswer(provider.to_string())))
}

fn id_of(file: &Entry) -> Option<&str> {
    file.get("id")?.as_str()
}

fn has_tag(file: &Entry, tags: &[String]) -> bool {
    file.get("filename").and_then(Value::as_str).is_some_and(|name| tags.iter().any(|tag| name.contains(tag)))
}

fn views(request: &DirectRequest, provider: &Name, files: Vec<Entry>) -> Vec<Value> {
    let tags = owner_tags(request);
    let view = |file: Entry| {
        let file = Value::from(file).to_string().into();
        serde_json::from_slice(&client_view(request, (StoredObjectKind::File, &file), provider, &tags)).ok()
    };
    files.into_iter().filter_map(view).collect()
}
