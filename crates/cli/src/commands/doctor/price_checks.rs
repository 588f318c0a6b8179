//! The check of the model catalogue's age.

use super::findings::{Findings, Severity};
use crate::admin_client::{Client, decode};
use crate::commands::model_prices::age;
use crate::error::CliError;
use quorate_gateway_admin::internal::PriceStatus;

const CHECK: &str = "prices";
/// The age from which the doctor warns, if any model follows the catalogue.
const AGE_WARN_DAYS: u64 = 60;

pub(super) async fn examine(client: &Client, findings: &mut Findings) {
    let status: PriceStatus = match client.get("/prices?consistency=local").await.and_then(|it| decode(&it)) {
        Ok(status) => status,
        Err(CliError::Refused { status: 404, .. }) => {
            return findings.ok(CHECK, "skipped: the node's release does not report the catalogue's age");
        }
        Err(error) => {
            return findings.add(
                CHECK,
                (Severity::Warn, format!("not checked: {error}")),
                "run the command again",
            );
        }
    };
    let message = format!("the model catalogue {}", age(&status));
    if status.is_overdue || status.source_failure.is_some() {
        let problem = status.source_failure.as_deref().unwrap_or("the price source is overdue");
        let next = "see why with `quorate prices update --from-source --dry-run`";
        findings.add(CHECK, (Severity::Warn, format!("{message}; {problem}")), next);
    } else if status.is_in_use && status.age_days >= AGE_WARN_DAYS {
        findings.add(
            CHECK,
            (Severity::Warn, message),
            "load newer prices, or turn on `quorate prices schedule`",
        );
    } else {
        findings.ok(CHECK, message);
    }
    if !status.outdated_models.is_empty() {
        let message = format!("the binary has newer prices of {}", status.outdated_models.join(", "));
        findings.add(CHECK, (Severity::Warn, message), "see them with `quorate prices update --dry-run`");
    }
    let used = status.pending.iter().filter(|entry| !entry.models.is_empty()).count();
    if used > 0 {
        findings.ok(
            CHECK,
            format!(
                "new prices wait for approval, for {used} of the entries in use: see `quorate prices show`"
            ),
        );
    }
}
