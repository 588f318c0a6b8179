//! Bounds the lines of a batch at each step of the output limit, and adds them up. Pure.

use crate::error::RequestError;
use crate::request::{Inference, add_costs, max_costs};
use quorate_catalog::{Model, ModelSpec};
use quorate_domain::{EndUserId, Name, NanoUsd, ServiceTier, Tokens};
use quorate_jobs::internal::{LimitRange, LimitSteps, LineId, N_STEPS};
use quorate_wallet::Cost;
use std::collections::BTreeSet;
use std::slice::ChunkBy;
use std::sync::Arc;

/// Each kind is decided on its own, and takes room in the job.
const KINDS_MAX: usize = 1_024;
pub(super) const TOO_MIXED: RequestError = RequestError::Unsupported(
    "this batch mixes too many models, or end users with budgets of their own; split it",
);

/// A bound at each step.
pub(super) type StepCosts = [Cost; N_STEPS];
/// [`StepCosts`] in a form that a set can hold.
type SharedCosts = Arc<[(Tokens, NanoUsd); N_STEPS]>;
/// The runs of lines that have the same kind and end user.
type Groups<'a> = ChunkBy<'a, KeptLine, fn(&KeptLine, &KeptLine) -> bool>;

/// What one line may cost, and to whom.
pub(crate) struct LineBound {
    pub(crate) kind: LineKind,
    pub(crate) end_user: Option<EndUserId>,
    pub(crate) costs: Result<StepCosts, RequestError>,
}

/// What selects a line's rules, prices and budgets, apart from its caller.
#[derive(PartialEq)]
pub(crate) struct LineKind {
    /// The line is charged to each, and recorded under the first. Only a stored line can have several.
    pub(crate) routes: Vec<LineRoute>,
    /// The further models that its body names.
    pub(crate) named_models: Vec<String>,
    pub(crate) has_preview_search: bool,
}

/// The route by which a line reaches its model.
#[derive(PartialEq)]
pub(crate) struct LineRoute {
    /// The client's name for the model.
    pub(crate) asked: String,
    pub(crate) name: Name,
    pub(crate) model: Arc<Model>,
}

/// The bounds of a batch's lines.
#[derive(Default)]
pub(crate) struct BatchBound {
    pub(super) kinds: Vec<KindTotal>,
    lines: Vec<KeptLine>,
    /// Lines of the same size have the same costs, so a large batch has far fewer of these than lines.
    costs: BTreeSet<SharedCosts>,
}

pub(super) struct KindTotal {
    pub(super) kind: LineKind,
    /// The reason why lines of this kind have no bound.
    pub(super) unbounded: Option<RequestError>,
    pub(super) largest: StepCosts,
}

/// What a batch keeps of each line.
pub(super) struct KeptLine {
    /// The index among the batch's kinds.
    pub(super) kind: usize,
    pub(super) end_user: Option<EndUserId>,
    pub(super) number: usize,
    pub(super) id: LineId,
    costs: SharedCosts,
}

impl Inference {
    /// Returns a line's bounds at the batch rate.
    ///
    /// # Errors
    /// It has no bound.
    pub(crate) fn step_costs(
        &self,
        model: &ModelSpec,
        steps: &LimitSteps,
        range: Option<LimitRange>,
    ) -> Result<StepCosts, RequestError> {
        if self.as_chat().is_some_and(|chat| chat.may_hide_long_cache_writes()) {
            return Err(RequestError::Unsupported(
                "a batch of chat completions does not report its 12-hour cache writes; on a budget, use /v1/responses",
            ));
        }
        let mut size = self.size(model, None)?;
        size.tier = ServiceTier::Batch;
        let whole = self.bound(model, &size, size.output);
        Ok(steps.0.map(|step| {
            range.and_then(|it| it.at(step)).map_or(whole, |limit| self.bound(model, &size, limit))
        }))
    }
}

impl LineBound {
    /// Charges the line to another route too, at the higher of both prices.
    pub(crate) fn join(&mut self, other: Self) {
        self.kind.routes.extend(other.kind.routes);
        self.costs = self.costs.clone().and_then(|own| Ok(combine(&own, &other.costs?, max_costs)));
    }
}

impl BatchBound {
    /// Adds the line with this number and id.
    ///
    /// # Errors
    /// The batch has too many kinds of lines.
    pub(crate) fn add(&mut self, number: usize, id: &str, line: LineBound) -> Result<(), RequestError> {
        let (costs, unbounded) =
            line.costs.map_or_else(|error| (StepCosts::default(), Some(error)), |it| (it, None));
        let known = self.kinds.iter().position(|it| it.kind == line.kind && it.unbounded == unbounded);
        let index = known.unwrap_or_else(|| {
            self.kinds.push(KindTotal { kind: line.kind, unbounded, largest: costs });
            self.kinds.len() - 1
        });
        self.kinds[index].largest = combine(&self.kinds[index].largest, &costs, max_costs);
        let costs: SharedCosts = Arc::new(costs.map(|it| (it.tokens, it.money)));
        let costs = self.costs.get(&costs).cloned().unwrap_or(costs);
        self.costs.insert(Arc::clone(&costs));
        self.lines.push(KeptLine { kind: index, end_user: line.end_user, number, id: LineId::of(id), costs });
        if index < KINDS_MAX { Ok(()) } else { Err(TOO_MIXED) }
    }

    /// Brings the lines of each group together. It must be called after the last line is added.
    pub(crate) fn sort(&mut self) {
        self.lines.sort_unstable_by(|one, other| {
            (one.kind, &one.end_user, one.number).cmp(&(other.kind, &other.end_user, other.number))
        });
    }

    pub(super) fn groups(&self) -> Groups<'_> {
        let is_same: fn(&KeptLine, &KeptLine) -> bool =
            |one, other| one.kind == other.kind && one.end_user == other.end_user;
        self.lines.chunk_by(is_same)
    }

    pub(crate) fn routes(&self) -> impl Iterator<Item = &LineRoute> {
        self.kinds.iter().flat_map(|total| &total.kind.routes)
    }

    pub(crate) fn end_users(&self) -> impl Iterator<Item = Option<&str>> {
        self.lines.iter().map(|line| line.end_user.as_ref().map(EndUserId::as_str))
    }

    /// Returns the route and the whole bound of each kind of line.
    pub(crate) fn shares(&self, step: usize) -> impl Iterator<Item = (&LineRoute, Cost)> {
        let kinds = self.lines.chunk_by(|one, other| one.kind == other.kind);
        kinds.map(move |lines| (&self.kinds[lines[0].kind].kind.routes[0], total_cost(lines, step)))
    }
}

/// Returns the bound of these lines at a step.
pub(super) fn total_cost(lines: &[KeptLine], step: usize) -> Cost {
    let costs = lines.iter().map(|line| line.costs[step]);
    costs.map(|(tokens, money)| Cost { tokens, money }).fold(Cost::NOTHING, add_costs)
}

fn combine(one: &StepCosts, other: &StepCosts, by: fn(Cost, Cost) -> Cost) -> StepCosts {
    std::array::from_fn(|step| by(one[step], other[step]))
}
