//! The responses about alerts and vendors' bills.

use crate::node_traits::alert_sender::TestDelivery;
use std::collections::BTreeMap;

responses!(
    pub struct Alert {
        pub id: String,
        pub number: u64,
        pub at: String,
        pub kind: String,
        pub subject: String,
        pub subject_label: String,
        pub message: String,
        #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
        pub details: BTreeMap<String, String>,
        pub state: String,
        pub resolved_at: Option<String>,
    }

    pub struct Deliveries {
        pub deliveries: Vec<TestDelivery>,
    }

    pub struct TestAlert {
        #[serde(flatten)]
        pub alert: Alert,
        pub deliveries: Vec<TestDelivery>,
    }

    pub struct Bill {
        pub name: String,
        /// The vendor's cost API, or `file`.
        pub source: String,
        pub providers: Vec<String>,
        pub projects: Vec<String>,
        pub models: BTreeMap<String, String>,
        pub ignore: Vec<String>,
        pub tolerance_percent: String,
        pub tolerance_usd: String,
        pub delay_ms: u64,
        pub daily: bool,
    }
);
