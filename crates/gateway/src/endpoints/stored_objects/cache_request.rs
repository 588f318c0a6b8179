//! Reads and writes the requests that create or extend one of Gemini's caches, and prices its storage. Pure.

use bytes::Bytes;
use jiff::Timestamp;
use quorate_catalog::ModelSpec;
use quorate_dialect::internal::is_google_name;
use quorate_dialect::wire::InvalidRequest;
use quorate_domain::{LogTime, NanoUsd, Span, Tokens};
use quorate_raw_json::{RawValueBuf, to_raw_value};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

const HOUR: Span = Span::from_millis(3_600_000);
/// Google's prices for storing a token for an hour, in pico-USD (ai.google.dev/gemini-api/docs/pricing). No price
/// list has them, so a model outside the Flash and Robotics families gets the highest, which is that of Pro.
const FLASH_STORAGE: u128 = 1_000_000;
const HIGHEST_STORAGE: u128 = 4_500_000;

type Fields = BTreeMap<String, RawValueBuf>;

/// The settings of a new cache.
pub(super) struct CacheRequest {
    /// The model as the client names it, without `models/`.
    pub(super) model: String,
    pub(super) display_name: String,
    expiry: Expiry,
    /// Whether it has a conversation, and not only instructions or tools.
    has_contents: bool,
}

/// The end of a cache's life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expiry {
    After(Span),
    At(LogTime),
}

impl CacheRequest {
    /// Splits a body into the cache's settings and its content, which is a request to `generateContent`.
    pub(super) fn parse(body: &[u8], now: LogTime) -> Result<(Self, Bytes), InvalidRequest> {
        let mut fields = fields_of(body)?;
        let model = take_text(&mut fields, "model")?.ok_or(InvalidRequest::Missing { field: "model" })?;
        let model = model.strip_prefix("models/").unwrap_or(&model).to_owned();
        let display_name = take_text(&mut fields, "displayName")?.unwrap_or_default();
        let expiry = Expiry::take(&mut fields, now)?.unwrap_or(Expiry::After(HOUR));
        // Google ignores it too.
        take_text(&mut fields, "name")?;
        fields.retain(|_, value| !matches!(value.get(), "null" | "[]"));
        let has_contents = fields.contains_key("contents");
        if !has_contents {
            set(&mut fields, "contents", &json!([{ "role": "user", "parts": [{ "text": "." }] }]));
        }
        Ok((Self { model, display_name, expiry, has_contents }, encode(&fields)))
    }

    /// Returns how long the cache will live.
    pub(super) const fn lifetime(&self, now: LogTime) -> Span {
        self.expiry.time(now).since(now)
    }

    /// Returns the body that creates the cache with this content, for one of the provider's models.
    pub(super) fn encode(&self, content: &[u8], model: &str, label: &str) -> Result<Bytes, InvalidRequest> {
        let mut fields = fields_of(content)?;
        fields.retain(|name, _| self.has_contents || name != "contents");
        set(&mut fields, "model", &format!("models/{model}").into());
        set(&mut fields, "displayName", &label.into());
        let (name, value) = self.expiry.field();
        set(&mut fields, name, &value.into());
        Ok(encode(&fields))
    }
}

impl Expiry {
    /// Reads the body of an update.
    pub(super) fn parse(body: &[u8], now: LogTime) -> Result<Self, InvalidRequest> {
        Self::take(&mut fields_of(body)?, now)?.ok_or(InvalidRequest::Missing { field: "ttl" })
    }

    pub(super) const fn time(self, now: LogTime) -> LogTime {
        match self {
            Self::After(lifetime) => now.plus(lifetime),
            Self::At(time) => time,
        }
    }

    /// Returns its field in Google's format.
    pub(super) fn field(self) -> (&'static str, String) {
        match self {
            Self::After(span) => ("ttl", format!("{}.{:03}s", span.millis() / 1_000, span.millis() % 1_000)),
            Self::At(time) => {
                let stamp =
                    i64::try_from(time.millis()).ok().and_then(|it| Timestamp::from_millisecond(it).ok());
                ("expireTime", stamp.unwrap_or(Timestamp::MAX).to_string())
            }
        }
    }

    fn take(fields: &mut Fields, now: LogTime) -> Result<Option<Self>, InvalidRequest> {
        let (expiry, field, expected) = match (take_text(fields, "ttl")?, take_text(fields, "expireTime")?) {
            (None, None) => return Ok(None),
            (Some(_), Some(_)) => (None, "ttl", "left out if 'expireTime' is set"),
            (Some(ttl), None) => {
                let seconds = ttl.strip_suffix('s').and_then(|it| it.parse().ok());
                let span = seconds.and_then(|it| Duration::try_from_secs_f64(it).ok()).map(Span::of);
                (span.map(Self::After), "ttl", "a positive number of seconds, such as \"3600s\"")
            }
            (None, Some(time)) => (
                time_of(&time).map(Self::At),
                "expireTime",
                "a future time, such as \"2030-01-31T12:00:00Z\"",
            ),
        };
        expiry.filter(|it| it.time(now) > now).map(Some).ok_or(InvalidRequest::WrongType { field, expected })
    }
}

/// Returns the body that counts the tokens of a cache's content.
pub(super) fn count_request(content: &[u8], model: &str) -> Result<Bytes, InvalidRequest> {
    let mut fields = fields_of(content)?;
    set(&mut fields, "model", &format!("models/{model}").into());
    Ok([&br#"{"generateContentRequest":"#[..], &encode(&fields), b"}"].concat().into())
}

/// Parses a time in the format of RFC 3339.
pub(super) fn time_of(text: &str) -> Option<LogTime> {
    Some(LogTime::from_millis(text.parse::<Timestamp>().ok()?.as_millisecond().try_into().ok()?))
}

/// Returns the cost of storing tokens for a time, rounded up.
pub(super) fn storage_cost(model: &ModelSpec, tokens: Tokens, time: Span) -> NanoUsd {
    let listed = listed_storage(quorate_prices::internal::identity(model), tokens, time);
    model.price.factor.map_or(listed, |factor| factor.of_money(listed))
}

fn listed_storage(model: &str, tokens: Tokens, time: Span) -> NanoUsd {
    let has_flash_rate = model.contains("-flash") || model.contains("-robotics-er-2");
    let rate = if has_flash_rate { FLASH_STORAGE } else { HIGHEST_STORAGE };
    let picos = (u128::from(tokens.get()) * u128::from(time.millis())).saturating_mul(rate);
    NanoUsd::from_picos(picos.div_ceil(HOUR.millis().into()))
}

fn fields_of(body: &[u8]) -> Result<Fields, InvalidRequest> {
    serde_json::from_slice(body).map_err(|error| {
        if error.is_data() {
            InvalidRequest::NotAnObject
        } else {
            InvalidRequest::NotJson { reason: error.to_string() }
        }
    })
}

/// Removes a field in all of its spellings, and returns its text.
fn take_text(fields: &mut Fields, field: &'static str) -> Result<Option<String>, InvalidRequest> {
    let names: Vec<_> = fields.keys().filter(|name| is_google_name(name, field)).cloned().collect();
    let values: Vec<_> = names.iter().filter_map(|name| fields.remove(name)).collect();
    match &values[..] {
        [] => Ok(None),
        [value] => serde_json::from_str(value.get())
            .map_err(|_| InvalidRequest::WrongType { field, expected: "a string" }),
        _ => Err(InvalidRequest::Duplicate { field }),
    }
}

fn set(fields: &mut Fields, name: &str, value: &Value) {
    fields.insert(name.to_owned(), to_raw_value(value).expect("a JSON value can be written"));
}

fn encode(fields: &Fields) -> Bytes {
    serde_json::to_vec(fields).expect("the keys are strings").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: LogTime = LogTime::from_millis(1_000_000_000_000);

    #[test]
    fn a_cache_of_instructions_is_sent_without_contents_and_with_an_explicit_lifetime() {
        let body = br#"{"model":"models/m","display_name":"a","system_instruction":{"parts":[]}}"#;
        let (cache, content) = CacheRequest::parse(body, NOW).unwrap();
        assert_eq!((&*cache.model, &*cache.display_name, cache.lifetime(NOW)), ("m", "a", HOUR));
        assert_eq!(
            cache.encode(&content, "up", "label").unwrap(),
            r#"{"displayName":"label","model":"models/up","system_instruction":{"parts":[]},"ttl":"3600.000s"}"#
        );
    }

    #[test]
    fn an_expiry_must_be_clear_and_in_the_future() {
        let after =
            |body: &str| Expiry::parse(body.as_bytes(), NOW).map(|it| it.time(NOW).since(NOW).millis());
        assert_eq!(after(r#"{"ttl":"1.5s"}"#), Ok(1_500));
        assert_eq!(after(r#"{"expire_time":"2001-09-09T03:46:50+02:00"}"#), Ok(10_000));
        for body in [
            "{}",
            r#"{"ttl":"0s"}"#,
            r#"{"ttl":"-5s"}"#,
            r#"{"ttl":"1h"}"#,
            r#"{"ttl":60}"#,
            r#"{"expireTime":"1970-01-01T00:00:00Z"}"#,
            r#"{"ttl":"1s","expireTime":"2030-01-01T00:00:00Z"}"#,
            r#"{"expire_time":"2030-01-01T00:00:00Z","expireTime":"2031-01-01T00:00:00Z"}"#,
        ] {
            assert!(after(body).is_err(), "{body}");
        }
    }

    #[test]
    fn storage_is_priced_by_the_family_and_never_wraps() {
        let usd = |model, tokens, time| listed_storage(model, Tokens::new(tokens), time).get();
        assert_eq!(usd("gemini-3.8-flash", 1_000_000, HOUR), 1_000_000_000);
        assert_eq!(usd("gemini-robotics-er-2-preview", 1_000_000, HOUR), 1_000_000_000);
        assert_eq!(usd("gemini-9", 1_000_000, HOUR), 4_500_000_000);
        assert_eq!(usd("gemini-9", 1, Span::from_millis(1)), 1);
        assert_eq!(usd("gemini-9", u64::MAX, Span::from_millis(u64::MAX)), u64::MAX);
    }
}
