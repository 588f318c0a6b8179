//! A client's cache controls: `Cache-Control`, and those of Helicone, Portkey and LiteLLM.
//!
//! They can only narrow what the route allows. None turns the cache on, or keeps an entry longer.

use crate::error::RequestError;
use http::{HeaderMap, HeaderName, header};
use quorate_cache::Freshness;
use quorate_dialect::wire::InvalidRequest;
use quorate_domain::Span;
use serde::Deserialize;
use serde_json::Value;

const HELICONE_ENABLED: HeaderName = HeaderName::from_static("helicone-cache-enabled");
const HELICONE_IGNORE: HeaderName = HeaderName::from_static("helicone-cache-ignore-keys");
const PORTKEY_REFRESH: HeaderName = HeaderName::from_static("x-portkey-cache-force-refresh");
const PORTKEY_CONFIG: HeaderName = HeaderName::from_static("x-portkey-config");
const NAMESPACES: [HeaderName; 3] = [
    HeaderName::from_static("x-quorate-cache-namespace"),
    HeaderName::from_static("helicone-cache-seed"),
    HeaderName::from_static("x-portkey-cache-namespace"),
];

/// What a request allows the cache to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Controls {
    pub(super) reads: bool,
    pub(super) stores: bool,
    pub(super) only_if_cached: bool,
    pub(super) allows_semantic: bool,
    pub(super) freshness: Freshness,
    pub(super) ttl_max: Span,
    /// Separates the request's entries from others of the same scope.
    pub(super) namespaces: Vec<Vec<u8>>,
    /// The top-level fields that are no part of the key.
    pub(super) ignored_fields: Vec<String>,
}

/// LiteLLM's `cache` field.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct CacheField {
    ttl: Option<f64>,
    #[serde(alias = "s-max-age")]
    s_maxage: Option<f64>,
    no_cache: Option<bool>,
    no_store: Option<bool>,
    use_cache: Option<bool>,
    namespace: Option<String>,
}

fn seconds(seconds: f64) -> Span {
    Span::from_millis((seconds * 1_000.0) as u64)
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default().trim())
}

fn flag(headers: &HeaderMap, name: HeaderName) -> Result<Option<bool>, RequestError> {
    let parsed = text(headers, &name).map(|value| value.to_ascii_lowercase().parse());
    parsed.transpose().map_err(|_| RequestError::InvalidHeader { name, takes: "true or false" })
}

impl Controls {
    /// Reads the headers, and the JSON of the body's `cache` field.
    ///
    /// # Errors
    /// A control has a value that it cannot have.
    pub(super) fn read(headers: &HeaderMap, field: Option<&str>) -> Result<Self, RequestError> {
        let namespaces =
            NAMESPACES.into_iter().filter_map(|name| Some(headers.get(name)?.as_bytes().to_vec()));
        let ignored = text(headers, &HELICONE_IGNORE).into_iter().flat_map(|list| list.split(','));
        let mut controls = Self {
            reads: flag(headers, PORTKEY_REFRESH)? != Some(true),
            stores: true,
            only_if_cached: false,
            allows_semantic: true,
            freshness: Freshness::ANY,
            ttl_max: Span::FOREVER,
            namespaces: namespaces.collect(),
            ignored_fields: ignored.map(|name| name.trim().to_owned()).collect(),
        };
        controls.read_cache_control(headers)?;
        match flag(headers, HELICONE_ENABLED)? {
            // At Helicone, `max-age` is how long the response is kept.
            Some(true) => controls.ttl_max = controls.freshness.age_max,
            Some(false) => (controls.reads, controls.stores) = (false, false),
            None => {}
        }
        // The header may also hold the id of a configuration that Portkey stores.
        if let Some(config) =
            text(headers, &PORTKEY_CONFIG).and_then(|it| serde_json::from_str::<Value>(it).ok())
        {
            controls.allows_semantic = config["cache"]["mode"] != "simple";
            let max_age = config["cache"]["max_age"].as_f64().map_or(Span::FOREVER, seconds);
            controls.ttl_max = controls.ttl_max.min(max_age);
        }
        field.map_or(Ok(()), |field| controls.read_field(field))?;
        controls.stores &= controls.ttl_max.millis() > 0;
        controls.reads &= controls.freshness.age_max.millis() > 0;
        Ok(controls)
    }

    fn read_cache_control(&mut self, headers: &HeaderMap) -> Result<(), RequestError> {
        let lists = headers.get_all(header::CACHE_CONTROL).iter().chain(headers.get_all(header::PRAGMA));
        for directive in lists.filter_map(|value| value.to_str().ok()).flat_map(|list| list.split(',')) {
            let (name, value) = directive.split_once('=').unwrap_or((directive, ""));
            match name.trim().to_ascii_lowercase().as_str() {
                "no-store" => (self.reads, self.stores) = (false, false),
                "no-cache" => self.reads = false,
                "only-if-cached" => self.only_if_cached = true,
                "max-age" | "s-maxage" => {
                    let takes = "a list in which max-age is a whole number of seconds";
                    let invalid = |_| RequestError::InvalidHeader { name: header::CACHE_CONTROL, takes };
                    let age: u64 = value.trim().trim_matches('"').parse().map_err(invalid)?;
                    self.freshness.age_max = self.freshness.age_max.min(seconds(age as f64));
                }
                // HTTP has caches ignore the directives that they do not know.
                _ => {}
            }
        }
        Ok(())
    }

    fn read_field(&mut self, field: &str) -> Result<(), InvalidRequest> {
        let expected =
            "an object of ttl and s-maxage (in seconds), no-cache, no-store, use-cache and namespace";
        let field: CacheField = serde_json::from_str(field)
            .map_err(|_| InvalidRequest::WrongType { field: "cache", expected })?;
        self.reads &= field.no_cache != Some(true) && field.use_cache != Some(false);
        self.stores &= field.no_store != Some(true) && field.use_cache != Some(false);
        self.ttl_max = self.ttl_max.min(field.ttl.map_or(Span::FOREVER, seconds));
        self.freshness.age_max = self.freshness.age_max.min(field.s_maxage.map_or(Span::FOREVER, seconds));
        self.namespaces.extend(field.namespace.map(String::into_bytes));
        Ok(())
    }
}
