//! Applies the parameters of a route and of one of its models to a request.
//!
//! Each target starts from the client's body. The result is decoded again before the attempt reserves, so its
//! bound covers every parameter.

use super::endpoint_options;
use crate::error::RequestError;
use crate::guardrails::refuse_unscreened;
use crate::request::{Admitted, Inference};
use crate::targets::Target;
use quorate_catalog::{GuardrailAction, Parameters, Route};
use quorate_dialect::content::wants_raw_output;
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{ClientApi, ParameterEditor, Untranslatable, UrlParams};
use quorate_rules::internal::Purpose;
use quorate_upstream::AttemptError;
use std::sync::Arc;

/// Edits the request for this target, without the parameters that it has turned out to lack.
///
/// # Errors
/// A parameter makes the request invalid, or asks for output that its guardrails cannot read.
#[inline]
pub(crate) fn apply(
    api: ClientApi,
    request: &mut Admitted,
    target: &Target,
    unsupported: &[String],
) -> Result<(), RequestError> {
    let is_needed = request.ignored_parameters.is_some()
        || !unsupported.is_empty()
        || layers(&request.route, target).any(Parameters::edits_every_request);
    if is_needed { edit(api, request, target, unsupported) } else { Ok(()) }
}

/// Returns the parameter that caused this error, if the operator allows dropping it.
pub(crate) fn droppable(
    api: ClientApi,
    request: &Admitted,
    target: &Target,
    error: &AttemptError,
) -> Option<String> {
    let AttemptError::Untranslatable { source: Untranslatable::Unsupported { field }, .. } = error else {
        return None;
    };
    let allowed = layers(&request.route, target).flat_map(|it| &it.drop_unsupported).map(String::as_str);
    ParameterEditor::find_droppable(api, field, allowed).map(str::to_owned)
}

/// The route's defaults are set first and so win over the model's. The model's forced values are set last.
fn layers<'a>(route: &'a Route, target: &'a Target) -> impl Iterator<Item = &'a Parameters> {
    route.spec.parameters.as_deref().into_iter().chain(target.model.spec.parameters.as_deref())
}

fn edit(
    api: ClientApi,
    request: &mut Admitted,
    target: &Target,
    unsupported: &[String],
) -> Result<(), RequestError> {
    if request.native_call.is_some() || matches!(request.inference, Inference::Form(_)) {
        let route = Arc::clone(&request.route);
        return endpoint_options::apply(request, &layers(&route, target).collect::<Vec<_>>(), unsupported);
    }
    let is_translated = request.native.as_mut().is_some_and(|native| {
        // A batch is never translated.
        native.set_has_responses_api(
            target.provider.has_responses() || request.payer.purpose == Purpose::BatchLine,
        );
        native.native_len(target.provider.dialect()).is_none()
    });
    let (operation, layers) = (request.inference.operation(), || layers(&request.route, target));
    let mut editor = ParameterEditor::new(request.standard_body(), api, operation, is_translated);
    layers().for_each(|it| editor.set_defaults(&it.default));
    layers().for_each(|it| editor.force(&it.forced));
    if request.payer.is_shadow
        && layers().any(|it| it.forced.contains_key("store") || it.default.contains_key("store"))
    {
        // No client could delete the response to a copy.
        editor.force(&[("store".to_owned(), false.into())].into());
    }
    layers().flat_map(|it| &it.drop).chain(unsupported).for_each(|name| editor.drop_parameter(name));

    let body = JsonBody::new(editor.edited().unwrap_or_else(|| request.standard_body().clone()));
    let address =
        UrlParams { model: request.inference.model().to_owned(), is_stream: request.inference.is_stream() };
    let (mut inference, mut native) =
        Inference::decode(api, operation, (request.payer.headers.expose(), &body, &address))?;
    if let (Inference::Chat(chat), false) = (&mut inference, editor.for_translation.is_empty()) {
        *chat = chat.with_parameters(&editor.for_translation)?;
    }
    let guardrails = request.directives.iter().flat_map(|it| &it.guardrails);
    let mut intervening = guardrails
        .filter(|it| it.spec.screens_output() && it.spec.action != GuardrailAction::Observe)
        .peekable();
    if let Some(content) = intervening.peek().and_then(|_| wants_raw_output(inference.body())) {
        refuse_unscreened(intervening, content)?;
    }
    if let Some((native, interaction)) = native.as_mut().zip(request.interaction()) {
        native.set_interaction(Arc::clone(interaction));
    }
    request.ignored_parameters = Some(editor.ignored);
    (request.inference, request.native) = (inference, native.map(Box::new));
    Ok(())
}
