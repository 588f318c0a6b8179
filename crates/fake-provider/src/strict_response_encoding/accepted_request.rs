//! A request that strict mode has accepted, and whether it turns the model's thinking on.

use crate::strict::json_accessors::field;
use crate::strict::model_family::{Family, Model};
use crate::strict::{Api, Vendor};
use serde_json::Value;

/// A request that strict mode has accepted.
#[derive(Debug)]
pub(crate) struct Accepted {
    pub(crate) api: Api,
    pub(crate) vendor: Vendor,
    pub(crate) model: Model,
    pub(crate) body: Value,
    /// The response's id, without the vendor's prefix.
    pub(crate) id: String,
    /// Makes call ids and signatures unique.
    pub(crate) nonce: u64,
}

impl Accepted {
    /// Returns whether the request turns thinking on, or leaves it on.
    pub(super) fn thinks(&self) -> bool {
        let Self { model, body, .. } = self;
        match self.api {
            Api::Chat => self.thinks_with(&body["reasoning_effort"]),
            Api::Responses => self.thinks_with(&body["reasoning"]["effort"]),
            Api::Messages => model.claude_thinks(&body["thinking"]),
            Api::Gemini => model.gemini_thinks(self.gemini_thinking()),
            Api::Converse => {
                model.claude_thinks(self.claude_thinking()) || model.has("deepseek.r1 gpt-oss -thinking")
            }
            Api::Cohere => {
                body["thinking"]["type"].as_str().map_or(model.has("reasoning"), |mode| mode == "enabled")
            }
            Api::Embeddings => false,
        }
    }

    /// Returns whether a model behind one of OpenAI's APIs thinks.
    fn thinks_with(&self, effort: &Value) -> bool {
        let Self { model, body, .. } = self;
        let reasoning = &body["reasoning"];
        let effort = if effort.is_null() { &reasoning["effort"] } else { effort };
        if self.vendor == Vendor::DeepSeek {
            return model.deepseek_thinks(body);
        }
        if model.is_openai_reasoner() {
            return model.openai_thinks(effort);
        }
        let by_default = model.has("gpt-oss magistral qwen3 deepseek-r1 grok-3-mini :thinking")
            || (model.is(Family::Grok, 400..) && !model.has("non-reasoning"))
            || model.claude_thinks(&Value::Null)
            || model.gemini_thinks(&Value::Null);
        let is_asked =
            !effort.is_null() || reasoning["enabled"] == true || !reasoning["max_tokens"].is_null();
        effort != "none" && reasoning["enabled"] != false && (is_asked || by_default)
    }

    pub(super) fn claude_thinking(&self) -> &Value {
        self.body
            .get("additionalModelRequestFields")
            .map_or(&self.body["thinking"], |fields| &fields["thinking"])
    }

    pub(super) fn gemini_thinking(&self) -> &Value {
        field(field(&self.body, "generationConfig"), "thinkingConfig")
    }
}
