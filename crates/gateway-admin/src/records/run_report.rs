//! Runs a spend query on the nearest range that its source can count, and says where the result is not exact.

use super::local_calendar::LocalCalendar;
use super::parameters::{Parameters, invalid};
use crate::error::AdminError;
use quorate_domain::{LogTime, Period};
use quorate_records::{
    Amounts, ClusterResult, Interval, MissingNode, ReportRow, SpendQuery, SpendReport, TimeRange,
};

/// The rows that a report must have at least.
#[derive(Clone, Copy)]
pub(super) enum Rows<'a> {
    All,
    First(usize),
    /// Those with the groups of these rows.
    SameAs(&'a [ReportRow]),
}

/// The spend of one range.
pub(super) struct Report {
    /// The range that was counted.
    pub(super) range: TimeRange,
    pub(super) total: Amounts,
    pub(super) rows: Vec<ReportRow>,
    pub(super) missing: Vec<MissingNode>,
    /// The number of requests that it lacks for want of a record, if that is known.
    pub(super) missing_records: Option<u64>,
    /// A sentence for each way in which it differs from the query.
    pub(super) notices: Vec<String>,
}

pub(super) fn reads_totals(parameters: &Parameters, query: &SpendQuery) -> bool {
    query.uses_totals() && parameters.external().is_none()
}

pub(super) async fn run(
    parameters: &Parameters,
    calendar: &LocalCalendar,
    mut query: SpendQuery,
    rows: Rows<'_>,
) -> Result<Report, AdminError> {
    let (asked, now, mut notices) = (query.range, parameters.admin.clock.wall(), Vec::new());
    if reads_totals(parameters, &query) {
        query.range = round_to_steps(&query, calendar, now);
        let kept = parameters.records.store().spend_retention();
        if now.since(Interval::Day.start(query.range.from)) > kept {
            notices.push(format!(
                "Spend that is over {} days old is no longer kept.",
                kept.millis() / 86_400_000
            ));
        }
        if !query.starts.iter().all(|start| is_step(*start)) {
            notices.push(
                "Totals are kept by the half hour of UTC, so each interval begins at the next one."
                    .to_owned(),
            );
        }
    }
    let (mut result, mut missing_records) = fetch(parameters, &query, rows).await?;
    // Only the nodes know which hours they have. A second round makes all of them count the same range.
    let countable =
        result.value.undivided().fold(query.range, |range, whole| move_out_of(whole, range, calendar));
    if countable != query.range {
        query.range = countable;
        (result, missing_records) = fetch(parameters, &query, rows).await?;
    }
    let (ClusterResult { value: report, missing }, range) = (result, query.range);
    if report.is_too_large {
        let reason = format!(
            "the report has over {} rows: group by less, or shorten the range",
            SpendReport::ROWS_MAX
        );
        return Err(invalid("group_by", reason));
    }
    if range.from != asked.from || range.to.min(now) != asked.to.min(now) {
        let [from, to] = [range.from, range.to].map(|at| calendar.format(at));
        notices.push(format!(
            "The range was rounded to the totals that are kept, and runs from {from} to {to}."
        ));
    }
    if let Some(end) = report.undivided().map(|whole| whole.to).max() {
        notices.push(format!(
            "Some totals before {} are kept only by UTC day or hour, and each counts in the interval of its middle.",
            calendar.format(end)
        ));
    }
    // A large report takes too long to sort for a thread that also serves requests.
    let (total, rows) =
        parameters.records.store().blocking(move |_| (report.total, report.into_rows())).await;
    Ok(Report { range, total, rows, missing, missing_records, notices })
}

async fn fetch(
    parameters: &Parameters,
    query: &SpendQuery,
    rows: Rows<'_>,
) -> Result<(ClusterResult<SpendReport>, Option<u64>), AdminError> {
    let (records, timeout) = (&parameters.records, parameters.timeout);
    Ok(match (parameters.external(), rows) {
        (Some(store), _) => {
            let value = parameters.within_timeout(store.report(query)).await?;
            (ClusterResult { value, missing: Vec::new() }, None)
        }
        (None, _) if !query.uses_totals() => records.report_and_missing_records(query, timeout).await,
        (None, Rows::First(count)) => (records.first_rows(query, count, timeout).await, Some(0)),
        (None, Rows::SameAs(rows)) => (records.same_groups(query, rows, timeout).await, Some(0)),
        (None, Rows::All) => (records.report(query, timeout).await, Some(0)),
    })
}

const fn is_step(at: LogTime) -> bool {
    at.millis().is_multiple_of(SpendQuery::STEP_MS)
}

/// Widens each end that no totals can have to the local hour. In UTC it is widened as nodes of all releases need.
fn round_to_steps(query: &SpendQuery, calendar: &LocalCalendar, now: LogTime) -> TimeRange {
    let (TimeRange { from, to }, mut wider) = (query.range, query.clone());
    if !calendar.is_default() || wider.round_range(now).is_err() {
        let [first, last] = [from, to].map(|at| calendar.window(Period::Hour, at));
        wider.range = TimeRange { from: first.from, to: if last.from == to { to } else { last.to } };
    }
    let round = |at, wider: LogTime| {
        if is_step(at) {
            at
        } else {
            LogTime::from_millis(wider.millis().next_multiple_of(SpendQuery::STEP_MS))
        }
    };
    TimeRange { from: round(from, wider.range.from), to: round(to, wider.range.to) }
}

/// Moves the ends of a range out of a stretch that counts only as a whole. The start of a local day moves to the
/// nearer side, so that reports on consecutive days count nothing twice. Any other end widens the range.
fn move_out_of(whole: TimeRange, range: TimeRange, calendar: &LocalCalendar) -> TimeRange {
    let moved = |at: LogTime, outwards| {
        if at <= whole.from || whole.to <= at {
            at
        } else if at.since(calendar.window(Period::Day, at).from).millis() >= SpendQuery::STEP_MS {
            outwards
        } else if at.since(whole.from) < whole.to.since(at) {
            whole.from
        } else {
            whole.to
        }
    };
    TimeRange { from: moved(range.from, whole.from), to: moved(range.to, whole.to) }
}
