//! Compiles each version of a built-in guardrail once.

use crate::error::{ContentError, RequestError};
use crate::node_context::NodeContext;
use parking_lot::RwLock;
use quorate_catalog::Guardrail;
use quorate_domain::{Name, Revision};
use quorate_guardrails::{Detector, Rule};
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

/// Holds `None` if the guardrail does not compile, as can happen when another release has accepted it.
type Compiled = Arc<OnceLock<Option<Arc<Detector>>>>;

/// The compiled guardrails of this node.
#[derive(Default)]
pub(crate) struct Detectors(RwLock<HashMap<(Name, Revision), Compiled>>);

impl Detectors {
    /// Returns the rules of the built-in guardrails among these.
    ///
    /// # Errors
    /// One of them does not compile.
    pub(crate) fn rules<'a>(
        &self,
        node: &NodeContext,
        guardrails: impl Iterator<Item = &'a Arc<Guardrail>>,
    ) -> Result<Vec<Rule>, RequestError> {
        let rule = |guardrail: &Arc<Guardrail>| {
            let (spec, slot) = (&guardrail.spec, self.slot(node, guardrail));
            let compile = || {
                let log = |problem: &String| tracing::error!(guardrail = %spec.name, problem, "cannot compile a guardrail");
                Detector::new(spec).inspect_err(log).ok().map(Arc::new)
            };
            match slot.get_or_init(compile).clone() {
                Some(detector) => Ok(Rule { name: spec.name.clone(), action: spec.action, detector }),
                None => {
                    Err(ContentError::Unavailable { guardrail: spec.name.clone(), is_output: false }.into())
                }
            }
        };
        guardrails.filter(|guardrail| !guardrail.spec.kind.is_external()).map(rule).collect()
    }

    fn slot(&self, node: &NodeContext, guardrail: &Guardrail) -> Compiled {
        let version = (guardrail.spec.name.clone(), guardrail.revision);
        if let Some(slot) = self.0.read().get(&version) {
            return Arc::clone(slot);
        }
        let (catalog, mut slots) = (node.catalog(), self.0.write());
        slots.retain(|(name, revision), _| {
            catalog.guardrails().get(name).is_some_and(|it| it.revision == *revision)
        });
        Arc::clone(slots.entry(version).or_default())
    }
}
