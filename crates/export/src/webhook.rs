//! Posts records as JSON, signed as the Standard Webhooks specification says.

use crate::http_client::HttpClient;
use crate::sink::{Batching, Failure, Payload, Sink};
use base64::prelude::{BASE64_STANDARD, Engine};
use hmac::{Hmac, KeyInit, Mac};
use quorate_domain::{LogTime, Secret, Span};
use quorate_records::{BoxFuture, RequestRecord, format_time};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use reqwest::{Method, Url};
use serde_json::json;
use sha2::Sha256;
use std::io;

/// Marks a secret that is base64.
const SECRET_PREFIX: &str = "whsec_";

/// A receiver of signed webhooks.
#[derive(Clone, Debug)]
pub struct Webhook {
    pub(crate) url: Secret<Url>,
    key: Secret<Vec<u8>>,
}

impl Webhook {
    /// Describes a receiver.
    ///
    /// # Errors
    /// The secret is empty, or starts with `whsec_` and is not base64 after that.
    pub fn new(url: Url, secret: &str) -> Result<Self, &'static str> {
        Ok(Self { url: Secret::new(url), key: Self::signing_key(secret)? })
    }

    /// Decodes a secret.
    ///
    /// # Errors
    /// As for [`Self::new`].
    pub fn signing_key(secret: &str) -> Result<Secret<Vec<u8>>, &'static str> {
        let key = match secret.strip_prefix(SECRET_PREFIX) {
            Some(encoded) => BASE64_STANDARD.decode(encoded).map_err(|_| "is not base64 after whsec_")?,
            None => secret.as_bytes().to_vec(),
        };
        if key.is_empty() { Err("is empty") } else { Ok(Secret::new(key)) }
    }

    /// Posts a signed JSON message. Its id must be the same in every retry.
    pub(crate) async fn post(
        &self,
        http: &HttpClient,
        id: String,
        body: Vec<u8>,
        now: LogTime,
    ) -> Result<(), Failure> {
        let seconds = now.millis() / 1_000;
        let values = [
            ("content-type", "application/json".to_owned()),
            ("webhook-signature", self.signature(&id, seconds, &body)),
            ("webhook-timestamp", seconds.to_string()),
            ("webhook-id", id),
        ];
        let header =
            |(name, value)| Some((HeaderName::from_static(name), HeaderValue::try_from(value).ok()?));
        let headers: HeaderMap = values.into_iter().filter_map(header).collect();
        let sent = http.deliver((Method::POST, self.url.expose().clone()), headers, body).await;
        sent.map_err(|error| Failure::of(error, &[400, 422], |_| None))
    }

    fn signature(&self, id: &str, seconds: u64, body: &[u8]) -> String {
        let mac = Hmac::<Sha256>::new_from_slice(self.key.expose()).expect("HMAC takes a key of any length");
        let tag = mac.chain_update(format!("{id}.{seconds}.")).chain_update(body).finalize().into_bytes();
        format!("v1,{}", BASE64_STANDARD.encode(tag))
    }
}

impl Sink for Webhook {
    fn batching(&self) -> Batching {
        // Many receivers accept a megabyte. That many ordinary records fill about half of it.
        Batching {
            records_max: 400,
            bytes_max: 1_000_000,
            linger: Span::from_millis(1_000),
            backfills: false,
        }
    }

    fn encode(&self, records: &[RequestRecord]) -> io::Result<Vec<u8>> {
        let data: Vec<_> = records.iter().map(RequestRecord::to_json).collect();
        let timestamp = records.last().map(|last| format_time(last.ended_at));
        Ok(serde_json::to_vec(&json!({ "type": "records", "timestamp": timestamp, "data": data }))?)
    }

    fn send<'a>(
        &'a self,
        http: &'a HttpClient,
        payload: Payload,
        now: LogTime,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        let id = format!("records_{}_{}", payload.first_id, payload.last_id);
        Box::pin(self.post(http, id, payload.body, now))
    }
}
