//! The names of the kinds of alerts, which rules fire and receivers select.

/// Every kind of alert.
pub const ALERT_KINDS: [&str; 16] = [
    "budget_threshold",
    "budget_forecast",
    "spend_anomaly",
    "bill_difference",
    "bill_check_failed",
    "provider_outage",
    "credentials_rejected",
    "mcp_tool_changed",
    "route_retreated",
    "samples_failing",
    "node_unreachable",
    "disk_filling",
    "replicas_differ",
    "invariant_broken",
    "no_quorum",
    "test",
];
