//! Adapts a request for vendors that serve a dialect at other URL paths, with the model in the path.

use crate::providers::gemini::embeddings::vertex::encode_request;
use crate::providers::gemini::url_path::method_path;
use crate::vendors::Vendor;
use crate::vendors::dialect_differences::PathStyle;
use crate::wire::json_scan;
use crate::wire::percent_encoding::encode_segment;
use crate::wire::splice::{Insert, apply_edits};
use crate::wire::translated_request::TranslatedRequest;

/// The last stable version of Azure's API before `v1`.
const AZURE_API_VERSION: &str = "2024-10-21";

impl TranslatedRequest {
    /// Adapts the request to the vendor's paths. The model is read from a JSON body. For a multipart body,
    /// the caller passes it as `form_model`.
    #[must_use]
    pub fn with_vendor_path(self, vendor: &Vendor, form_model: Option<String>) -> Self {
        match vendor.paths {
            PathStyle::OfDialect => self,
            PathStyle::Deployments => {
                let model = form_model.or_else(|| Some(self.model()?.0));
                let prefix = model.map(|model| format!("deployments/{}/", encode_segment(&model)));
                let path = format!("{}{}", prefix.unwrap_or_default(), self.path);
                Self { path: path.into(), ..self }.with_version(vendor)
            }
            PathStyle::RawPredict => self.into_raw_predict(),
            PathStyle::Predict => encode_request(&self).unwrap_or(self),
        }
    }

    /// Adds `api-version` to the query, if the vendor requires it and it is missing.
    #[must_use]
    pub fn with_version(self, vendor: &Vendor) -> Self {
        let has_version = self.path.split(['?', '&']).skip(1).any(|pair| pair.starts_with("api-version="));
        if vendor.paths != PathStyle::Deployments || has_version {
            return self;
        }
        let separator = if self.path.contains('?') { '&' } else { '?' };
        Self { path: format!("{}{separator}api-version={AZURE_API_VERSION}", self.path).into(), ..self }
    }

    fn into_raw_predict(self) -> Self {
        if self.path == "messages/count_tokens" {
            // The path names the token counter as its model, and the body names the model to count for.
            return Self { path: method_path("count-tokens", "rawPredict").into(), ..self };
        }
        let Some((model, field)) = self.model().filter(|_| self.path == "messages") else { return self };
        let fields = json_scan::fields(&self.body);
        let is_stream = fields.iter().any(|field| {
            json_scan::text(&self.body[field.name.clone()]) == "stream"
                && &self.body[field.value.clone()] == b"true"
        });
        let method = if is_stream { "streamRawPredict" } else { "rawPredict" };
        let version = Insert::Literal(r#""anthropic_version":"vertex-2023-10-16""#);
        let body = apply_edits(&self.body, vec![(field.name.start..field.value.end, version)]);
        Self { path: method_path(&model, method).into(), body, ..self }
    }

    /// Returns the model name and the byte ranges of its field.
    fn model(&self) -> Option<(String, json_scan::Field)> {
        // File requests have no JSON body.
        let is_object = self.body.trim_ascii_start().starts_with(b"{");
        let fields = if is_object { json_scan::fields(&self.body) } else { Vec::new() };
        let field =
            fields.into_iter().find(|field| json_scan::text(&self.body[field.name.clone()]) == "model")?;
        Some((json_scan::text(&self.body[field.value.clone()]).into_owned(), field))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn adapt(vendor: &str, path: &'static str, body: &'static str) -> (String, String) {
        let request = TranslatedRequest {
            path: path.into(),
            body: Bytes::from_static(body.as_bytes()),
            ignored: Vec::new(),
        };
        let request = request.with_vendor_path(Vendor::named(vendor).unwrap(), None);
        (request.path.into_owned(), String::from_utf8(request.body.to_vec()).unwrap())
    }

    #[test]
    fn the_deployment_is_added_to_the_path() {
        let body = r#" { "messages":[],"model":"my gpt/4"}"#;
        let path = "deployments/my%20gpt%2F4/chat/completions?api-version=2024-10-21";
        assert_eq!(adapt("azure-deployments", "chat/completions", body), (path.to_owned(), body.to_owned()));
        assert_eq!(adapt("azure-deployments", "files?limit=2", "").0, "files?limit=2&api-version=2024-10-21");
    }

    #[test]
    fn claude_on_vertex_gets_a_version_in_place_of_the_model() {
        let model = "models/claude-opus-4-5@20251101";
        assert_eq!(
            adapt(
                "vertex-claude",
                "messages",
                r#"{"max_tokens":1, "model" : "claude-opus-4-5@20251101" ,"stream":true}"#
            ),
            (
                format!("{model}:streamRawPredict"),
                r#"{"max_tokens":1, "anthropic_version":"vertex-2023-10-16" ,"stream":true}"#.to_owned()
            )
        );
        let buffered =
            adapt("vertex-claude", "messages", r#"{"model":"claude-opus-4-5@20251101","stream":false}"#);
        assert_eq!(buffered.0, format!("{model}:rawPredict"));
        let count = r#"{"model":"claude-opus-4-5@20251101"}"#;
        assert_eq!(
            adapt("vertex-claude", "messages/count_tokens", count),
            ("models/count-tokens:rawPredict".to_owned(), count.to_owned())
        );
    }
}
