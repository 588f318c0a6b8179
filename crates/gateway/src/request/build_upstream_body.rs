//! Builds the body that a provider receives for a request.

use super::decoded_inference::Inference;
use super::requested_output::{adds_limit, gets_legacy_default, stated_limit};
use quorate_catalog::{ModelSpec, OutputLimitParameter};
use quorate_dialect::chat::{ChatRequest, OutputLimitField, Rewrite};
use quorate_dialect::{
    Dialect, NativeRequest, PreparedRequest, ReasoningKey, TargetModel, Untranslatable, UpstreamBody, Vendor,
};
use quorate_domain::Tokens;
use quorate_prices::internal::identity;

/// The most that Gemini models generate without a limit. Vertex AI rejects a limit above a model's own
/// maximum.
const GEMINI_OUTPUT_MAX: Tokens = Tokens::new(65_535);

impl Inference {
    /// Returns the request for the target of the last [`Inference::set_target`], with the upstream model name,
    /// any lowered output limit, and a request for usage in streams.
    ///
    /// # Errors
    /// The model cannot serve something in the request.
    pub(crate) fn prepare(
        &self,
        native: Option<&NativeRequest>,
        (model, target): (&ModelSpec, &TargetModel<'_>),
        lowered_limit: Option<Tokens>,
        key: impl FnOnce() -> ReasoningKey,
    ) -> Result<PreparedRequest, Untranslatable> {
        let name = model.upstream_model.as_str();
        let body = match self {
            Self::Chat(request) => {
                let limit = output_limit(request, native, (model, target.dialect), lowered_limit)?;
                let output_limit = limit.map(|limit| (target.limit_field, limit));
                let changes = Rewrite { model: Some(name), output_limit, include_usage: true };
                let mut prepared = request.prepare(target, native, &changes, key)?;
                let is_lowered = lowered_limit.is_some()
                    || limit.zip(request.output_limit()).is_some_and(|(sent, own)| sent < own.0);
                if let Some(limit) = lowered_limit.or(limit).filter(|_| is_lowered) {
                    prepared.body = prepared.body.within_output_limit(limit);
                }
                return Ok(prepared);
            }
            Self::NonChat(request) if request.stream() && target.dialect.is_openai() => {
                UpstreamBody::native(request.with_model(name), request.operation().path().into())
            }
            Self::NonChat(request) => {
                target.check_input_count(request)?;
                non_chat_body(model, target, |name| Ok(UpstreamBody::internal(request.with_model(name))))?
            }
            Self::Turn(turn) => UpstreamBody::internal(turn.body.clone()),
            Self::Form(request) if target.dialect.is_openai() => {
                let path = request.operation().path();
                let form = UpstreamBody::native_chunks(request.with_model(name), path.into());
                UpstreamBody { form_model: Some(name.to_owned()), ..form }
            }
            Self::Form(request) => {
                return Err(Untranslatable::Unsupported { field: request.operation().path() });
            }
        };
        Ok(body.into())
    }
}

/// Builds the body of a request other than chat, by passing the model's name to `build`.
///
/// At Bedrock the model's family decides the format, and only the path has the name of a profile.
pub(crate) fn non_chat_body(
    model: &ModelSpec,
    target: &TargetModel<'_>,
    build: impl FnOnce(&str) -> Result<UpstreamBody, Untranslatable>,
) -> Result<UpstreamBody, Untranslatable> {
    let name = model.upstream_model.as_str();
    if target.dialect != Dialect::Bedrock {
        return build(name);
    }
    Ok(UpstreamBody { form_model: Some(name.to_owned()), ..build(target.name)? })
}

/// Returns the output limit to write into the request, unless the client's can stay. Dialects that require one
/// always get one.
fn output_limit(
    request: &ChatRequest,
    native: Option<&NativeRequest>,
    (model, dialect): (&ModelSpec, Dialect),
    lowered_limit: Option<Tokens>,
) -> Result<Option<Tokens>, Untranslatable> {
    // A lowered limit may be above the client's own limit, where a field such as `n_predict` overrides that.
    let stated = stated_limit(request, model);
    let is_native = native.is_some_and(|native| native.native_len(dialect).is_some());
    let google_stops_first = is_native
        && dialect == Dialect::Gemini
        && request.output_limit().is_none()
        && stated >= GEMINI_OUTPUT_MAX;
    let is_fitted = request
        .output_limit()
        .is_some_and(|own| request.fitted_limit(own.0, model.output_tokens_max) != own.0);
    let needs_limit = (dialect.requires_output_limit() && !google_stops_first)
        || adds_limit(request, model)
        || gets_legacy_default(request)
        || is_fitted;
    let limit = lowered_limit.map(|lowered| lowered.min(stated)).or(needs_limit.then_some(stated));
    if limit == Some(Tokens::ZERO) && request.output_limit().is_none() {
        return Err(Untranslatable::Missing { field: "max_tokens" });
    }
    Ok(limit)
}

/// Returns the field in which a model takes its output limit in OpenAI's chat format.
pub(crate) const fn limit_field(model: &ModelSpec) -> OutputLimitField {
    match model.output_limit_parameter {
        OutputLimitParameter::MaxTokens => OutputLimitField::MaxTokens,
        OutputLimitParameter::MaxCompletionTokens => OutputLimitField::MaxCompletionTokens,
    }
}

/// Describes a completed model for translation. The result has its identity, and not the name to send.
pub(crate) fn target_model<'a>(
    model: &'a ModelSpec,
    (dialect, vendor): (Dialect, Option<&'a Vendor>),
    adds_cache_marks: bool,
) -> TargetModel<'a> {
    TargetModel {
        dialect,
        vendor,
        name: identity(model),
        overrides: model.request_rules.as_deref(),
        limit_field: limit_field(model),
        adds_cache_marks,
        drops_signatures: false,
    }
}
