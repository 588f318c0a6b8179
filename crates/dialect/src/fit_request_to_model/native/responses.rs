//! Fits a Responses API request to a provider of the same API.

use super::shared::{effort, has_token, may_have_tokens};
use crate::fit_request_to_model::params::forces_tool;
use crate::fit_request_to_model::target_and_dropped_fields::Fit;
use crate::wire::editable_json::Json;
use crate::wire::request_error::Untranslatable;

pub(super) fn fit(fit: &mut Fit<'_>, request: &mut Json<'_>) -> Result<(), Untranslatable> {
    if fit.rules.names_model() {
        fit.check_forced_tool(forces_tool(request))?;
        let thinking = effort(fit, request.get("reasoning"), "effort");
        fit.sampling(request, thinking.is_on(&fit.rules), true);
    }
    if may_have_tokens(request)
        && let Some(items) = request.get("input")
    {
        let has_dropped = items.retain(|item| !has_token(item, "encrypted_content"));
        fit.ignore_if(has_dropped, "messages.thinking_blocks");
        let parts = items.items().flat_map(|item| item.items_of("content"));
        for annotation in parts.flat_map(|part| part.items_of("annotations")) {
            if has_token(annotation, "encrypted_index") {
                annotation.remove("encrypted_index");
                annotation.remove("content");
            }
        }
    }
    Ok(())
}
