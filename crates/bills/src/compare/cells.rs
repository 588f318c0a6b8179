//! Adds up both sides by day and model.

use super::left_out::LeftOut;
use super::model_names::{ModelNames, WILDCARD, is_tool_fee, unknown_name};
use super::spend::{Charge, Spend};
use crate::bill::{Bill, Tolerance};
use crate::day::{Day, Days};
use crate::decimal::Decimal;
use crate::report::{BillCause, BillStatus};
use crate::statement::{BillLine, BillLineKind, BillTokens};
use std::collections::{BTreeMap, BTreeSet};

/// The row of a bill that names no models.
const ALL_MODELS: &str = "(all models)";
/// The row of the lines without a name, in a bill whose other lines have one.
const NO_MODEL: &str = "(no model)";
/// The row of the fees for hosted tools that name no model.
pub(super) const TOOL_FEES: &str = "(tool fees)";
/// The project of a line that names none.
const DEFAULT_PROJECT: &str = "default";
/// A warning names at most this many of a bill's projects.
const PROJECTS_SHOWN: usize = 5;

/// Both sides of one model on one day.
#[derive(Clone, Debug)]
pub(super) struct Cell {
    pub(super) day: Day,
    pub(super) model: String,
    /// Whether the gateway has no such model.
    pub(super) is_unknown: bool,
    pub(super) items: BTreeMap<String, (Decimal, Option<BillTokens>)>,
    pub(super) billed: Decimal,
    pub(super) billed_tokens: Option<BillTokens>,
    pub(super) charged: Charge,
    pub(super) status: BillStatus,
    /// Whether its difference has cancelled another. It can do so only once.
    pub(super) is_offset: bool,
    pub(super) causes: Vec<BillCause>,
}

impl Cell {
    pub(super) fn difference(&self) -> Decimal {
        self.billed - self.charged.usd
    }

    /// Returns the largest difference that is accepted.
    pub(super) fn allowed(&self, tolerance: Tolerance) -> Decimal {
        tolerance.between(self.billed, self.charged.usd)
    }

    /// Returns whether the day is finished, and both sides have all of it.
    pub(super) const fn is_final(&self) -> bool {
        matches!(self.status, BillStatus::Agrees | BillStatus::Differs | BillStatus::Explained)
    }
}

#[derive(Default)]
struct Cells(BTreeMap<(String, Day), Cell>);

impl Cells {
    fn at(&mut self, model: &str, day: Day) -> &mut Cell {
        self.0.entry((model.to_owned(), day)).or_insert_with(|| Cell {
            day,
            model: model.to_owned(),
            is_unknown: false,
            items: BTreeMap::new(),
            billed: Decimal::ZERO,
            billed_tokens: None,
            charged: Charge::default(),
            status: BillStatus::Agrees,
            is_offset: false,
            causes: Vec::new(),
        })
    }

    fn add_charge(&mut self, model: &str, charge: &Charge) {
        let sum = &mut self.at(model, charge.day).charged;
        (sum.usd, sum.assumed_usd) = (sum.usd + charge.usd, sum.assumed_usd + charge.assumed_usd);
        sum.tokens = BillTokens::sum(Some(sum.tokens), Some(charge.tokens)).unwrap_or_default();
        sum.assumed_tokens = sum.assumed_tokens.saturating_add(charge.assumed_tokens);
    }

    fn add_line(&mut self, model: &str, is_unknown: bool, line: &BillLine) {
        let cell = self.at(model, line.day);
        cell.is_unknown = is_unknown;
        cell.billed += line.usd;
        cell.billed_tokens = BillTokens::sum(cell.billed_tokens, line.tokens.filter(|it| it.total > 0));
        let (usd, tokens) = cell.items.entry(line.item.clone()).or_default();
        (*usd, *tokens) = (*usd + line.usd, BillTokens::sum(*tokens, line.tokens));
    }
}

/// Returns the cells of the days that are `read`, by model and then by day. The warnings are about the days
/// that are `shown`.
pub(super) fn collect(
    bill: &Bill,
    (lines, spend): (&[BillLine], &Spend),
    (read, shown): (Days, Days),
    warnings: &mut Vec<String>,
) -> Vec<Cell> {
    let is_used = |line: &&BillLine| line.usd != Decimal::ZERO || line.tokens.is_some_and(|it| it.total > 0);
    let lines = lines.iter().filter(|line| read.contains(line.day)).filter(is_used).collect();
    let mut left_out = LeftOut::new(shown);
    let lines = left_out.keep_traffic(bill, of_projects(bill, lines, warnings));
    let names = ModelNames::new(bill, spend, &lines.iter().map(|line| line.item.as_str()).collect());
    let unknown = bill.models.values().filter(|model| names.of_model(model).is_none());
    warnings
        .extend(unknown.map(|model| format!("`models` names {model}, which is no model of these providers")));
    warnings.extend(names.warnings());
    let mut usage = lines.iter().filter(|line| line.kind == BillLineKind::Usage).peekable();
    let has_no_names = usage.peek().is_some() && usage.all(|line| line.item.is_empty());

    let mut cells = Cells::default();
    for charge in spend.charges.iter().filter(|charge| read.contains(charge.day)) {
        let model = charge.model.as_deref().and_then(|name| names.of_model(name)).unwrap_or(WILDCARD);
        cells.add_charge(if has_no_names { ALL_MODELS } else { model }, charge);
    }
    let charged: BTreeSet<_> = cells.0.keys().cloned().collect();
    let is_charged = |model: &str, day| charged.contains(&(model.to_owned(), day));
    for line in lines {
        let (model, is_unknown) = match (line.kind, names.of_item(&line.item)) {
            (BillLineKind::OtherService, None) => {
                left_out.add_other_service(line);
                continue;
            }
            _ if has_no_names => (ALL_MODELS, false),
            (_, None) if is_tool_fee(&line.item) => (TOOL_FEES, false),
            (_, Some(model)) if is_charged(model, line.day) => (model, false),
            _ if is_charged(WILDCARD, line.day) => (WILDCARD, false),
            (_, Some(model)) => (model, false),
            (_, None) if line.item.is_empty() => (NO_MODEL, false),
            (_, None) => (unknown_name(&line.item), true),
        };
        cells.add_line(model, is_unknown, line);
    }
    warnings.extend(left_out.warning());
    cells.0.into_values().collect()
}

/// Keeps the lines of the bill's projects, and warns of a project that has none.
fn of_projects<'a>(
    bill: &Bill,
    mut lines: Vec<&'a BillLine>,
    warnings: &mut Vec<String>,
) -> Vec<&'a BillLine> {
    fn projects(line: &BillLine) -> impl Iterator<Item = &str> {
        let id = line.project.as_deref().or(line.project_name.is_none().then_some(DEFAULT_PROJECT));
        id.into_iter().chain(line.project_name.as_deref())
    }
    let present: BTreeSet<_> = lines.iter().flat_map(|line| projects(line)).collect();
    let is_named = |wanted: &String, name: &str| wanted.trim().eq_ignore_ascii_case(name);
    for wanted in &bill.projects {
        if !present.is_empty() && !present.iter().any(|name| is_named(wanted, name)) {
            let others = present.iter().copied().take(PROJECTS_SHOWN).collect::<Vec<_>>().join(", ");
            warnings.push(format!("the bill has no line of the project {wanted}, but has lines of {others}"));
        }
    }
    if !bill.projects.is_empty() {
        lines.retain(|line| projects(line).any(|name| bill.projects.iter().any(|it| is_named(it, name))));
    }
    lines
}
