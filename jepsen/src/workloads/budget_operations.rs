//! Budgets of a workload: made, changed and explained, and noted.

use super::Client;
use crate::admin_client::{Admin, outcome};
use crate::history::Kind;
use crate::history::event_values::{Budget, Limit, Span, Unit};
use crate::history_recorder::{Actor, Recorder};
use anyhow::Result;
use hyper::Method;
use serde_json::{Value, json};

/// A budget that is there.
#[derive(Clone, Debug)]
pub(super) struct CreatedBudget {
    pub(super) id: u64,
    pub(super) spec: Budget,
}

/// Makes one for a subject.
///
/// # Errors
/// Says why not.
pub(super) async fn create_budget(
    admin: &Admin,
    recorder: &Recorder,
    subject: &str,
    spec: Budget,
) -> Result<CreatedBudget> {
    let actor = Actor::other("run");
    recorder.record(&actor, Kind::Invoke, "budget", &spec)?;
    let mut fields = json!({"subject": subject, "unit": spec.unit, "limit": spec.limit});
    match spec.span {
        Span::Lifetime => {}
        Span::WindowMs(_) => fields["window"] = json!("minute"),
        Span::BucketMs(_) => fields["bucket"] = json!("second"),
    }
    let created = admin.create("/budgets", &fields).await?;
    recorder.record(&actor, Kind::Ok, "budget", &spec)?;
    Ok(CreatedBudget { id: created["id"].as_u64().unwrap_or_default(), spec })
}

/// A budget for ever.
pub(super) fn lifetime(budget: &str, unit: Unit, limit: u64, part_of: Option<&str>) -> Budget {
    Budget {
        budget: budget.to_owned(),
        unit,
        span: Span::Lifetime,
        limit,
        part_of: part_of.map(str::to_owned),
    }
}

impl Client {
    /// Sets a limit.
    ///
    /// # Errors
    /// The history cannot be written.
    pub(super) async fn change_limit(
        &mut self,
        node: usize,
        budget: &CreatedBudget,
        limit: u64,
    ) -> Result<Kind> {
        let input = Limit { budget: budget.spec.budget.clone(), limit };
        let (path, body) = (format!("/budgets/{}", budget.id), json!({"limit": limit}));
        let (admin, output) = (self.env.admin.clone(), input.clone());
        self.perform("limit", node, input, async move {
            (outcome(&admin.send(node, Method::PUT, &path, Some(&body)).await), output)
        })
        .await
    }

    /// What is spent of a budget as one node knows it; noted nowhere.
    pub(super) async fn spent(&self, node: usize, budget: &CreatedBudget) -> Option<u64> {
        let path = format!("/budgets/{}?consistency=local", budget.id);
        self.env.admin.send(node, Method::GET, &path, None).await.ok()?.json()["used"].as_u64()
    }

    /// Reads the ledger's books of a budget, and its records, at the first node that has them.
    ///
    /// # Errors
    /// The history cannot be written.
    pub(super) async fn explain_anywhere(&mut self, budget: &CreatedBudget) -> Result<()> {
        for node in 0..self.env.nodes.len() {
            if self.read_balance(node, budget, true).await? == Kind::Ok {
                break;
            }
        }
        Ok(())
    }

    /// Reads the ledger's books of a budget.
    ///
    /// # Errors
    /// The history cannot be written.
    pub(super) async fn explain(&mut self, node: usize, budget: &CreatedBudget) -> Result<Kind> {
        self.read_balance(node, budget, false).await
    }

    async fn read_balance(&mut self, node: usize, budget: &CreatedBudget, with_lines: bool) -> Result<Kind> {
        let input = json!({"budget": budget.spec.budget});
        let (path, name) = (format!("/budgets/{}", budget.id), budget.spec.budget.clone());
        let admin = self.env.admin.clone();
        self.perform("explain", node, input, async move {
            let reply = admin.send(node, Method::GET, &format!("{path}/explain"), None).await;
            let Some(reply) = reply.ok().filter(|reply| reply.status.is_success()) else {
                return (Kind::Fail, Value::Null);
            };
            let mut balance = reply.json();
            balance["budget"] = json!(name);
            if with_lines {
                let reply = admin.send(node, Method::GET, &format!("{path}/reconcile"), None).await;
                balance["lines"] =
                    json!(reply.ok().filter(|reply| reply.status.is_success()).map(|reply| reply.json()));
            }
            (Kind::Ok, balance)
        })
        .await
    }
}
