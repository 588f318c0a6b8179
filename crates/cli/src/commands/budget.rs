//! `quorate budget` and `quorate usage`.

mod print_reconciliation;
mod resolve_in_doubt_spend;
mod temporary_increase;

use crate::admin_client::{Client, escaped};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use crate::support::budget_calendar_flags::CalendarFields;
use crate::support::convert_and_describe_budget_limit::{self, RESERVES, WINDOWS};
use clap::{Args, Subcommand};
use quorate_domain::Subject;
use quorate_input::Limit;
use resolve_in_doubt_spend::Resolution;
use serde_json::{Value, json};

#[derive(Subcommand)]
pub(crate) enum BudgetVerb {
    /// Create a budget, a rate limit or a concurrency limit.
    Create {
        /// The subject that the limit applies to.
        ///
        /// Write key:ID, key:ID/model:ROUTE, user:NAME, team:NAME, org:NAME, tag:NAME, end-user:ORG/ID,
        /// end-user:ORG/* (each end user separately), provider:NAME, model:NAME or
        /// credential:PROVIDER/NUMBER.
        subject: Subject,
        /// The amount, with its unit and period.
        ///
        /// For a budget, write 5M (tokens), '$12.50' or '100 requests', with an optional window of /minute,
        /// /hour, /day, /week or /month.
        ///
        /// For a rate limit, which refills continuously, write '60 rpm' or '100k tpm'. The units rps, rph,
        /// rpd, tps, tph and tpd also work.
        ///
        /// For a concurrency limit, write '10 permits'. See `docs/budgets.md#kinds-of-limit`.
        #[arg(value_parser = Limit::parse)]
        limit: Limit,
        /// The window, if the limit does not include one.
        #[arg(long, value_parser = WINDOWS, ignore_case = true)]
        window: Option<String>,
        #[command(flatten)]
        calendar: CalendarFields,
        /// When and how a lifetime budget settles the grants of dead nodes.
        ///
        /// Write as-spent=24h or as-reported-may-overspend=24h, with any duration. With never, you run
        /// `budget resolve` yourself. See `docs/quotas.md#dead-nodes`.
        #[arg(long, value_parser = resolve_in_doubt_spend::rule)]
        auto_resolve: Option<Value>,
        /// The amount that a request reserves.
        ///
        /// With bound, it reserves the most that it can cost. With estimate, which is for token rate limits,
        /// it reserves its expected usage. Usage above an estimate delays later requests.
        #[arg(long, value_parser = RESERVES, ignore_case = true)]
        reserve: Option<String>,
        /// For end-user:ORG/*, the most end users that get a default budget.
        #[arg(long)]
        end_users_max: Option<u32>,
    },
    /// List budgets, without those created from an end-user template.
    List {
        /// List only this subject's budgets.
        #[arg(long)]
        subject: Option<Subject>,
    },
    /// Show one budget.
    Show {
        /// The budget's id.
        id: u64,
    },
    /// Change a budget's limit, auto-resolve rule or reservation mode.
    Set {
        /// The budget's id.
        id: u64,
        /// The new limit, in the same unit.
        ///
        /// Write only the amount, such as 600 or '$2', without a period.
        #[arg(value_parser = Limit::parse, required_unless_present_any = ["auto_resolve", "reserve", "end_users_max"])]
        limit: Option<Limit>,
        /// How the grants of dead nodes are settled; see `budget create`.
        #[arg(long, value_parser = resolve_in_doubt_spend::rule)]
        auto_resolve: Option<Value>,
        /// The amount that a request reserves; see `budget create`.
        #[arg(long, value_parser = RESERVES, ignore_case = true)]
        reserve: Option<String>,
        /// For end-user:ORG/*, the most end users that get a default budget.
        #[arg(long)]
        end_users_max: Option<u32>,
    },
    /// Delete a budget, which lifts its limit.
    Delete {
        /// The budget's id.
        id: u64,
    },
    /// Show how much of a budget is spent, granted, in doubt and free.
    Explain {
        /// The id of a budget, or a subject such as key:17.
        which: String,
    },
    /// Show how a budget's records and adjustments add up to the ledger's total.
    ///
    /// Given a subject, the command skips its rate limits and concurrency limits. See
    /// `docs/records.md#reconcile-a-budget`.
    Reconcile {
        /// The id of a budget, or a subject such as key:17.
        which: String,
    },
    /// Raise a limit temporarily.
    ///
    /// The increase lasts for the time that you give, or until the budget's window ends.
    Increase(temporary_increase::Increase),
    /// Settle the grants of dead nodes, so that the rest can be spent again.
    ///
    /// Give a reason with -m. See `docs/quotas.md`.
    Resolve(Resolution),
}

/// The options of `quorate usage`, which shows spending as far as the nodes have reported it.
#[derive(Args)]
pub(crate) struct Usage {
    /// Show only this subject's usage.
    #[arg(long)]
    subject: Option<Subject>,
}

const COLUMNS: &[Column] = &[
    ("ID", "/id"),
    ("SUBJECT", "/subject"),
    ("UNIT", "/unit"),
    ("WINDOW", "/window"),
    ("BUCKET", "/bucket"),
    ("ZONE", "/time_zone"),
    ("LIMIT", "/limit"),
    ("USED", "/used"),
    ("GRANTED", "/granted"),
    ("FREE", "/free"),
    ("WINDOW ENDS", "/window_end_local"),
    ("INCREASED UNTIL", "/increase/until"),
];
const HOLDINGS: &[Column] = &[
    ("NODE", "/node"),
    ("SESSION", "/session"),
    ("STATE", "/state"),
    ("SINCE", "/since"),
    ("GRANTED", "/granted"),
    ("USED", "/used"),
    ("RETURNED", "/returned"),
    ("OUTSTANDING", "/outstanding"),
    ("RESERVED", "/reserved"),
    ("SPENT AT MOST", "/spent_at_most"),
    ("DOUBT ENDS", "/doubt_ends"),
];
const EARLIER: &[Column] = &[
    ("EARLIER WINDOW", "/window_start"),
    ("UNTIL", "/window_end"),
    ("USED", "/used"),
    ("LEFT IN DOUBT", "/in_doubt"),
    ("SPENT AT MOST", "/spent_at_most"),
];
const RESOLUTIONS: &[Column] = &[
    ("RESOLVED", "/at"),
    ("NODE", "/node"),
    ("SESSION", "/session"),
    ("SPENT", "/spent"),
    ("RELEASED", "/released"),
    ("BY", "/actor"),
    ("REASON", "/reason"),
];
const USAGE: &[Column] = &[
    ("SUBJECT", "/subject"),
    ("UNIT", "/unit"),
    ("WINDOW", "/window"),
    ("BUCKET", "/bucket"),
    ("ZONE", "/time_zone"),
    ("SINCE", "/window_start"),
    ("USED", "/used"),
    ("LIMIT", "/limit"),
];

impl BudgetVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Create { subject, limit, window, calendar, auto_resolve, reserve, end_users_max } => {
                let mut body = convert_and_describe_budget_limit::new_budget(&limit, window.as_deref())?;
                if let Some(rule) = auto_resolve {
                    body["auto_resolve"] = rule;
                }
                if let Some(reserve) = reserve {
                    body["reserve"] = json!(reserve);
                }
                if let Some(most) = end_users_max {
                    body["end_users_max"] = json!(most);
                }
                body["subject"] = json!(subject.to_string());
                calendar.put_into(std::slice::from_mut(&mut body))?;
                output.show(&client.post("/budgets", &body).await?);
                convert_and_describe_budget_limit::echo(&body, &limit);
            }
            Self::List { subject } => {
                output.list(&client.get(&with_subject("/budgets", subject.as_ref())).await?, COLUMNS);
            }
            Self::Show { id } => output.show(&client.get(&format!("/budgets/{id}")).await?),
            Self::Set { id, limit, auto_resolve, reserve, end_users_max } => {
                let changes = Changes { limit, auto_resolve, reserve, end_users_max };
                output.show(&set(client, id, &changes).await?);
            }
            Self::Delete { id } => {
                client.delete(&format!("/budgets/{id}")).await?;
                tell(&format!("budget {id} is deleted"));
            }
            Self::Explain { which } => {
                for id in ids(client, &which, |_| true).await? {
                    explain(&client.get(&format!("/budgets/{id}/explain")).await?, output);
                }
            }
            Self::Reconcile { which } => {
                let has_total = |budget: &Value| budget["bucket"].is_null() && budget["unit"] != "permits";
                for id in ids(client, &which, has_total).await? {
                    print_reconciliation::print(
                        &client.get(&format!("/budgets/{id}/reconcile")).await?,
                        output,
                    );
                }
            }
            Self::Increase(increase) => output.show(&increase.run(client).await?),
            Self::Resolve(resolution) => explain(&resolution.run(client).await?, output),
        }
        Ok(())
    }
}

impl Usage {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        output.list(&client.get(&with_subject("/usage", self.subject.as_ref())).await?, USAGE);
        if output.is_table() {
            tell("only budgets are counted here; `quorate spend` reports all requests");
        }
        Ok(())
    }
}

fn with_subject(path: &str, subject: Option<&Subject>) -> String {
    match subject {
        Some(subject) => format!("{path}?subject={}", escaped(&subject.to_string())),
        None => path.to_owned(),
    }
}

/// The fields that `budget set` changes.
struct Changes {
    limit: Option<Limit>,
    auto_resolve: Option<Value>,
    reserve: Option<String>,
    end_users_max: Option<u32>,
}

async fn set(client: &Client, id: u64, changes: &Changes) -> Result<Value, CliError> {
    let path = format!("/budgets/{id}");
    let budget = client.get(&path).await?;
    let mut body = json!({});
    if let Some(limit) = &changes.limit {
        body["limit"] = convert_and_describe_budget_limit::amount_for(&budget, limit)?;
    }
    if let Some(rule) = &changes.auto_resolve {
        body["auto_resolve"] = rule.clone();
    }
    if let Some(reserve) = &changes.reserve {
        body["reserve"] = json!(reserve);
    }
    if let Some(most) = changes.end_users_max {
        body["end_users_max"] = json!(most);
    }
    client.put(&format!("{path}?expected_revision={}", budget["revision"]), &body).await
}

async fn ids(
    client: &Client,
    which: &str,
    is_selected: impl Fn(&Value) -> bool,
) -> Result<Vec<u64>, CliError> {
    if let Ok(id) = which.parse() {
        return Ok(vec![id]);
    }
    let subject: Subject = which.parse().map_err(|error| CliError::Usage(format!("{error}")))?;
    let response = client.get(&with_subject("/budgets", Some(&subject))).await?;
    let budgets = response["items"].as_array().into_iter().flatten().filter(|it| is_selected(it));
    let ids: Vec<u64> = budgets.filter_map(|budget| budget["id"].as_u64()).collect();
    if ids.is_empty() {
        tell(&format!("{subject} has no budget of its own"));
    }
    Ok(ids)
}

fn explain(budget: &Value, output: &Output) {
    let sentence = format!(
        "budget {} of {}: {}",
        budget["id"],
        budget["subject"].as_str().unwrap_or_default(),
        budget["explanation"].as_str().unwrap_or_default()
    );
    output.sentence(&sentence, budget);
    output.rows(&budget["holdings"], HOLDINGS);
    output.rows(&budget["earlier_windows"], EARLIER);
    output.rows(&budget["resolutions"], RESOLUTIONS);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_escaped_in_a_query_string() {
        let subject = "end-user:acme/a+b&c=%#?".parse().unwrap();
        assert_eq!(
            with_subject("/budgets", Some(&subject)),
            "/budgets?subject=end-user:acme/a%2Bb%26c%3D%25%23%3F"
        );
    }
}
