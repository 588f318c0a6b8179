//! The settings with which a route learns.

use crate::Fraction;
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The settings with which a route learns which requests a cheaper target can take.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LearningPolicy {
    /// The route that scores the targets' responses to a sampled request. Without one, nothing is sampled.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    #[schemars(with = "Option<quorate_domain::RouteName>")]
    pub judge_route: Option<Name>,
    /// The share of requests that is also sent to the other targets. The budget `learning:ROUTE` pays for it.
    pub sample_rate: Fraction,
    /// The share of the judge's scores that may be wrong, at most 0.25. A higher rate routes more cautiously.
    pub judge_error_rate: Fraction,
    /// Turns on pacing: the quality floor falls as far as this while a budget runs ahead of its calendar.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pacing_quality_min: Option<Fraction>,
    /// Whether the route only reports what it would have saved. This works with every strategy.
    pub shadow: bool,
}

impl LearningPolicy {
    /// The policy of a route that states none.
    pub const DEFAULT: Self = Self {
        judge_route: None,
        sample_rate: Fraction::percent(2),
        judge_error_rate: Fraction::percent(10),
        pacing_quality_min: None,
        shadow: false,
    };

    pub(crate) fn check(&self, quality_min: Fraction) -> Result<(), String> {
        if self.judge_error_rate > Fraction::percent(25) {
            return Err("learning.judge_error_rate must be at most 0.25".to_owned());
        }
        if self.pacing_quality_min >= Some(quality_min) {
            return Err(format!(
                "learning.pacing_quality_min must be below quality_min ({})",
                quality_min.get()
            ));
        }
        Ok(())
    }
}

impl Default for LearningPolicy {
    fn default() -> Self {
        Self::DEFAULT
    }
}
