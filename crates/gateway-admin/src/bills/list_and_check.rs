//! `GET /bills` and `POST /bills/check`.

use super::compare_with_spend::{compare, fetch_and_compare};
use super::uploaded_files::{self, BillFile};
use crate::auth::caller::Administrator;
use crate::auth::extractors::Listing;
use crate::error::AdminError;
use crate::node_traits::bill_source::ConfiguredBill;
use crate::request::body::JsonBody;
use crate::request::page::Order;
use crate::responses::{self, List};
use crate::state::Admin;
use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{DefaultBodyLimit, State};
use futures_util::future::try_join_all;
use quorate_bills::internal::export_time;
use quorate_bills::{
    AmountUnit, Bill, BillLine, BillReport, DateOrder, Day, Days, DecimalMark, FileOptions, LINES_MAX,
    Statement,
};
use quorate_domain::{LogTime, Name};
use quorate_input::time::{self, End};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The largest body of a check. It has room for [`LINES_MAX`] lines of a cloud's export.
pub(crate) const BODY_LIMIT: DefaultBodyLimit = DefaultBodyLimit::max(32 << 20);
const DAYS_DEFAULT: u64 = 7;
const DAYS_MAX: u64 = 366;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct BillCheckRequest {
    /// A bill of the node's configuration file.
    bill: Option<String>,
    providers: Vec<Name>,
    projects: Vec<String>,
    from: Option<String>,
    to: Option<String>,
    tolerance_percent: Option<String>,
    tolerance_usd: Option<String>,
    /// The bill itself, in place of the vendor's cost API.
    lines: Option<Vec<BillLine>>,
    /// The bill's CSV files, in place of `lines`. Together they may have 64 MiB of text.
    files: Vec<BillFile>,
    /// The time at which the vendor exported the lines, or at which the files were last modified.
    exported_at: Option<String>,
    /// The unit of the files' amounts, if their column names none.
    amounts_in: Option<AmountUnit>,
    /// The files' decimal mark, if a number such as 1,234 is ambiguous.
    decimal_mark: Option<DecimalMark>,
    /// The order of the files' dates, if one such as 01/02/2026 is ambiguous.
    date_order: Option<DateOrder>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct BillCheck {
    items: Vec<BillReport>,
}

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { page, .. }: Listing,
) -> Result<Json<List<responses::Bill>>, AdminError> {
    let mut bills: Vec<_> = admin.bills().iter().map(|it| (it.bill.name.clone(), it)).collect();
    bills.sort_by(|(one, _), (other, _)| one.cmp(other));
    let selected = page.select(Order::Ascending, bills, |it| it.bill.name.clone())?;
    Ok(Json(selected.map(|ConfiguredBill { bill, source, is_daily }| responses::Bill {
        name: bill.name.clone(),
        source: source.as_ref().map_or("file", |source| source.api().name()).to_owned(),
        providers: bill.providers.iter().map(Name::to_string).collect(),
        projects: bill.projects.clone(),
        models: bill.models.clone(),
        ignore: bill.ignore.clone(),
        tolerance_percent: bill.tolerance.percent.to_string(),
        tolerance_usd: bill.tolerance.usd.to_string(),
        delay_ms: bill.delay.millis(),
        daily: *is_daily,
    })))
}

pub(crate) async fn check(
    State(admin): State<Arc<Admin>>,
    _caller: Administrator,
    body: Result<Bytes, BytesRejection>,
) -> Result<Json<BillCheck>, AdminError> {
    // Parsing many lines takes too long for a thread that also serves requests.
    let parsed = tokio::task::spawn_blocking(|| JsonBody::parse(body)?.read::<BillCheckRequest>()).await;
    let mut request = parsed.map_err(|error| AdminError::Failed(error.to_string()))??;
    let exported_at = request.exported_at.as_deref().map(|text| time::absolute(text, End::To)).transpose();
    let exported_at = exported_at.map_err(|reason| invalid("exported_at", reason))?;
    let items = match (request.lines.take(), std::mem::take(&mut request.files)) {
        (None, files) if files.is_empty() => check_apis(&admin, &request).await?,
        (Some(lines), files) if files.is_empty() => {
            vec![check_lines(&admin, &request, lines, exported_at).await?]
        }
        (Some(_), _) => return Err(invalid("files", "cannot be given together with lines")),
        (None, files) => {
            let BillCheckRequest { amounts_in, decimal_mark, date_order, .. } = request;
            let lines =
                uploaded_files::read(files, FileOptions { amounts_in, decimal_mark, date_order }).await?;
            let exported_at = exported_at.and_then(|modified| export_time(modified, &lines));
            vec![check_lines(&admin, &request, lines, exported_at).await?]
        }
    };
    Ok(Json(BillCheck { items }))
}

async fn check_apis(admin: &Admin, request: &BillCheckRequest) -> Result<Vec<BillReport>, AdminError> {
    let named = request.named(admin)?;
    if named.is_none() && !(request.providers.is_empty() && request.projects.is_empty()) {
        return Err(invalid("bill", "is missing: providers and projects need a named bill or a file"));
    }
    let (now, mut checks) = (admin.clock.wall(), Vec::new());
    let days = request.days(None, now)?;
    for ConfiguredBill { bill, source, .. } in named.map_or(admin.bills(), std::slice::from_ref) {
        if let Some(source) = source {
            checks.push(fetch_and_compare(admin, (request.adjust(bill.clone())?, &**source), days));
        }
    }
    match named {
        _ if !checks.is_empty() => try_join_all(checks).await,
        Some(named) => Err(invalid("bill", format!("{} has no cost API: give its file", named.bill.name))),
        None => {
            Err(invalid("bill", "this node's configuration has no [[bills]] with a cost API: give a file"))
        }
    }
}

async fn check_lines(
    admin: &Admin,
    request: &BillCheckRequest,
    lines: Vec<BillLine>,
    exported_at: Option<LogTime>,
) -> Result<BillReport, AdminError> {
    let bill = match request.named(admin)? {
        Some(named) => named.bill.clone(),
        None if request.providers.is_empty() => {
            return Err(invalid(
                "providers",
                "is missing: name the providers that the file is for, or a bill",
            ));
        }
        None => Bill::of_file(request.providers.clone()),
    };
    let covers = lines.iter().fold(None, |days, line| Some(Days::including(days, line.day)));
    let Some(covers) = covers.filter(|_| lines.len() <= LINES_MAX) else {
        return Err(invalid("lines", format!("must have from 1 to {LINES_MAX} entries")));
    };
    let now = admin.clock.wall();
    let read_at = exported_at.map_or(now, |at| at.min(now));
    let statement = Statement { lines, covers, complete_until: None, read_at };
    compare(admin, request.adjust(bill)?, request.days(Some(covers), now)?, statement).await
}

impl BillCheckRequest {
    fn named<'a>(&self, admin: &'a Admin) -> Result<Option<&'a ConfiguredBill>, AdminError> {
        let Some(name) = &self.bill else { return Ok(None) };
        let found = admin.bills().iter().find(|it| it.bill.name == *name);
        found.map(Some).ok_or_else(|| AdminError::Missing(format!("bill {name}")))
    }

    /// Replaces the settings that the request gives.
    fn adjust(&self, mut bill: Bill) -> Result<Bill, AdminError> {
        let tolerance = bill.tolerance.with(self.tolerance_percent.as_deref(), self.tolerance_usd.as_deref());
        bill.tolerance = tolerance.map_err(|(field, reason)| invalid(field, reason))?;
        if !self.providers.is_empty() {
            bill.providers.clone_from(&self.providers);
        }
        if !self.projects.is_empty() {
            bill.projects.clone_from(&self.projects);
        }
        Ok(bill)
    }

    /// Returns the days to compare. By default they are those of the file, or else the week up to yesterday.
    fn days(&self, of_file: Option<Days>, now: LogTime) -> Result<Days, AdminError> {
        let day = |field, text: &Option<String>, end| {
            let at = text.as_deref().map(|text| time::parse(text, end, now)).transpose();
            let inside =
                |at: LogTime| LogTime::from_millis(at.millis().saturating_sub((end == End::To).into()));
            at.map(|at| at.map(inside).map(Day::containing)).map_err(|reason| invalid(field, reason))
        };
        let (from, to) = (day("from", &self.from, End::From)?, day("to", &self.to, End::To)?);
        let today = Day::containing(now);
        let default_last = of_file.map_or(today.minus(1), |days| days.last).max(from.unwrap_or_default());
        let last = to.unwrap_or(default_last).min(today);
        let first = from.unwrap_or(of_file.map_or(last.minus(DAYS_DEFAULT - 1), |days| days.first));
        match (Days { first, last }) {
            days if (1..=DAYS_MAX).contains(&days.count()) => Ok(days),
            _ => Err(invalid(
                "from",
                format!("{first} to {last} is not a range of 1 to {DAYS_MAX} days up to today"),
            )),
        }
    }
}

fn invalid(field: &str, reason: impl std::fmt::Display) -> AdminError {
    AdminError::Body(format!("{field}: {reason}"))
}
