//! What learned routes know: scored examples, and the routers that were fitted to them.
//!
//! Replicas only store these values. The leader fits a router and proposes the result, so no replica's state
//! depends on its own floating-point arithmetic. `quorate_routing::learned` has the algorithms.

pub(crate) mod coverage;
pub(crate) mod details;
mod evidence;
pub(crate) mod observations;
mod route_state;
mod router;

pub use evidence::{Example, Fixed, LearningTotals, PromptFeatures, Rating, SampleReport};
pub use route_state::{
    LearningEdit, LearningTable, Retreat, RetreatCause, RouteLearning, RouterVersion, TargetIdentity,
};
pub use router::{FitInputs, ListPrice, OperatingPoint, Predictor, Router};
