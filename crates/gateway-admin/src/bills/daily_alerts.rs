//! The daily check of a bill, and the alerts that it fires.

use super::compare_with_spend::fetch_and_compare;
use crate::error::AdminError;
use crate::node_traits::bill_source::BillSource;
use crate::state::Admin;
use quorate_alerts::{Finding, dollars};
use quorate_bills::{Bill, BillCause, BillReport, BillRow, BillStatus, Day, Days, Decimal};
use std::collections::BTreeMap;

/// Each check covers this many days, so that a late correction or a few failed checks leave no gap.
const DAYS_CHECKED: u64 = 7;

impl Admin {
    /// Checks the week that ends with `last`, and fires the alerts that are new. Returns whether all of its
    /// days were compared.
    ///
    /// # Errors
    /// The cluster is below level 3, or has no quorum.
    pub async fn check_bill_alerts(
        &self,
        (bill, source): (&Bill, &dyn BillSource),
        last: Day,
    ) -> Result<bool, AdminError> {
        let days = Days { first: last.minus(DAYS_CHECKED - 1), last };
        let report = fetch_and_compare(self, (bill.clone(), source), days).await;
        let report = report.unwrap_or_else(|error| BillReport::failed(bill, days, error.to_string()));
        let now = self.replica()?.ledger().read().time();
        let failed = report.why_unchecked().map(|error| failure(bill, error, Day::containing(now)));
        self.fire(failed.into_iter().chain(differences(bill, &report)).collect::<Vec<_>>().into_iter(), now)
            .await?;
        let is_complete = matches!(report.status, BillStatus::Agrees | BillStatus::Differs)
            && report.pending_from.is_none();
        let (status, pending_from) = (report.status, report.pending_from.map(String::from));
        if is_complete {
            tracing::info!(bill = bill.name, ?status, %last, "checked a bill");
        } else {
            tracing::warn!(
                bill = bill.name,
                ?status,
                pending_from,
                "cannot compare all days of a bill: retrying"
            );
        }
        Ok(is_complete)
    }
}

fn failure(bill: &Bill, error: &str, today: Day) -> Finding {
    Finding {
        key: format!("bill_check_failed/{}/{today}", bill.name),
        quiet_until: today.end(),
        kind: "bill_check_failed".to_owned(),
        subject: format!("bill:{}", bill.name),
        message: format!("the bill {} cannot be checked: {error}", bill.name),
        details: BTreeMap::new(),
    }
}

/// Returns one finding for each day and cause.
fn differences(bill: &Bill, report: &BillReport) -> Vec<Finding> {
    let mut groups: BTreeMap<(Day, BillCause), Vec<&BillRow>> = BTreeMap::new();
    for row in report.rows_to_alert() {
        let cause = row.causes.first().copied().unwrap_or(BillCause::Unknown);
        groups.entry((row.day, cause)).or_default().push(row);
    }
    groups.into_iter().map(|((day, cause), rows)| difference(bill, day, cause, rows)).collect()
}

fn difference(bill: &Bill, day: Day, cause: BillCause, mut rows: Vec<&BillRow>) -> Finding {
    rows.sort_by_key(|row| std::cmp::Reverse(row.difference_usd.abs()));
    let billed: Decimal = rows.iter().map(|row| row.billed.usd).sum();
    let charged: Decimal = rows.iter().map(|row| row.charged.usd).sum();
    let (name, model, (cause, sentence)) = (&bill.name, &rows[0].model, cause.words());
    let others = if rows.len() > 1 { format!(" and {} more", rows.len() - 1) } else { String::new() };
    let details = [
        ("day", day.to_string()),
        ("model", model.clone()),
        ("cause", cause.to_owned()),
        ("billed", billed.to_string()),
        ("charged", charged.to_string()),
    ];
    // A credit is negative, and stays exact.
    let [billed, charged] =
        [billed, charged].map(|it| it.to_string().parse().map_or_else(|_| format!("${it}"), dollars));
    Finding {
        key: format!("bill_difference/{name}/{day}/{cause}"),
        // By then no check covers the day.
        quiet_until: day.plus(DAYS_CHECKED + 1).end().plus(bill.delay),
        kind: "bill_difference".to_owned(),
        subject: format!("bill:{name}"),
        message: format!(
            "the bill {name} has {billed} for {model}{others} on {day}, but the gateway charged {charged}: \
             {sentence}"
        ),
        details: details.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
    }
}
