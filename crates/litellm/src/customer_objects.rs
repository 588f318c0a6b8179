//! The objects that stand for LiteLLM's customers and named budgets, for both the API and the import.
//!
//! They belong to [`ORGANISATION`], whose end-user budgets apply to every key.
//!
//! - A named budget is a team without keys. Its budgets are the pattern for those of each holder.
//! - A customer is a user without keys, in the team of its named budget. Its limits are end-user budgets.
//! - A key refers to its named budget with the tags of a [`BudgetLink`].

use crate::limits;
use crate::parse_loose_values::texts;
use quorate_catalog::Catalog;
use quorate_domain::{EndUserId, Name};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

pub(crate) const ORGANISATION: &str = Catalog::SHARED_END_USERS;
/// The id that stands for every customer without a budget. Its subject is the end-user template.
pub(crate) const DEFAULT_CUSTOMER: &str = "*";
const BUDGET_PREFIX: &str = Catalog::NAMED_BUDGET_PREFIX;
/// Follows the prefix in the tag that lists a key's own limits. No escaped id begins like this.
const OWN_FIELDS: &str = "/own:";

/// A key's reference to a named budget.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct BudgetLink {
    pub(crate) budget_id: Option<String>,
    /// The limit fields that the key sets itself, and does not take from the budget.
    pub(crate) own: BTreeSet<&'static str>,
}

impl BudgetLink {
    pub(crate) fn of(key: &Value) -> Self {
        let tags = texts(&key["tags"]);
        let own = tags.iter().find_map(|tag| tag.strip_prefix(BUDGET_PREFIX)?.strip_prefix(OWN_FIELDS));
        let is_own = |field: &&str| own.is_some_and(|own| own.split('+').any(|it| it == *field));
        Self {
            budget_id: tags.iter().find_map(|tag| budget_id(tag)),
            own: limits::fields().filter(is_own).collect(),
        }
    }

    /// Replaces the link among a key's tags.
    pub(crate) fn write_to(&self, key: &mut Value) -> Result<(), String> {
        let mut tags = ordinary_tags(key);
        if let Some(id) = &self.budget_id {
            let own = Vec::from_iter(self.own.iter().copied()).join("+");
            tags.push(team_name(id)?);
            tags.extend((!own.is_empty()).then(|| format!("{BUDGET_PREFIX}{OWN_FIELDS}{own}")));
        }
        if !(tags.is_empty() && key["tags"].is_null()) {
            key["tags"] = json!(tags);
        }
        Ok(())
    }

    /// Returns the limit fields that the key takes from this budget, with null for no limit.
    pub(crate) fn inherited(&self, budget: &Value) -> Value {
        limits::fields().filter(|it| !self.own.contains(it)).map(|it| (it, budget[it].clone())).collect()
    }
}

/// Returns a key's tags without those of its [`BudgetLink`].
pub(crate) fn ordinary_tags(key: &Value) -> Vec<String> {
    texts(&key["tags"]).into_iter().filter(|tag| !tag.starts_with(BUDGET_PREFIX)).collect()
}

/// Returns the organisation. Its display name needs cluster level 4, at which every node enforces its budgets.
pub(crate) fn organisation() -> Value {
    json!({ "name": ORGANISATION, "display_name": "LiteLLM's customers and budgets" })
}

/// Returns the name of a named budget's team. A byte that a name cannot have is written as `+` and two hex digits.
pub(crate) fn team_name(budget_id: &str) -> Result<String, String> {
    let escaped: String = form_urlencoded::byte_serialize(budget_id.as_bytes()).collect();
    let name =
        format!("{BUDGET_PREFIX}{}", escaped.replace('+', "%20").replace('*', "%2A").replace('%', "+"));
    if name.len() <= Name::LENGTH_MAX { Ok(name) } else { Err("budget_id is too long".to_owned()) }
}

/// Reverses [`team_name`].
pub(crate) fn budget_id(team: &str) -> Option<String> {
    let escaped =
        team.strip_prefix(BUDGET_PREFIX).filter(|it| !it.starts_with(OWN_FIELDS))?.replace('+', "%");
    form_urlencoded::parse(escaped.as_bytes()).next().map(|(id, _)| id.into_owned())
}

pub(crate) fn check_customer_id(id: &str) -> Result<(), String> {
    EndUserId::parse(id).map_err(|cause| cause.to_string())?;
    if id.contains("/model:") { Err("an end user's id cannot contain /model:".to_owned()) } else { Ok(()) }
}

/// Returns a customer's user. The name is a hash, because names are logged and an end user's id is personal.
pub(crate) fn user(id: &str) -> Value {
    let hash = Sha256::digest(id).iter().take(16).fold(0_u128, |hash, byte| hash << 8 | u128::from(*byte));
    json!({ "name": format!("customer:{hash:032x}"), "organisation": ORGANISATION, "description": id })
}

pub(crate) fn subject(customer_id: &str) -> String {
    format!("end-user:{ORGANISATION}/{customer_id}")
}

/// Returns the budget that blocks a customer.
pub(crate) fn block(customer_id: &str) -> Value {
    json!({ "subject": subject(customer_id), "unit": "requests", "window": "lifetime", "limit": 0 })
}

pub(crate) fn is_block(budget: &Value) -> bool {
    budget["unit"] == "requests" && budget["window"] == "lifetime" && budget["limit"] == 0
}
