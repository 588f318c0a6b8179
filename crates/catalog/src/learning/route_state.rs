//! The replicated state of one learned route, and its edits.

use super::evidence::{Example, LearningTotals, Rating, SampleReport};
use super::router::Router;
use crate::{ModelSpec, Parameters, RouteSpec};
use quorate_domain::{LogTime, Name, Revision};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

const VERSIONS_MAX: usize = 10;
const RATINGS_MAX: usize = 2_000;
/// So that one client's ratings cannot displace all others.
const RATINGS_PER_CLIENT_MAX: usize = 200;

/// The state of each route that learns or has learned, by the route's name.
pub type LearningTable = BTreeMap<Name, Arc<RouteLearning>>;

/// What a route has learned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteLearning {
    /// Changes whenever the evidence is discarded, so that work that began earlier is discarded too.
    pub epoch: Revision,
    /// The targets that are chosen among, by name. Examples and routers refer to them by index.
    pub targets: Vec<TargetIdentity>,
    /// The latest examples, the oldest first.
    pub examples: Vec<Arc<Example>>,
    /// The latest ratings, the oldest first.
    pub ratings: Vec<Arc<Rating>>,
    /// The latest routers, the oldest first.
    pub versions: Vec<Arc<RouterVersion>>,
    /// The number of the version in use.
    pub active: Option<u32>,
    /// Whether an operator has chosen that version, so that no newer one replaces it.
    pub is_pinned: bool,
    /// The latest retreat to the best target.
    pub retreat: Option<Retreat>,
    /// The totals over all epochs.
    pub totals: LearningTotals,
}

/// The settings of a model that shape its responses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetIdentity {
    /// The model's name.
    pub name: Name,
    provider: Name,
    upstream_model: String,
    /// The model's and the route's.
    parameters: [Option<Box<Parameters>>; 2],
}

impl TargetIdentity {
    pub(crate) fn of(model: &ModelSpec, route: &RouteSpec) -> Self {
        Self {
            name: model.name.clone(),
            provider: model.provider.clone(),
            upstream_model: model.upstream_model.as_str().to_owned(),
            parameters: [model.parameters.clone(), route.parameters.clone()],
        }
    }
}

/// A router that has been in use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouterVersion {
    /// Counts from 1.
    pub number: u32,
    /// When it was published.
    pub at: LogTime,
    /// The targets that it was fitted for.
    pub targets: Vec<TargetIdentity>,
    /// The router.
    pub router: Router,
}

/// The end of a router's use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retreat {
    /// When it ended.
    pub at: LogTime,
    /// Why it ended.
    pub cause: RetreatCause,
}

/// Why a route went back to its best target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RetreatCause {
    /// Samples scored below the quality floor.
    Drift,
    /// A target was added, removed or changed.
    TargetsChanged,
}

/// A change of what a route has learned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LearningEdit {
    /// Adds a node's observations. Of those from an earlier epoch, only the totals count.
    Report(SampleReport),
    /// Adds a part of a file's examples.
    Upload {
        /// Whether it is the first part, which removes the examples of an earlier file.
        is_first: bool,
        /// The examples.
        examples: Vec<Arc<Example>>,
    },
    /// Puts a new router into use.
    Publish {
        /// The latest version that the leader knew when it began to fit. It is `None` if an operator asked for
        /// the router, which also ends a pin.
        after: Option<u32>,
        /// The router.
        router: Box<Router>,
    },
    /// Puts this version into use, and pins it.
    RollBack(u32),
    /// Goes back to the best target and discards the evidence, because quality has drifted.
    Retreat,
}

impl LearningEdit {
    /// Returns the verb for logs.
    #[must_use]
    pub const fn action(&self) -> &'static str {
        match self {
            Self::Report(_) => "sample",
            Self::Upload { .. } => "upload examples of",
            Self::Publish { .. } => "train",
            Self::RollBack(_) => "roll back",
            Self::Retreat => "retreat",
        }
    }
}

impl RouteLearning {
    /// The most examples that a route keeps.
    pub const EXAMPLES_MAX: usize = 10_000;

    /// Returns the version in use.
    #[must_use]
    pub fn active_version(&self) -> Option<&Arc<RouterVersion>> {
        self.version(self.active?)
    }

    /// Returns the number of the latest version, or 0.
    #[must_use]
    pub fn latest_number(&self) -> u32 {
        self.versions.last().map_or(0, |version| version.number)
    }

    /// Adds a file's examples, if necessary in place of the oldest samples. Later samples displace them first.
    pub fn upload(&mut self, is_first: bool, examples: Vec<Arc<Example>>) {
        let mut samples = self.examples.split_off(self.examples.partition_point(|it| it.client.is_none()));
        if is_first {
            self.examples.clear();
        }
        self.examples.extend(examples);
        keep_last(&mut self.examples, Self::EXAMPLES_MAX);
        keep_last(&mut samples, Self::EXAMPLES_MAX - self.examples.len());
        self.examples.extend(samples);
    }

    /// Applies an edit that was prepared in `epoch`. `now` is the command's time and revision.
    pub(crate) fn edit(
        &mut self,
        epoch: Revision,
        edit: LearningEdit,
        now: (LogTime, Revision),
    ) -> Result<(), String> {
        match edit {
            LearningEdit::Report(report) => self.add_report(epoch, report),
            _ if epoch != self.epoch => {
                return Err("its targets or its evidence have just changed".to_owned());
            }
            LearningEdit::Upload { is_first, examples } => self.upload(is_first, examples),
            LearningEdit::Publish { after: Some(after), .. }
                if self.is_pinned || after != self.latest_number() =>
            {
                return Err("its router has just changed".to_owned());
            }
            LearningEdit::Publish { router, .. } => {
                let (number, targets) = (self.latest_number().saturating_add(1), self.targets.clone());
                self.versions.push(Arc::new(RouterVersion { number, at: now.0, targets, router: *router }));
                keep_last(&mut self.versions, VERSIONS_MAX);
                (self.active, self.is_pinned) = (Some(number), false);
            }
            LearningEdit::RollBack(number) => {
                let version = self.version(number).ok_or_else(|| format!("it keeps no version {number}"))?;
                if version.targets != self.targets {
                    return Err(format!("version {number} was fitted for other targets"));
                }
                (self.active, self.is_pinned) = (Some(number), true);
            }
            LearningEdit::Retreat => self.start_over(RetreatCause::Drift, now),
        }
        Ok(())
    }

    /// Discards the evidence, and stops using the router.
    pub(crate) fn start_over(&mut self, cause: RetreatCause, (at, revision): (LogTime, Revision)) {
        if self.active.take().is_some() {
            self.retreat = Some(Retreat { at, cause });
        }
        (self.epoch, self.is_pinned, self.examples, self.ratings) = (revision, false, Vec::new(), Vec::new());
    }

    fn version(&self, number: u32) -> Option<&Arc<RouterVersion>> {
        self.versions.iter().rfind(|version| version.number == number)
    }

    fn add_report(&mut self, epoch: Revision, SampleReport { examples, ratings, totals }: SampleReport) {
        self.totals.add(totals);
        if epoch != self.epoch {
            return;
        }
        self.examples.extend(examples);
        keep_last(&mut self.examples, Self::EXAMPLES_MAX);
        for rating in ratings {
            let mut own =
                (0..self.ratings.len()).rev().filter(|at| self.ratings[*at].client == rating.client);
            if let Some(oldest) = own.nth(RATINGS_PER_CLIENT_MAX - 1) {
                self.ratings.remove(oldest);
            }
            self.ratings.push(rating);
        }
        keep_last(&mut self.ratings, RATINGS_MAX);
    }
}

fn keep_last<T>(items: &mut Vec<T>, count: usize) {
    items.drain(..items.len().saturating_sub(count));
}
