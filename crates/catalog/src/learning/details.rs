//! The state of a learned route that the released [`RouteLearning`] lacks. It needs cluster level 5.

use super::coverage::Coverage;
use super::evidence::Example;
use super::observations::Observations;
use super::route_state::RouteLearning;
use quorate_domain::{Name, Revision};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The details of each route that has any, by the route's name.
pub type LearningDetailTable = BTreeMap<Name, Arc<LearningDetails>>;

/// A route's measured costs, the coverage of its routers, and a file that is being uploaded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LearningDetails {
    /// The observations that decisions rest on.
    pub recent: Observations,
    /// All observations since the route began to learn, without those of single targets.
    pub total: Observations,
    /// The coverage of each version. One that was fitted below level 5 has none.
    pub coverage: BTreeMap<u32, Arc<Coverage>>,
    /// The id of the latest upload and its examples so far. They have no effect until a router is published,
    /// and those of an interrupted upload stay until the next one.
    staged: Option<(u64, Vec<Arc<Example>>)>,
}

/// A change of one route's details.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DetailChange {
    /// The route's name.
    #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    pub route: Name,
    /// The epoch of the route's evidence when the edit was prepared.
    pub epoch: Revision,
    /// The change.
    pub edit: DetailEdit,
}

/// What a [`DetailChange`] does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum DetailEdit {
    /// Adds a node's observations. Those from an earlier epoch only count in the total.
    Observe(Box<Observations>),
    /// Adds a part of a file. The first part ends any other upload.
    Stage {
        /// The upload's id.
        upload: u64,
        /// The number of examples in the earlier parts.
        offset: usize,
        /// The examples.
        examples: Vec<Arc<Example>>,
    },
    /// Completes the router that the same command publishes.
    Cover {
        /// The router's coverage.
        coverage: Arc<Coverage>,
        /// The upload whose examples replace those of an earlier file.
        upload: Option<u64>,
        /// Whether the recent comparison with the control group no longer applies.
        restarts_comparison: bool,
    },
}

impl LearningDetails {
    /// Applies an edit that was prepared in `epoch`.
    pub(crate) fn edit(
        &mut self,
        state: &mut Arc<RouteLearning>,
        epoch: Revision,
        edit: DetailEdit,
    ) -> Result<(), String> {
        const REPLACED: &str = "another file is being uploaded";
        match edit {
            DetailEdit::Observe(observed) => self.observe(*observed, epoch == state.epoch),
            _ if epoch != state.epoch => {
                return Err("its targets or its evidence have just changed".to_owned());
            }
            DetailEdit::Stage { upload, offset: 0, examples } => self.staged = Some((upload, examples)),
            DetailEdit::Stage { upload, offset, examples } => {
                let staged =
                    self.staged.as_mut().filter(|(id, earlier)| (*id, earlier.len()) == (upload, offset));
                staged.ok_or(REPLACED)?.1.extend(examples);
            }
            DetailEdit::Cover { coverage, upload, restarts_comparison } => {
                if let Some(upload) = upload {
                    let (_, examples) = self.staged.take().filter(|(id, _)| *id == upload).ok_or(REPLACED)?;
                    Arc::make_mut(state).upload(true, examples);
                }
                if restarts_comparison {
                    self.recent.restart_comparison();
                }
                self.coverage.insert(state.latest_number(), coverage);
                self.coverage.retain(|number, _| state.versions.iter().any(|it| it.number == *number));
            }
        }
        Ok(())
    }

    /// Discards what belongs to the evidence of an earlier epoch.
    pub(crate) fn start_over(&mut self) {
        (self.recent, self.staged) = Default::default();
    }

    fn observe(&mut self, mut observed: Observations, is_current: bool) {
        if is_current {
            self.recent.fade();
            self.recent.merge(&observed);
        }
        observed.targets.clear();
        self.total.merge(&observed);
    }
}
