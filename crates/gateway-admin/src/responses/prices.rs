//! The responses about the model catalogue.

use serde_json::Value;

responses!(
    pub struct PriceUpdate {
        /// The values that change for the cluster's models.
        pub differences: Vec<PriceDifference>,
        /// The number of names of wildcard models that `differences` leaves out, because it is too long.
        pub names_omitted: usize,
        /// The values that would change for the cluster's models, but wait for approval.
        pub waiting: Vec<PriceDifference>,
        pub incomplete: Vec<String>,
        /// The models in use whose entries in the file lack a price, and were ignored.
        pub unpriced: Vec<String>,
        pub models: usize,
        pub entries_added: usize,
        pub entries_changed: usize,
        /// The number of entries that begin to wait for approval.
        pub entries_waiting: usize,
        /// The catalogue's version before the change.
        pub version: u64,
        /// False below cluster level 5, where only the existing models keep the entries, and none can wait.
        pub is_stored: Option<bool>,
        pub revision: Option<u64>,
    }

    pub struct PriceDifference {
        pub model: String,
        pub upstream_model: String,
        pub field: String,
        pub old: Value,
        pub new: Value,
    }

    pub struct PriceStatus {
        pub version: u64,
        /// The date of the table in this node's binary.
        pub builtin_date: String,
        /// The last load of the price source, or of a file of genai-prices or LiteLLM, to within an hour.
        pub refreshed_at: Option<String>,
        /// The days since the later of those two.
        pub age_days: u64,
        /// The number of loaded entries that take the place of the binary's, or add to them.
        pub entries: usize,
        /// Whether any model takes a base price from the catalogue.
        pub is_in_use: bool,
        pub source_urls: Vec<String>,
        pub source_interval_ms: Option<u64>,
        /// The message of the alert `price_source_failed`, while it fires.
        pub source_failure: Option<String>,
        /// Whether the price source should have been loaded by now.
        pub is_overdue: bool,
        /// The models for which this node's binary has newer and other prices.
        pub outdated_models: Vec<String>,
        /// The loads that can be rolled back, newest first.
        pub loads: Vec<PriceLoad>,
        pub pending_count: usize,
        /// Up to 1,000 entries that wait for approval, beginning with those that the cluster's models use.
        pub pending: Vec<PendingPrice>,
    }

    pub struct PriceLoad {
        pub revision: u64,
        pub at: String,
        pub source: String,
        pub entries: usize,
    }

    pub struct PendingPrice {
        /// The entry, as `VENDOR/NAME`.
        pub entry: String,
        pub models: Vec<String>,
        pub changes: Vec<PriceChange>,
    }

    pub struct PriceChange {
        pub field: String,
        pub old: Value,
        pub new: Value,
    }
);
