//! Strict mode in the server: validates a request before the usual handlers get it.

use super::{BEHAVIOUR_HEADER, Call, parse};
use crate::http_reply::Reply;
use crate::strict::model_family::Model;
use crate::strict::{self, Vendor};
use crate::strict_rejection_log_and_errors::Rejected;
use crate::strict_response_encoding::Accepted;
use crate::vendor_url_parsing::Endpoint;
use crate::{prompt_inspection, seeded_text};
use bytes::Bytes;
use serde_json::{Value, json};
use std::sync::atomic::Ordering;

impl Call<'_> {
    /// Validates a request if strict mode is on for it, and returns the path and body for its handler.
    ///
    /// Returns `None` if strict mode is off or does not know the path.
    ///
    /// # Errors
    /// The vendor's 400 response. The rejection is logged, and nothing is billed.
    pub(super) fn validate(
        &mut self,
        path: &str,
        bytes: &Bytes,
    ) -> Result<Option<(String, Bytes)>, Box<Reply>> {
        let may_be_on = self.behaviour.strict
            || self.headers.contains_key(BEHAVIOUR_HEADER)
            || prompt_inspection::has_directive(bytes);
        if !may_be_on {
            return Ok(None);
        }
        let Some(endpoint) = Endpoint::parse(path, self.headers.contains_key("api-key")) else {
            return Ok(None);
        };
        // The handlers report a malformed body or behaviour themselves.
        let Ok(mut body @ Value::Object(_)) = parse::<Value>(bytes) else { return Ok(None) };
        let prompts = ["system", "systemInstruction", "instructions", "messages", "contents", "input"];
        let texts: Vec<String> =
            prompts.iter().flat_map(|name| prompt_inspection::texts(&body[*name])).collect();
        let Some(behaviour) = self.adjusted(&texts).ok().filter(|behaviour| behaviour.strict) else {
            return Ok(None);
        };
        let Some(api) = endpoint.api else { return Ok(Some((endpoint.path, bytes.clone()))) };
        let model = endpoint.model.unwrap_or_else(|| strict::json_accessors::text(&body["model"]).to_owned());
        let vendor = behaviour.vendor.or(endpoint.vendor).unwrap_or_else(|| Vendor::infer(api, &model));
        let headers: Vec<(&str, &str)> = self
            .headers
            .iter()
            .filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?)))
            .collect();
        if let Err(rejection) = strict::check(api, vendor, &model, &headers, &body) {
            let rejected = Rejected { rejection, api, vendor, model, request: body };
            let response = rejected.response();
            self.shared.rejections.lock().push(rejected);
            return Err(Box::new(response));
        }
        body["model"] = json!(model);
        let bytes = Bytes::from(body.to_string());
        // The body is part of the nonce, so that two providers with one seed give a conversation distinct
        // ids.
        let count = self.shared.accepted.fetch_add(1, Ordering::Relaxed);
        let nonce =
            seeded_text::draw(seeded_text::draw(behaviour.seed, count), u64::from(crc32fast::hash(&bytes)));
        let request_id = self.headers.get("x-request-id").and_then(|id| id.to_str().ok());
        let id = request_id.map_or_else(|| format!("{nonce:016x}"), str::to_owned);
        self.accepted = Some(Accepted { api, vendor, model: Model::parse(&model), body, id, nonce });
        Ok(Some((endpoint.path, bytes)))
    }

    /// Returns the error that the lenient checks found, unless strict mode has accepted the request.
    pub(super) fn lenient(&self, error: Option<&'static str>) -> Option<&'static str> {
        error.filter(|_| self.accepted.is_none())
    }
}
