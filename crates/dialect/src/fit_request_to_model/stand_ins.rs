//! Rewrites the features that a model lacks as features that it has, before anything else is fitted.

use super::cited_documents;
use super::target_and_dropped_fields::Fit;
use crate::chat::request::Destination;
use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::request_error::Untranslatable;

impl Fit<'_> {
    pub(crate) const fn needs_stand_ins(&self, destination: Destination) -> bool {
        destination.converts_functions || destination.adds_answer_tool || self.cites_documents
    }

    /// Rewrites a request in the internal format. Most need nothing, and are not read.
    ///
    /// # Errors
    /// The response's schema cannot be a tool's.
    pub(crate) fn stand_ins(
        &mut self,
        body: JsonBody,
        destination: Destination,
    ) -> Result<JsonBody, Untranslatable> {
        if !self.needs_stand_ins(destination) {
            return Ok(body);
        }
        let mut request = Json::of_node(body.root());
        if destination.converts_functions {
            self.functions_as_tools(&mut request);
        }
        if destination.adds_answer_tool {
            self.schema_as_tool(&mut request)?;
        }
        self.cites_documents = self.cites_documents && cited_documents::texts_as_files(&mut request);
        Ok(request.edited().map_or_else(|| body.clone(), JsonBody::around_request))
    }
}
