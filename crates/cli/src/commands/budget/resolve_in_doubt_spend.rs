//! `quorate budget resolve`, and the parser of `--auto-resolve`.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::tell;
use crate::support::convert_and_describe_budget_limit::amount_for;
use crate::support::find_budget::BudgetChoice;
use clap::Args;
use quorate_gateway_admin::internal::{Budget, Explanation};
use quorate_input::Limit;
use quorate_input::duration;
use serde_json::{Value, json};

/// The amounts to count as spent for the dead sessions of a budget.
#[derive(Args)]
pub(crate) struct Resolution {
    #[command(flatten)]
    choice: BudgetChoice,
    /// The dead session, as `budget explain` shows it.
    ///
    /// Give its spending with --spent.
    #[arg(long, requires = "spent", required_unless_present_any = ["all_as_spent", "all_as_reported"])]
    session: Option<u64>,
    /// The session's total on the provider's bill, without its open jobs, in the budget's unit.
    ///
    /// Write it like a limit, as in '$1.20'.
    #[arg(long, value_parser = Limit::parse, requires = "session")]
    spent: Option<Limit>,
    /// Count everything that dead sessions held as spent.
    #[arg(long, conflicts_with_all = ["session", "all_as_reported"])]
    all_as_spent: bool,
    /// Count only the spending that dead sessions had reported.
    ///
    /// If they spent more, the budget can be overspent.
    #[arg(long, conflicts_with = "session")]
    all_as_reported: bool,
}

impl Resolution {
    pub(crate) async fn run(self, client: &Client) -> Result<Value, CliError> {
        if !client.has_reason() {
            return Err(CliError::Usage(
                "give a reason with -m REASON: it is stored with the resolution".to_owned(),
            ));
        }
        let budget: Budget = decode(&self.choice.one(client, self.spent.as_ref()).await?)?;
        let path = format!("/budgets/{}", budget.id);
        let body = match (self.session, self.spent) {
            (Some(session), Some(spent)) => {
                let spent = amount_for(&budget.balance, &spent)?;
                json!({ "session": session, "spent": spent })
            }
            _ if self.all_as_spent => json!({ "all": "as_spent" }),
            _ => json!({ "all": "as_reported" }),
        };
        let explained = client.post(&format!("{path}/resolve"), &body).await?;
        let Explanation { holdings, .. } = decode(&explained)?;
        for session in holdings.iter().filter(|it| it.state == "node_removed").map(|it| it.session) {
            tell(&format!(
                "warning: session {session} is not resolved; first run `quorate cluster expire {session}`"
            ));
        }
        Ok(explained)
    }
}

/// Reads `never`, `as-spent=24h` or `as-reported-may-overspend=24h`.
pub(crate) fn rule(text: &str) -> Result<Value, String> {
    let after = |rule, span: &str| Ok(json!({ "rule": rule, "after_ms": duration::millis(span)? }));
    match text.split_once('=') {
        None if text == "never" => Ok(json!({ "rule": "never" })),
        Some(("as-spent", span)) => after("as_spent", span),
        Some(("as-reported-may-overspend", span)) => after("as_reported_may_overspend", span),
        None | Some(_) => {
            Err(format!("{text:?} is not a rule: write never, as-spent=24h or as-reported-may-overspend=24h"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_auto_resolve_rule_is_parsed_with_its_delay() {
        assert_eq!(rule("never"), Ok(json!({ "rule": "never" })));
        let after_a_day = json!({ "rule": "as_spent", "after_ms": 86_400_000 });
        assert_eq!(rule("as-spent=24h"), Ok(after_a_day));
        let dangerous = json!({ "rule": "as_reported_may_overspend", "after_ms": 1_000 });
        assert_eq!(rule("as-reported-may-overspend=1s"), Ok(dangerous));
        for text in ["", "as-spent", "as-spent=", "as-reported=1h", "never=1h", "as-spent=1"] {
            assert!(rule(text).is_err(), "{text}");
        }
    }
}
