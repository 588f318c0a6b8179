//! Finds the usage counters that providers report to this node and this release does not know.

use crate::state::Admin;
use quorate_alerts::Finding;
use quorate_domain::{LogTime, Name, Span};

/// An operator can only adjust a price or upgrade, so an hourly reminder would not help.
const REPEAT: Span = Span::from_millis(7 * 24 * 3_600_000);

/// Returns one finding for each provider and counter.
pub(super) fn findings(admin: &Admin, now: LogTime) -> impl Iterator<Item = Finding> + use<> {
    let finding = move |(provider, counter): (Name, String)| Finding {
        key: format!("unknown_usage/provider:{provider}/{counter}"),
        quiet_until: now.plus(REPEAT),
        kind: "unknown_usage".to_owned(),
        subject: format!("provider:{provider}"),
        message: format!(
            "provider {provider} reports the usage counter {counter}, which this release does not know and does \
             not charge: check whether the vendor bills it"
        ),
        details: [("counter".to_owned(), counter)].into(),
    };
    admin.request_path.get().map(|path| path.unknown_usage()).unwrap_or_default().into_iter().map(finding)
}
