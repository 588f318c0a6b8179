//! `GET /spend`: what was spent, by time and by any fields, as JSON, CSV or FOCUS.

use super::local_calendar::{INTERVALS_MAX, period_of};
use super::parameters::{Parameters, Times, field_names, incomplete, invalid};
use super::run_report::{Report, Rows, reads_totals, run};
use super::spend_table::{Table, spend_of};
use super::{finops_focus_export, key_labels};
use crate::error::AdminError;
use crate::request::page::Search;
use crate::responses::{self, Completeness, PreviousPeriod};
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;
use quorate_domain::{LogTime, Period, Span};
use quorate_records::{Amounts, Field, Interval, SpendQuery, SpendReport, TimeRange};
use std::ops::Range;
use std::sync::Arc;

const RANGE_DEFAULT: Span = Span::from_millis(30 * 86_400_000);
const GROUP_BY_MAX: usize = 8;
const JSON_ROWS_DEFAULT: u64 = 1_000;
const JSON_ROWS_MAX: u64 = 10_000;
const INTERVALS: [(&str, Interval); 4] =
    [("hour", Interval::Hour), ("day", Interval::Day), ("week", Interval::Week), ("month", Interval::Month)];

#[derive(Clone, Copy, PartialEq)]
enum Format {
    Json,
    Csv,
    Focus,
}

/// The parameters of a report.
struct Request {
    query: SpendQuery,
    times: Times,
    /// The start of each interval, unless there are too many.
    starts: Option<Vec<LogTime>>,
    format: Format,
    accepts_partial: bool,
    compares: bool,
    /// The positions of the rows of a JSON response.
    page: Range<usize>,
    search: Option<Search>,
}

pub(crate) async fn report(mut parameters: Parameters) -> Result<Response, AdminError> {
    let request = read_request(&mut parameters)?;
    // One more row shows whether there is a next page.
    let is_paged = request.format == Format::Json && request.search.is_none();
    let rows = if is_paged { Rows::First(request.page.end + 1) } else { Rows::All };
    let mut report = run(&parameters, &request.times.calendar, request.query.clone(), rows).await?;
    let previous =
        if request.compares { run_previous(&parameters, &request, &mut report, rows).await? } else { None };
    if !report.missing.is_empty() && !request.accepts_partial {
        return Err(incomplete(&report.missing));
    }
    if report.missing.is_empty() && previous.iter().chain([&report]).all(|it| it.total == Amounts::default())
    {
        parameters.check_owners_exist(&request.query.filter)?;
    }
    // A large report takes too long to render for a thread that also serves requests.
    let store = Arc::clone(parameters.records.store());
    store.blocking(move |_| render(&parameters, request, report, previous)).await
}

/// Reports on the period before, and adds what that lacks to the notices and missing nodes of `report`.
async fn run_previous(
    parameters: &Parameters,
    request: &Request,
    report: &mut Report,
    rows: Rows<'_>,
) -> Result<Option<Report>, AdminError> {
    let Request { query, times: Times { calendar, range, period }, .. } = request;
    if query.interval.is_some() && request.format != Format::Json {
        report.notices.push("A file by interval has no columns for the period before.".to_owned());
        return Ok(None);
    }
    let range = match period {
        Some(period) => calendar.period_before(*period, *range, parameters.admin.clock.wall()),
        None => ending_at(report.range.from, report.range.to.since(report.range.from)),
    };
    let query =
        SpendQuery { range, ..if query.interval.is_some() { query.only_total() } else { query.clone() } };
    // Groups that spent only before come last, so a full page has none of them.
    let is_full = matches!(rows, Rows::First(count) if report.rows.len() >= count);
    let rows = if is_full { Rows::SameAs(&report.rows) } else { Rows::All };
    let mut previous = run(parameters, calendar, query, rows).await?;
    if let Some(count @ 1..) = previous.missing_records {
        previous.notices.push(format!("The records of up to {count} requests have expired or are lost."));
    }
    report.notices.extend(previous.notices.iter().map(|notice| format!("The period before: {notice}")));
    previous.missing.retain(|it| report.missing.iter().all(|known| known.node != it.node));
    report.missing.append(&mut previous.missing);
    Ok(Some(previous))
}

fn render(
    parameters: &Parameters,
    Request { query, times, starts, format, page, search, .. }: Request,
    mut report: Report,
    mut previous: Option<Report>,
) -> Result<Response, AdminError> {
    let (replica, scope) = (parameters.admin.replica()?, &parameters.caller.rights.scope);
    let query = SpendQuery { range: report.range, ..query };
    let mut table = Table::new(query, times.calendar, std::mem::take(&mut report.rows));
    if let (Some(previous), None) = (&mut previous, table.query.interval) {
        table.compare_with(std::mem::take(&mut previous.rows));
    }
    table.label_keys(|id| key_labels::label_of(&replica.catalog().read(), scope, id));
    if let Some(search) = &search {
        table.keep_matching(search);
    }
    let notice = (!report.notices.is_empty()).then(|| report.notices.join(" "));
    if format != Format::Json {
        let account = replica.membership().read().cluster().map(|id| id.to_string()).unwrap_or_default();
        let bytes =
            if format == Format::Csv { table.to_csv() } else { finops_focus_export::write(&table, &account) };
        let gap = report.missing_records.map(|count| [("x-quorate-missing-records", count)]);
        let notice = notice.map(|notice| [("x-quorate-notice", notice.into_bytes())]);
        return Ok(([(CONTENT_TYPE, "text/csv; charset=utf-8")], gap, notice, bytes).into_response());
    }
    let Table { query, calendar, rows, .. } = &table;
    let source = match (parameters.external(), query.uses_totals()) {
        (Some(_), _) => "clickhouse",
        (None, true) => "totals",
        (None, false) => "records",
    };
    let starts: Option<Vec<_>> = starts.map(|all| all.iter().map(|at| calendar.format(*at)).collect());
    let response = responses::SpendReport {
        from: calendar.format(report.range.from),
        to: calendar.format(report.range.to),
        time_zone: calendar.zone_name().to_owned(),
        source: source.to_owned(),
        group_by: query.group_by.iter().map(Field::to_string).collect(),
        total: spend_of(&report.total),
        items: rows.iter().take(page.end).skip(page.start).map(|row| table.render(row)).collect(),
        next_cursor: (page.end < rows.len()).then(|| page.end.to_string()),
        missing_records: report.missing_records,
        notice,
        starts: query.interval.is_some().then_some(starts),
        previous: previous.map(|it| PreviousPeriod {
            from: calendar.format(it.range.from),
            to: calendar.format(it.range.to),
            total: spend_of(&it.total),
            missing_records: it.missing_records,
        }),
        completeness: Completeness::without(report.missing),
    };
    Ok(Json(response).into_response())
}

fn read_request(parameters: &mut Parameters) -> Result<Request, AdminError> {
    let formats = [("json", Format::Json), ("csv", Format::Csv), ("focus", Format::Focus)];
    let format = parameters.choice("format", &formats)?.unwrap_or(Format::Json);
    let accepts_partial = parameters.flag("partial")? || format == Format::Json;
    let limit = parameters.number("limit", 1..=JSON_ROWS_MAX)?;
    let offset = parameters.number("cursor", 0..=SpendReport::ROWS_MAX as u64)?;
    if format != Format::Json && limit.or(offset).is_some() {
        return Err(invalid("format", "a file has all rows, and takes neither limit nor cursor"));
    }
    let (offset, limit) = (offset.unwrap_or(0) as usize, limit.unwrap_or(JSON_ROWS_DEFAULT) as usize);

    let search = parameters.one("search")?.map(|text| Search::parse(Some(&text))).transpose()?;
    let (compares, now) = (parameters.flag("compare")?, parameters.admin.clock.wall());
    let (group_by, interval) = read_groups(parameters, format)?;
    let times = parameters.times(|calendar, to| {
        ending_at(to.unwrap_or(calendar.window(Period::Hour, now).to), RANGE_DEFAULT)
    })?;
    let filter = parameters.filter(
        "from, to, group_by, interval, compare, format, partial, limit, cursor, search, source or timeout_ms",
    )?;
    let mut query = SpendQuery { filter, range: times.range, group_by, interval, starts: Vec::new() };
    let oldest = SpendQuery::hours_begin(now);
    if interval == Some(Interval::Hour) && query.range.from < oldest && reads_totals(parameters, &query) {
        let oldest = times.calendar.format(oldest);
        return Err(invalid("interval", format!("hourly totals begin at {oldest}: use day")));
    }
    let starts = interval.and_then(|interval| times.calendar.starts(period_of(interval), times.range));
    if interval.is_some() && !times.calendar.is_default() {
        let reason = format!("the range has over {INTERVALS_MAX} intervals: shorten it, or use longer ones");
        query.starts = starts.clone().ok_or_else(|| invalid("interval", reason))?;
    }
    Ok(Request {
        query,
        times,
        starts,
        format,
        accepts_partial,
        compares,
        page: offset..offset + limit,
        search,
    })
}

fn read_groups(
    parameters: &mut Parameters,
    format: Format,
) -> Result<(Vec<Field>, Option<Interval>), AdminError> {
    let mut group_by = Vec::new();
    for name in parameters.all("group_by").join(",").split(',').map(str::trim).filter(|name| !name.is_empty())
    {
        let unknown = || invalid("group_by", format!("{name:?} is not one of {}", field_names()));
        let field = Field::named(name).ok_or_else(unknown)?;
        if field == Field::Budget {
            return Err(invalid("group_by", "a request has several budgets: use /budgets/ID/reconcile"));
        }
        if field == Field::Guardrail {
            return Err(invalid("group_by", "a request can have several guardrails: filter by one instead"));
        }
        if !group_by.contains(&field) {
            group_by.push(field);
        }
        if group_by.len() > GROUP_BY_MAX {
            return Err(invalid("group_by", format!("takes at most {GROUP_BY_MAX} fields")));
        }
    }
    let mut interval = parameters.choice("interval", &INTERVALS)?;
    if format == Format::Focus {
        if !group_by.is_empty() || interval == Some(Interval::Week) {
            return Err(invalid("format", "focus has fixed groups, and intervals within one month"));
        }
        (group_by, interval) = (finops_focus_export::GROUP_BY.into(), interval.or(Some(Interval::Day)));
    }
    Ok((group_by, interval))
}

fn ending_at(to: LogTime, length: Span) -> TimeRange {
    TimeRange { from: LogTime::from_millis(to.millis().saturating_sub(length.millis())), to }
}
