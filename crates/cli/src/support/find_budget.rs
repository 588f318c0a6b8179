//! Finds the budgets that the user names by an id, or by a subject with a unit and a window.

use crate::admin_client::{Client, escaped};
use crate::error::CliError;
use crate::support::convert_and_describe_budget_limit::describe;
use crate::support::find_key::NamedSubject;
use clap::Args;
use quorate_input::Limit;
use serde_json::{Value, json};
use std::str::FromStr;

const PERIODS: [&str; 7] = ["lifetime", "second", "minute", "hour", "day", "week", "month"];

/// A budget's id or subject.
#[derive(Clone)]
pub(crate) enum BudgetName {
    Id(u64),
    Subject(NamedSubject),
}

#[derive(Args)]
pub(crate) struct BudgetChoice {
    /// The budget's subject, such as team:search or key:help-desk, or its id.
    pub(crate) budget: BudgetName,
    /// Choose among the subject's budgets by unit.
    #[arg(long, value_parser = ["usd", "tokens", "requests", "permits"], ignore_case = true)]
    unit: Option<String>,
    /// Choose among the subject's budgets by window, or by a rate limit's period.
    #[arg(long, value_parser = PERIODS, ignore_case = true)]
    window: Option<String>,
}

impl BudgetName {
    /// Returns the budget with this id, or all budgets of this subject.
    pub(crate) async fn fetch(&self, client: &Client) -> Result<Vec<Value>, CliError> {
        match self {
            Self::Id(id) => Ok(vec![client.get(&format!("/budgets/{id}")).await?]),
            Self::Subject(subject) => {
                let path = format!("/budgets?subject={}", escaped(&subject.resolve(client).await?));
                Ok(client.get(&path).await?["items"].as_array().cloned().unwrap_or_default())
            }
        }
    }

    /// Returns this id, or the id of this subject's only budget.
    pub(crate) async fn resolve(&self, client: &Client) -> Result<Value, CliError> {
        if let Self::Id(id) = self {
            return Ok(json!(id));
        }
        let all = self.fetch(client).await?;
        match all.as_slice() {
            [] => Err(self.not_found(&all)),
            [budget] => Ok(budget["id"].clone()),
            several => Err(ambiguous(&several.iter().collect::<Vec<_>>(), "give the budget's id")),
        }
    }

    /// Returns the error for a name that has only the budgets `others`, of which none fits.
    pub(crate) fn not_found(&self, others: &[Value]) -> CliError {
        let limits = others.iter().map(describe).collect::<Vec<_>>().join("; ");
        let message = match self {
            Self::Id(id) => format!("budget {id} does not have that unit and window"),
            Self::Subject(subject) if others.is_empty() => format!("{subject} has no budget of its own"),
            Self::Subject(subject) => format!("{subject} has no such budget, only: {limits}"),
        };
        let next = "see `quorate budget list`, or add one with `quorate budget create`".to_owned();
        CliError::NotFound { message, next }
    }
}

impl BudgetChoice {
    /// Returns whether a budget has the unit and the window that the flags ask for.
    pub(crate) fn fits(&self, budget: &Value) -> bool {
        fits(budget, self.unit.as_deref(), self.window.as_deref())
    }

    /// Returns the only budget that fits the flags, and the unit and period of `amount`.
    pub(crate) async fn one(&self, client: &Client, amount: Option<&Limit>) -> Result<Value, CliError> {
        self.one_of(&self.budget.fetch(client).await?, amount)
    }

    /// Returns the id of the only soft budget that fits.
    pub(crate) async fn soft_budget_id(&self, client: &Client) -> Result<Value, CliError> {
        let subject = match &self.budget {
            BudgetName::Id(id) => return Ok(json!(id)),
            BudgetName::Subject(subject) => subject,
        };
        let resolved = subject.resolve(client).await?;
        let mut all = client.get("/soft-budgets").await?["items"].as_array().cloned().unwrap_or_default();
        all.retain(|budget| budget["subject"] == resolved && self.fits(budget));
        if all.is_empty() {
            let next = "see `quorate soft-budget list`".to_owned();
            return Err(CliError::NotFound { message: format!("{subject} has no such soft budget"), next });
        }
        Ok(self.one_of(&all, None)?["id"].take())
    }

    fn one_of(&self, all: &[Value], amount: Option<&Limit>) -> Result<Value, CliError> {
        let mut found: Vec<_> = all.iter().filter(|budget| self.fits(budget)).collect();
        // For a single budget, the caller explains why an amount does not fit.
        if let Some(amount) = amount.filter(|_| found.len() > 1) {
            found.retain(|budget| fits(budget, amount.unit, amount.period.map(|(_, period)| period)));
            // `60 rpm` and `60 requests/minute` are different limits.
            if let Some((field, period)) = amount.period.filter(|_| found.len() > 1 && amount.unit.is_some())
            {
                found.retain(|budget| budget[field] == period);
            }
        }
        match found.as_slice() {
            [] => Err(self.budget.not_found(all)),
            [budget] => Ok((*budget).clone()),
            several => Err(ambiguous(several, "add --unit or --window, or give the budget's id")),
        }
    }
}

impl FromStr for BudgetName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.parse().map(Self::Id).or_else(|_| text.parse().map(Self::Subject))
    }
}

fn period(budget: &Value) -> &str {
    budget["bucket"].as_str().or(budget["window"].as_str()).unwrap_or("lifetime")
}

fn fits(budget: &Value, unit: Option<&str>, window: Option<&str>) -> bool {
    unit.is_none_or(|unit| budget["unit"] == unit.to_ascii_lowercase())
        && window.is_none_or(|window| window.eq_ignore_ascii_case(period(budget)))
}

fn ambiguous(budgets: &[&Value], next: &'static str) -> CliError {
    let row = |it: &&Value| json!([it["id"], it["unit"], period(it), describe(it)]);
    let rows: Vec<_> = budgets.iter().map(row).collect();
    let columns = [("ID", "/0"), ("UNIT", "/1"), ("WINDOW", "/2"), ("LIMIT", "/3")];
    let what = format!("{} budgets of this subject fit", rows.len());
    CliError::ambiguous(&what, &columns, &rows, next)
}
