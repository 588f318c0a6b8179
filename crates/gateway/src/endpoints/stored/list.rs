//! Lists of what belongs to a caller. A provider lists what everybody has whom this gateway serves: of that only what bears the caller's mark is shown.

use crate::endpoints::direct_call::{Call, Visit, in_address};
use crate::error::RequestError;
use crate::request::response_from;
use axum::response::Response;
use bytes::Bytes;
use http::HeaderName;
use quorate_catalog::{Catalog, DepositKind, Dialect, Model, Needs, RouteSpec};
use quorate_dialect::sealed;
use quorate_domain::Name;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Says which provider is to keep something, or to list it.
const X_PROVIDER: HeaderName = HeaderName::from_static("x-quorate-provider");
/// So many pages of others' things are passed over before the caller is told that there may be more.
const PAGES_MAX: usize = 50;

/// A page of a provider's list.
#[derive(Deserialize)]
struct Page<'a> {
    #[serde(borrow)]
    data: Vec<&'a RawValue>,
    #[serde(default)]
    has_more: bool,
}

#[derive(Serialize)]
struct Listed<'a> {
    object: &'static str,
    data: Vec<&'a RawValue>,
    has_more: bool,
    first_id: Option<String>,
    last_id: Option<String>,
}

/// What is read of each entry.
#[derive(Deserialize)]
struct Entry {
    id: String,
    #[serde(default)]
    purpose: Option<String>,
}

impl Visit {
    /// The provider that is to keep something for the caller: the one that the caller names, or the only one that there is behind its models.
    pub(super) fn holder(&self) -> Result<Name, RequestError> {
        let mut behind = self.providers();
        let takes =
            "the name of one of the providers behind your models, which is needed where there are several";
        let refused = || RequestError::InvalidHeader { name: X_PROVIDER, takes };
        match self.head.expose().get(X_PROVIDER) {
            Some(named) => {
                let named = named.to_str().ok().and_then(|text| Name::parse(text).ok());
                named.and_then(|name| behind.take(&name)).ok_or_else(refused)
            }
            None if behind.len() > 1 => Err(refused()),
            None => behind.pop_first().ok_or(RequestError::NoMatchingProvider),
        }
    }

    /// Providers of OpenAI's dialect behind the models that the caller may use.
    fn providers(&self) -> BTreeSet<Name> {
        let catalog = self.services.node.catalog();
        let routes = catalog.routes().values();
        let routes = routes.filter(|route| self.key.spec.allowed_models.contains(route.spec.name.as_str()));
        let models = routes.flat_map(|route| self.models(&route.spec, &catalog));
        let providers = models.filter_map(|model| catalog.provider(model.spec.provider.as_str()));
        let providers = providers.filter(|provider| provider.spec.dialect == Dialect::OpenAi);
        providers.map(|provider| provider.spec.name.clone()).collect()
    }

    /// The models behind a route that may have what the caller gives away.
    pub(super) fn models(&self, route: &RouteSpec, catalog: &Catalog) -> Vec<Arc<Model>> {
        let (description, needs) = (self.description(), Needs::of_key(&self.key.spec));
        let targets = route.targets.iter().filter(|target| target.is_for(&description));
        let models = targets.filter_map(|target| catalog.model(target.model.as_str()));
        models.filter(|model| needs.are_met_by(&model.spec)).collect()
    }

    /// By what the caller's things are known where the provider shows them to everybody.
    pub(super) fn mark(&self) -> Result<String, RequestError> {
        self.services.node.catalog().mark_of(&self.key).ok_or(RequestError::NotReady)
    }

    /// The caller's part of a list, which is at this path. Its marks are not shown if they stand in names.
    pub(super) async fn list(&self, path: &str, kinds: &[DepositKind]) -> Result<Response, RequestError> {
        let (holder, mark) = (self.holder()?, self.mark()?);
        let (mut after, query) = self.place_in_list(kinds)?;
        let mut pages = 0;
        loop {
            pages += 1;
            let place = after.as_ref().map(|id| format!("&after={}", in_address(id))).unwrap_or_default();
            let answer = self.ask(&holder, Call::get(format!("{path}?{query}{place}"))).await?;
            let (body, status, headers) = match answer.read().await {
                Ok(read) => read,
                Err(not_read) => return not_read.told(),
            };
            let bad = || RequestError::ProviderBadAnswer(holder.to_string());
            let page: Page<'_> = serde_json::from_slice(&body).map_err(|_| bad())?;
            let is_own = |entry: &&&RawValue| entry.get().contains(&mark);
            let own: Vec<_> =
                page.data.iter().filter(is_own).map(|entry| self.shown(entry, &holder, &mark)).collect();
            let is_over = !page.has_more || page.data.is_empty() || pages == PAGES_MAX;
            if !own.is_empty() || is_over {
                let listed = listed(&own, page.has_more).ok_or_else(bad)?;
                return Ok(response_from(status, headers, listed.into()));
            }
            after = page.data.last().and_then(|last| id_of(last.get().as_bytes()));
        }
    }

    /// An entry, or anything else about one thing, as the caller sees it.
    pub(super) fn shown(&self, entry: &RawValue, holder: &Name, mark: &str) -> Bytes {
        self.shown_text(&Bytes::copy_from_slice(entry.get().as_bytes()), holder, mark)
    }

    pub(super) fn shown_text(&self, entry: &Bytes, holder: &Name, mark: &str) -> Bytes {
        let purpose = serde_json::from_slice::<Entry>(entry).ok().and_then(|entry| entry.purpose);
        let mut seal = self.sealer(holder);
        if purpose.as_deref() == Some("batch") {
            seal.file_kind = DepositKind::Requests;
        }
        let in_name = format!("{mark}-");
        let text = String::from_utf8_lossy(entry).replace(&in_name, "");
        sealed(&text.into(), &seal)
    }

    /// After which thing a list is to go on, and what else its query says.
    fn place_in_list(&self, kinds: &[DepositKind]) -> Result<(Option<String>, String), RequestError> {
        let query = self.uri.query().unwrap_or_default();
        let (places, rest): (Vec<_>, Vec<_>) = query.split('&').partition(|part| part.starts_with("after="));
        let after = places.last().and_then(|place| place.strip_prefix("after=")).filter(|id| !id.is_empty());
        let after = after.map(|id| self.open(id, kinds)).transpose()?;
        Ok((after.map(|deposit| deposit.id), rest.join("&")))
    }
}

fn id_of(entry: &[u8]) -> Option<String> {
    serde_json::from_slice::<Entry>(entry).ok().map(|entry| entry.id)
}

fn listed(own: &[Bytes], has_more: bool) -> Option<Vec<u8>> {
    let data = own.iter().map(|entry| serde_json::from_slice(entry)).collect::<Result<Vec<&RawValue>, _>>();
    let ids = [own.first(), own.last()].map(|entry| entry.and_then(|entry| id_of(entry)));
    let [first_id, last_id] = ids;
    serde_json::to_vec(&Listed { object: "list", data: data.ok()?, has_more, first_id, last_id }).ok()
}
