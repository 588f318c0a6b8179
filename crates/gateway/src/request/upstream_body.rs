//! Builds the body that a provider receives for a request.

use super::decoded_inference::Inference;
use super::requested_output::{adds_limit, stated_limit};
use quorate_catalog::{ModelSpec, OutputLimitParameter};
use quorate_dialect::chat::{OutputLimitField, Rewrite};
use quorate_dialect::{Dialect, NativeRequest, Untranslatable, UpstreamBody};
use quorate_domain::Tokens;

/// The most that Gemini models generate without a limit. Vertex AI rejects a limit above a model's own
/// maximum.
const GEMINI_OUTPUT_MAX: Tokens = Tokens::new(65_535);

impl Inference {
    /// Returns the client's own bytes with the upstream model name, any lowered output limit, and a request
    /// for usage in streams. Dialects that require an output limit always get one.
    ///
    /// # Errors
    /// The provider's dialect cannot express something in the request.
    pub(crate) fn upstream_body(
        &self,
        native: Option<&NativeRequest>,
        model: &ModelSpec,
        lowered_limit: Option<Tokens>,
        dialect: Dialect,
    ) -> Result<UpstreamBody, Untranslatable> {
        let upstream_model = model.upstream_model.as_str();
        let request = match self {
            Self::Chat(request) => request,
            Self::NonChat(request) if request.stream() && dialect.is_openai() => {
                let path = request.operation().path();
                return Ok(UpstreamBody::native(request.with_model(upstream_model), path.into()));
            }
            Self::NonChat(request) => return Ok(UpstreamBody::internal(request.with_model(upstream_model))),
            Self::Turn(turn) => return Ok(UpstreamBody::internal(turn.body.clone())),
            Self::Form(request) if dialect.is_openai() => {
                let path = request.operation().path();
                let form = UpstreamBody::native_chunks(request.with_model(upstream_model), path.into());
                return Ok(UpstreamBody { form_model: Some(upstream_model.to_owned()), ..form });
            }
            Self::Form(request) => {
                return Err(Untranslatable::Unsupported { field: request.operation().path() });
            }
        };
        // A lowered limit may be above the client's own limit, where a field such as `n_predict` overrides
        // that.
        let stated = stated_limit(request, model);
        let is_native = native.is_some_and(|native| native.native_len(dialect).is_some());
        let google_stops_first = is_native
            && dialect == Dialect::Gemini
            && request.output_limit().is_none()
            && stated >= GEMINI_OUTPUT_MAX;
        let needs_limit =
            (dialect.requires_output_limit() && !google_stops_first) || adds_limit(request, model);
        let limit = lowered_limit.map(|lowered| lowered.min(stated)).or(needs_limit.then_some(stated));
        if limit == Some(Tokens::ZERO) && request.output_limit().is_none() {
            return Err(Untranslatable::Missing { field: "max_tokens" });
        }
        let field = limit_field(model);
        let changes = Rewrite {
            model: Some(upstream_model),
            output_limit: limit.map(|limit| (field, limit)),
            include_usage: true,
        };
        let body = match native {
            None => UpstreamBody::internal(request.rewrite(&changes)),
            Some(native) => native.upstream_body(dialect, request, &changes, field)?,
        };
        Ok(match lowered_limit {
            Some(limit) => body.within_output_limit(limit),
            None => body,
        })
    }
}

const fn limit_field(model: &ModelSpec) -> OutputLimitField {
    match model.output_limit_parameter {
        OutputLimitParameter::MaxTokens => OutputLimitField::MaxTokens,
        OutputLimitParameter::MaxCompletionTokens => OutputLimitField::MaxCompletionTokens,
    }
}
