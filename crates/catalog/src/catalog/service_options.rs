//! Reads the options of guardrail services and MCP servers, and checks their region and retention.
//!
//! All of these methods are unstable.

use crate::options::{ObjectOptionTable, ObjectOptions};
use crate::{
    Catalog, GuardrailKind, GuardrailSpec, ModelRequirements, ModelSpec, ObjectId, UnmetRequirement,
};
use quorate_domain::Name;

impl Catalog {
    /// Returns a requirement of region or retention that a guardrail does not meet.
    ///
    /// A built-in guardrail meets all. For a field that a service does not set, it is judged by the model that it
    /// calls, or else by all models of its provider.
    #[doc(hidden)]
    #[must_use]
    pub fn unmet_by_guardrail<'a>(
        &self,
        guardrail: &GuardrailSpec,
        needs: &ModelRequirements<'a>,
    ) -> Option<UnmetRequirement<'a>> {
        needs.unmet_at(None, false).next().filter(|_| guardrail.kind.is_external())?;
        let declared = self.options_of_object(&ObjectId::Guardrail(guardrail.name.clone()));
        let unmet = unmet_by(&declared, needs)?;
        let mut models = self.models_behind(guardrail).peekable();
        if models.peek().is_none() {
            return Some(unmet);
        }
        models.find_map(|model| {
            let region = declared.region.as_ref().or(model.region.as_ref());
            needs.unmet_at(region, declared.zero_retention.unwrap_or(model.zero_retention)).next()
        })
    }

    /// Returns a requirement of region or retention that an MCP server does not meet.
    #[doc(hidden)]
    #[must_use]
    pub fn unmet_by_mcp_server<'a>(
        &self,
        server: &Name,
        needs: &ModelRequirements<'a>,
    ) -> Option<UnmetRequirement<'a>> {
        let first_needed = needs.unmet_at(None, false).next()?;
        let declared = self.services.get(&ObjectId::McpServer(server.clone()));
        declared.map_or(Some(first_needed), |declared| unmet_by(declared, needs))
    }

    /// Returns the options that a provider, model, guardrail, MCP server or receiver sets itself.
    #[doc(hidden)]
    #[must_use]
    pub fn options_of_object(&self, object: &ObjectId) -> ObjectOptions {
        self.services.get(object).cloned().unwrap_or_default()
    }

    /// Returns the options of each such object that sets any.
    #[doc(hidden)]
    #[must_use]
    pub const fn object_options(&self) -> &ObjectOptionTable {
        &self.services
    }

    /// Completes a catalogue that was read from a snapshot.
    #[doc(hidden)]
    #[must_use]
    pub fn with_object_options(self, services: ObjectOptionTable) -> Self {
        Self { services, ..self }
    }

    fn models_behind(&self, guardrail: &GuardrailSpec) -> impl Iterator<Item = &ModelSpec> {
        let models = self.models.values().map(|model| &model.spec);
        let of_provider = models.filter(move |model| guardrail.provider.as_ref() == Some(&model.provider));
        let is_called =
            move |model: &ModelSpec| model.upstream_model.as_str() == guardrail.moderation_model();
        let calls_one =
            guardrail.kind == GuardrailKind::OpenAiModeration && of_provider.clone().any(is_called);
        of_provider.filter(move |model| !calls_one || is_called(model))
    }
}

fn unmet_by<'a>(declared: &ObjectOptions, needs: &ModelRequirements<'a>) -> Option<UnmetRequirement<'a>> {
    needs.unmet_at(declared.region.as_ref(), declared.zero_retention == Some(true)).next()
}
