//! Adapts a request for vendors that serve a dialect at other URL paths, with the model in the path.

use crate::providers::gemini::embeddings::vertex::encode_request;
use crate::providers::gemini::url_path::method_path;
use crate::vendors::Vendor;
use crate::vendors::differences::PathStyle;
use crate::wire::json;
use crate::wire::percent_encoding::encode_segment;
use crate::wire::splice::{Insert, apply_edits};
use crate::wire::translated_request::TranslatedRequest;

/// The last version of the API that Azure had before its `v1`, of those that do not end.
const OF_DEPLOYMENTS: &str = "2024-10-21";

impl TranslatedRequest {
    /// The same where this vendor takes it. A body in JSON is asked for its model; that of a form has to be said.
    #[must_use]
    pub fn with_vendor_path(self, vendor: &Vendor, form_model: Option<String>) -> Self {
        match vendor.paths {
            PathStyle::OfDialect => self,
            PathStyle::Deployments => {
                let model = form_model.or_else(|| Some(self.model()?.0));
                let below = model.map(|model| format!("deployments/{}/", encode_segment(&model)));
                let path = format!("{}{}", below.unwrap_or_default(), self.path);
                Self { path: path.into(), ..self }.with_version(vendor)
            }
            PathStyle::RawPredict => self.predicted(),
            PathStyle::Predict => encode_request(&self).unwrap_or(self),
        }
    }

    /// The same with a version of the API in its query, if this vendor wants one there and none is said.
    #[must_use]
    pub fn with_version(self, vendor: &Vendor) -> Self {
        let is_said = self.path.split(['?', '&']).skip(1).any(|pair| pair.starts_with("api-version="));
        if vendor.paths != PathStyle::Deployments || is_said {
            return self;
        }
        let joint = if self.path.contains('?') { '&' } else { '?' };
        Self { path: format!("{}{joint}api-version={OF_DEPLOYMENTS}", self.path).into(), ..self }
    }

    fn predicted(self) -> Self {
        if self.path == "messages/count_tokens" {
            // The model is one that counts tokens, and the body names the one that they are counted for.
            return Self { path: method_path("count-tokens", "rawPredict").into(), ..self };
        }
        let Some((model, field)) = self.model().filter(|_| self.path == "messages") else { return self };
        let fields = json::fields(&self.body);
        let is_stream = fields.iter().any(|field| {
            json::text(&self.body[field.name.clone()]) == "stream"
                && &self.body[field.value.clone()] == b"true"
        });
        let method = if is_stream { "streamRawPredict" } else { "rawPredict" };
        let version = Insert::Literal(r#""anthropic_version":"vertex-2023-10-16""#);
        let body = apply_edits(&self.body, vec![(field.name.start..field.value.end, version)]);
        Self { path: method_path(&model, method).into(), body, ..self }
    }

    /// What the model is called, and where that stands.
    fn model(&self) -> Option<(String, json::Field)> {
        // Files are no objects.
        let is_object = self.body.trim_ascii_start().starts_with(b"{");
        let fields = if is_object { json::fields(&self.body) } else { Vec::new() };
        let field = fields.into_iter().find(|field| json::text(&self.body[field.name.clone()]) == "model")?;
        Some((json::text(&self.body[field.value.clone()]).into_owned(), field))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn at(vendor: &str, path: &'static str, body: &'static str) -> (String, String) {
        let told = TranslatedRequest {
            path: path.into(),
            body: Bytes::from_static(body.as_bytes()),
            ignored: Vec::new(),
        };
        let told = told.with_vendor_path(Vendor::named(vendor).unwrap(), None);
        (told.path.into_owned(), String::from_utf8(told.body.to_vec()).unwrap())
    }

    #[test]
    fn a_deployment_stands_in_the_path() {
        let body = r#" { "messages":[],"model":"my gpt/4"}"#;
        let path = "deployments/my%20gpt%2F4/chat/completions?api-version=2024-10-21";
        assert_eq!(at("azure-deployments", "chat/completions", body), (path.to_owned(), body.to_owned()));
        assert_eq!(at("azure-deployments", "files?limit=2", "").0, "files?limit=2&api-version=2024-10-21");
    }

    #[test]
    fn claude_on_vertex_is_told_its_version_instead_of_its_name() {
        let model = "models/claude-opus-4-5@20251101";
        assert_eq!(
            at(
                "vertex-claude",
                "messages",
                r#"{"max_tokens":1, "model" : "claude-opus-4-5@20251101" ,"stream":true}"#
            ),
            (
                format!("{model}:streamRawPredict"),
                r#"{"max_tokens":1, "anthropic_version":"vertex-2023-10-16" ,"stream":true}"#.to_owned()
            )
        );
        let whole = at("vertex-claude", "messages", r#"{"model":"claude-opus-4-5@20251101","stream":false}"#);
        assert_eq!(whole.0, format!("{model}:rawPredict"));
        let count = r#"{"model":"claude-opus-4-5@20251101"}"#;
        assert_eq!(
            at("vertex-claude", "messages/count_tokens", count),
            ("models/count-tokens:rawPredict".to_owned(), count.to_owned())
        );
    }
}
