//! Translates named budgets and customers. A customer with a restriction that cannot be kept is blocked.

use super::{Import, Tables, unsupported_restrictions};
use crate::customer_objects::{self as objects, BudgetLink, DEFAULT_CUSTOMER, ORGANISATION};
use crate::limits;
use crate::parse_loose_values::{is_true, is_unset, label, push, set, text};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The most customers that have a copy of the default budget at a time.
const DEFAULT_CUSTOMERS_MAX: u32 = 2_000_000;

impl Import<'_> {
    /// Adds the budgets that keys and customers may name, and then the customers.
    pub(super) fn add_customers(&mut self, tables: &Tables) -> Result<(), String> {
        let ids = |rows: &[Value]| rows.iter().map(|it| text(&it["budget_id"])).collect::<BTreeSet<_>>();
        // The organisation must come first, so no earlier document may take these objects.
        let (earlier, of_organisations) = (std::mem::take(&mut self.documents), ids(&tables.organisations));
        let mut held = &ids(&tables.keys) | &ids(&tables.customers);
        held.extend(tables.default_customer_budget.clone());
        for (id, row) in self.shared.clone() {
            if held.contains(&id) || !of_organisations.contains(&id) {
                self.add_named_budget(&id, row, held.contains(&id))
                    .map_err(|it| format!("budget {id}: {it}"))?;
            }
        }
        let default = tables.default_customer_budget.as_ref();
        if let Some(id) = default {
            let place = "max_end_user_budget_id";
            self.add_customer(place, &json!({ "user_id": DEFAULT_CUSTOMER, "budget_id": id }))
                .map_err(|cause| format!("{place}: {cause}"))?;
            self.note(
                place,
                "each of its limits also applies to customers without one of that unit and window",
            );
        }
        for (index, row) in tables.customers.iter().enumerate() {
            // An id is personal, and a report may be logged.
            let (place, mut row) = (format!("customer #{}", index + 1), row.clone());
            if is_unset(&row["budget_id"]) && unsupported_restrictions::is_set(&row["spend"]) {
                set(&mut row, "budget_id", default.cloned());
            }
            // LiteLLM adds a row for each end user that it sees.
            if ["budget_id", "alias", "blocked"].iter().all(|it| is_unset(&row[it])) && lost(&row).is_empty()
            {
                continue;
            }
            match objects::check_customer_id(&text(&row["user_id"])) {
                Ok(()) => self.add_customer(&place, &row).map_err(|cause| format!("{place}: {cause}"))?,
                Err(cause) => self.note(&place, format!("left out, so nothing limits or blocks it: {cause}")),
            }
        }
        let organisation =
            self.documents.first().map(|_| json!({ "organisations": [objects::organisation()] }));
        self.documents.splice(..0, earlier.into_iter().chain(organisation));
        Ok(())
    }

    /// Returns a row's reference to a named budget that is imported.
    pub(super) fn budget_link(&self, row: &Value) -> BudgetLink {
        BudgetLink {
            budget_id: Some(text(&row["budget_id"]))
                .filter(|id| self.shared.get(id).is_some_and(|it| is_plain(it))),
            own: limits::fields().filter(|field| !is_unset(&row[field])).collect(),
        }
    }

    fn add_named_budget(&mut self, id: &str, row: &Value, is_held: bool) -> Result<(), String> {
        let place = format!("budget {id}");
        if !is_held {
            self.note(
                &place,
                "no imported key or customer has it, and it does not limit team members or tags here",
            );
        }
        if !is_plain(row) {
            self.note(
                &place,
                "it cannot be used as a budget_id, because the management API lacks some of its limits",
            );
            return Ok(());
        }
        let name = objects::team_name(id)?;
        let document = self.add("teams", json!({ "name": name, "organisation": ORGANISATION }), None);
        for mut budget in limits::budgets(row)? {
            budget["subject"] = json!(format!("team:{name}"));
            push(&mut document["budgets"], budget);
        }
        Ok(())
    }

    fn add_customer(&mut self, place: &str, row: &Value) -> Result<(), String> {
        let (id, (mut budgets, spent)) = (text(&row["user_id"]), self.limits(place, row)?);
        let lost = [lost(row), lost(self.shared_budget(row)?)].concat();
        if id == DEFAULT_CUSTOMER && !lost.is_empty() {
            return Err(format!("its {} cannot be enforced", lost.join(", ")));
        }
        lost.iter()
            .for_each(|name| self.note(place, format!("imported blocked: its {name} cannot be enforced")));
        budgets.extend((is_true(&row["blocked"]) || !lost.is_empty()).then(|| objects::block(&id)));
        let (mut user, subject) = (objects::user(&id), objects::subject(&id));
        set(&mut user, "display_name", label(&row["alias"]));
        set(
            &mut user,
            "team",
            self.budget_link(row).budget_id.as_deref().map(objects::team_name).transpose()?,
        );
        let document = self.add("users", user, spent.map(|spent| (subject.clone(), spent)));
        for mut budget in budgets {
            budget["subject"] = json!(subject);
            set(&mut budget, "end_users_max", (id == DEFAULT_CUSTOMER).then_some(DEFAULT_CUSTOMERS_MAX));
            push(&mut document["budgets"], budget);
        }
        Ok(())
    }
}

/// Returns whether the management API can show and copy all of a budget.
fn is_plain(budget: &Value) -> bool {
    let has_name = budget["budget_id"].as_str().is_some_and(|id| objects::team_name(id).is_ok());
    has_name && is_unset(&budget["budget_limits"]) && lost(budget).is_empty()
}

fn lost(row: &Value) -> Vec<String> {
    let lists = ["models", "object_permission_id"].into_iter().filter(|it| !is_unset(&row[it]));
    lists.map(str::to_owned).chain(unsupported_restrictions::lost(row)).collect()
}
