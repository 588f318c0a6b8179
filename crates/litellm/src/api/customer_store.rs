//! Reads and writes one customer: its user, its end-user budgets and its recorded spend.

use super::admin_api_bridge::{Call, Reply, escaped, number, optional};
use super::budgets;
use crate::customer_objects::{self as objects, ORGANISATION};
use crate::limits::field_of;
use crate::parse_loose_values::{items, text};
use serde_json::{Value, json};

/// Separates a customer's id, in its user's description, from the time at which that id was last deleted.
const SINCE: &str = " since ";

/// A customer, which may not be stored.
///
/// A deleted one stays as a disabled user without its id, so that its records do not bring it back.
pub(super) struct Customer {
    pub(super) id: String,
    /// The user as it is to be written.
    pub(super) user: Value,
    pub(super) is_stored: bool,
}

impl Customer {
    pub(super) async fn load(call: &Call, id: &str) -> Reply<Self> {
        objects::check_customer_id(id)?;
        let path = format!("/users/{}", text(&objects::user(id)["name"]));
        let stored = optional(call.get(&path).await)?.filter(|it| it["organisation"] == ORGANISATION);
        Ok(Self::new(id, stored.as_ref()))
    }

    pub(super) fn new(id: &str, stored: Option<&Value>) -> Self {
        let mut user = stored.cloned().unwrap_or_else(|| objects::user(id));
        let is_deleted = user["description"].is_null();
        if is_deleted {
            user["description"] = json!(format!("{id}{SINCE}{}", text(&user["updated_at"])));
            user["disabled"] = json!(false);
        }
        Self { id: id.to_owned(), user, is_stored: stored.is_some() && !is_deleted }
    }

    /// Returns the customer that a user stands for, unless it is deleted.
    pub(super) fn of_user(user: &Value) -> Option<Self> {
        let id = user["description"].as_str()?.split(SINCE).next()?;
        (user["name"] == objects::user(id)["name"]).then(|| Self::new(id, Some(user)))
    }

    pub(super) fn budget_id(&self) -> Option<String> {
        objects::budget_id(self.user["team"].as_str()?)
    }

    /// Returns when a customer with this id was last deleted.
    pub(super) fn since(&self) -> Option<&str> {
        Some(self.user["description"].as_str()?.split_once(SINCE)?.1)
    }

    /// Returns its budgets. Copies of the template come last.
    pub(super) async fn budgets(&self, call: &Call) -> Reply<Vec<Value>> {
        let mut all = items(&budgets::of(call, &objects::subject(&self.id)).await?).to_vec();
        all.sort_by_key(|it| !it["made_from"].is_null());
        Ok(all)
    }

    /// Returns the totals of its records, or null if records are off or incomplete.
    pub(super) async fn recorded(&self, call: &Call) -> Value {
        let from = escaped(self.since().unwrap_or_default());
        let report = call.get(&format!("/spend?end_user={}&from={from}", escaped(&self.id))).await;
        report.ok().filter(|it| it["partial"] == false).map(|mut it| it["total"].take()).unwrap_or_default()
    }

    pub(super) async fn save(&mut self, call: &Call) -> Reply<()> {
        (self.user, self.is_stored) = (call.save("/users", self.user.clone()).await?, true);
        Ok(())
    }

    /// Gives it the limits of a named budget. Its first dollar budget starts with `spent`, or with its records.
    pub(super) async fn set_limits(&self, call: &Call, budget: &Value, spent: Option<Value>) -> Reply<()> {
        let spent = match spent.or(counted_spend(&self.budgets(call).await?)) {
            _ if budget["max_budget"].is_null() || self.id == objects::DEFAULT_CUSTOMER => Value::Null,
            Some(spent) => spent,
            None => self.recorded(call).await["cost_usd"].clone(),
        };
        budgets::write(call, &objects::subject(&self.id), budget, Some(&spent)).await
    }

    pub(super) async fn set_blocked(&self, call: &Call, is_blocked: bool) -> Reply<()> {
        match (self.budgets(call).await?.iter().find(|it| objects::is_block(it)), is_blocked) {
            (None, true) => call.send("POST", "/budgets", &objects::block(&self.id)).await.map(drop),
            (Some(block), false) => budgets::delete(call, std::slice::from_ref(block)).await,
            _ => Ok(()),
        }
    }

    /// Deletes its budgets last, so that an interrupted call leaves it limited and can be repeated.
    pub(super) async fn delete(mut self, call: &Call) -> Reply<()> {
        if !self.is_stored {
            // Writing an unchanged user would keep the time of the earlier deletion.
            self.save(call).await?;
        }
        for field in ["description", "display_name", "team"] {
            self.user[field] = Value::Null;
        }
        self.user["disabled"] = json!(true);
        self.save(call).await?;
        budgets::delete(call, &self.budgets(call).await?).await
    }
}

/// Returns what the first dollar budget has counted.
pub(super) fn counted_spend(budgets: &[Value]) -> Option<Value> {
    budgets.iter().find(|it| field_of(it) == Some("max_budget")).map(|it| number(&it["used"]))
}

/// Fails unless the caller's scope has the customers, so that no other caller learns which of them exist.
pub(super) async fn check_scope(call: &Call) -> Reply<()> {
    budgets::of(call, &objects::subject(objects::DEFAULT_CUSTOMER)).await.map(drop)
}

/// Creates the organisation on first use.
pub(super) async fn create_organisation(call: &Call) -> Reply<()> {
    let path = format!("/organisations/{ORGANISATION}");
    if optional(call.get(&path).await)?.is_none() {
        call.send("PUT", &path, &objects::organisation()).await?;
    }
    Ok(())
}
