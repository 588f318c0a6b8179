//! The routing preferences in a request's body: fallback routes in `models`, and providers in `provider`.
//!
//! Preferences only choose among the routes and providers that the key may use anyway.

use super::decoded_inference::Inference;
use quorate_dialect::operations::Fingerprint;
use quorate_dialect::wire::InvalidRequest;
use quorate_domain::{Name, RouteNames};
use quorate_routing::ProviderPreferences;
use std::collections::VecDeque;

/// The most fallback routes. More are a mistake, or would multiply the traffic of one request.
const ROUTES_MAX: usize = 4;
const PROVIDER_SHAPE: &str = "an object of order, only and ignore (lists of providers), sort (price or latency), \
    max_price (prompt and completion, in USD per million tokens), allow_fallbacks, zdr, data_collection (allow or deny) \
    and region";

/// The routing preferences of a request. Most requests have none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Preferences {
    /// The routes to try after the current one, in order.
    pub(crate) fallback_routes: VecDeque<Name>,
    pub(crate) providers: ProviderPreferences,
    pub(crate) encrypted_input: Option<EncryptedInput>,
}

/// The encrypted reasoning items in a request, which only one account can read.
#[derive(Clone, Debug)]
pub(crate) struct EncryptedInput {
    pub(crate) latest: Fingerprint,
    /// The provider that produced them, if this node knows it.
    pub(crate) origin: Option<Name>,
    /// Whether an account failed to decrypt them.
    pub(crate) was_rejected: bool,
}

impl Preferences {
    /// Reads the preferences. Returns `None` if the body has neither field.
    ///
    /// # Errors
    /// A field has the wrong shape.
    pub(crate) fn read(inference: &Inference) -> Result<Option<Self>, InvalidRequest> {
        let Some(fields) = inference.preferences() else { return Ok(None) };
        let invalid = |field, expected| InvalidRequest::WrongType { field, expected };
        let models: Option<VecDeque<Name>> = serde_json::from_str(fields.models.as_deref().unwrap_or("null"))
            .ok()
            .map(RouteNames::from_written)
            .filter(|models: &Option<VecDeque<Name>>| {
                models.as_ref().is_none_or(|models| models.len() <= ROUTES_MAX)
            })
            .ok_or_else(|| invalid("models", "a list of up to 4 models"))?;
        let providers: Option<ProviderPreferences> =
            serde_json::from_str(fields.provider.as_deref().unwrap_or("null"))
                .map_err(|_| invalid("provider", PROVIDER_SHAPE))?;
        let mut fallback_routes = models.unwrap_or_default();
        // OpenRouter's clients repeat the first model in the list.
        fallback_routes.retain(|name| name.as_str() != inference.model());
        Ok(Some(Self { fallback_routes, providers: providers.unwrap_or_default(), encrypted_input: None }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use http::HeaderMap;
    use quorate_dialect::{ClientApi, Operation, UrlParams};

    fn read(fields: &str) -> Result<Option<Vec<String>>, String> {
        let body = format!(r#"{{"model":"m","messages":[]{fields}}}"#);
        let body = quorate_dialect::wire::JsonBody::new(Bytes::from(body));
        let address = UrlParams::default();
        let decoded =
            Inference::decode(ClientApi::OpenAi, Operation::Chat, (&HeaderMap::new(), &body, &address));
        let (inference, _) = decoded.unwrap();
        let names =
            |preferences: Preferences| preferences.fallback_routes.iter().map(ToString::to_string).collect();
        Preferences::read(&inference).map(|read| read.map(names)).map_err(|error| error.to_string())
    }

    #[test]
    fn fallback_routes_exclude_the_first_model() {
        assert_eq!(read(""), Ok(None));
        assert_eq!(read(r#","models":["m","b","a"]"#), Ok(Some(vec!["b".to_owned(), "a".to_owned()])));
        assert_eq!(read(r#","provider":{"sort":"price"}"#), Ok(Some(vec![])));
        assert_eq!(read(r#","provider":null,"models":null"#), Ok(Some(vec![])));
    }

    #[test]
    fn an_invalid_preference_is_rejected_with_the_name_of_its_field() {
        for fields in [r#","models":"a""#, r#","models":["a","b","c","d","e"]"#, r#","models":["a?b"]"#] {
            assert_eq!(read(fields).unwrap_err(), "the field 'models' must be a list of up to 4 models");
        }
        for fields in [r#","provider":"a""#, r#","provider":{"zdr":1}"#, r#","provider":{"only":["a b"]}"#] {
            assert!(read(fields).unwrap_err().starts_with("the field 'provider' must be an object"));
        }
    }
}
