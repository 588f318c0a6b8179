//! The responses about models that retire, and about their replacement.

use super::common::AppliedChange;

/// The code of a call whose provider does not know the model, and the kind of its alert.
pub const MODEL_UNKNOWN: &str = "model_unknown";

responses!(
    /// A model in a route that needs a replacement.
    pub struct Retirement {
        pub model: String,
        pub routes: Vec<String>,
        /// Whether its provider does not know it.
        pub is_unknown: bool,
        /// The day on which its vendor retires it, if that is near or past.
        pub retires: Option<String>,
        /// The model that its vendor recommends instead, as a target names it.
        pub successor: Option<String>,
        /// These facts in one sentence.
        pub message: String,
        /// The command that replaces it.
        pub command: String,
    }

    /// What a model's calls have cost, and what they would have cost at another model's prices.
    pub struct CostComparison {
        pub days: u64,
        pub requests: u64,
        pub input_tokens: u64,
        pub output_tokens: u64,
        pub cost_usd: String,
        /// The same tokens at the new model's standard prices. It is null if tokens do not decide the cost.
        pub new_cost_usd: Option<String>,
    }
);

/// The replacement of a model in all routes.
#[derive(Debug, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
pub struct Replacement {
    /// The model that is replaced.
    pub old: String,
    /// The model that takes its place.
    pub new: String,
    /// The routes that change.
    pub routes: Vec<String>,
    /// The changes that were made, or that a dry run would make.
    pub changes: Vec<AppliedChange>,
    /// It is null if records are off.
    pub traffic: Option<CostComparison>,
    /// What the new model lacks, and what else to know.
    pub warnings: Vec<String>,
    /// The audit entry whose undo restores all routes.
    pub audit_entry: Option<u64>,
}
