//! The flags of a learned route.

use crate::support::crud_subcommands::FieldMap;
use clap::Args;

#[derive(Args)]
#[command(next_help_heading = "Learned routing")]
pub(super) struct LearningFlags {
    /// The share of its best target's quality that the route keeps, such as 95% (the default).
    ///
    /// See `docs/learned-routing.md`.
    #[arg(long, value_name = "SHARE")]
    quality_min: Option<String>,
    /// The route that scores the targets' responses to sampled requests.
    #[arg(long, value_name = "ROUTE")]
    judge_route: Option<String>,
    /// The share of requests that is sampled, such as 2% (the default).
    #[arg(long, value_name = "RATE")]
    sample_rate: Option<String>,
    /// The share of the judge's scores that may be wrong, such as 10% (the default).
    #[arg(long, value_name = "RATE")]
    judge_error_rate: Option<String>,
    /// Lower the quality floor as far as this while a budget runs ahead of its calendar.
    #[arg(long, value_name = "SHARE")]
    pacing_quality_min: Option<String>,
    /// Only report what learned routing would have saved.
    #[arg(long)]
    learning_shadow: Option<bool>,
}

impl LearningFlags {
    /// Returns the fields of a route that were given.
    pub(super) fn given(&self) -> FieldMap {
        let learning = FieldMap::default()
            .with("judge_route", self.judge_route.clone())
            .with("sample_rate", self.sample_rate.clone())
            .with("judge_error_rate", self.judge_error_rate.clone())
            .with("pacing_quality_min", self.pacing_quality_min.clone())
            .with("shadow", self.learning_shadow);
        FieldMap::default().with("quality_min", self.quality_min.clone()).nested("learning", learning)
    }
}
