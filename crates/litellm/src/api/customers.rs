//! The `/customer` routes. As in LiteLLM, an end user is a customer from the first request that names it.

use super::admin_api_bridge::{Call, Reply, not_found, number, random_id};
use super::customer_store::{Customer, check_scope, counted_spend, create_organisation};
use super::{budgets, named_budgets};
use crate::customer_objects::{self as objects, ORGANISATION};
use crate::limits::{self, FIELDS};
use crate::parse_loose_values::{dollars, is_true, label, set, text, texts};
use http::StatusCode;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const OWN_FIELDS: &str = "user_id alias blocked budget_id";
/// Begins the id of a budget that was created for one customer.
const OWN_BUDGET: &str = "of-customer-";

pub(super) async fn create(call: Call) -> Reply {
    call.accept_only(&[OWN_FIELDS, FIELDS, "spend"])?;
    let spent =
        call.text("spend").map(|it| dollars(&json!(it))).transpose().map_err(|it| format!("spend: {it}"))?;
    if spent.as_ref().is_some_and(|it| it != "0")
        && call.text("max_budget").or(call.text("budget_id")).is_none()
    {
        return Err("spend is stored only with a budget".into());
    }
    check_scope(&call).await?;
    let customer = Customer::load(&call, &call.required("user_id")?).await?;
    if customer.is_stored {
        // Clients of LiteLLM look for these words.
        return Err("Customer already exists: use /customer/update".into());
    }
    write(&call, customer, spent.map(Value::from)).await
}

pub(super) async fn update(call: Call) -> Reply {
    call.accept_only(&[OWN_FIELDS, FIELDS])?;
    write(&call, find(&call, &call.required("user_id")?).await?, None).await
}

pub(super) async fn info(call: Call) -> Reply {
    show(&call, &find(&call, &call.required("end_user_id")?).await?, None).await
}

pub(super) async fn list(call: Call) -> Reply {
    call.accept_only(&["page page_size search"])?;
    check_scope(&call).await?;
    let users = call.all("/users", ORGANISATION, |it| it["organisation"] == ORGANISATION).await?;
    let mut all: BTreeMap<_, _> =
        users.iter().filter_map(Customer::of_user).map(|it| (it.id.clone(), it)).collect();
    let users: BTreeMap<_, _> = users.iter().map(|it| (text(&it["name"]), it)).collect();
    let recorded = recorded_spend(&call).await;
    for id in recorded.iter().flat_map(BTreeMap::keys) {
        let customer = Customer::new(id, users.get(&text(&objects::user(id)["name"])).copied());
        if customer.since().is_none() || exists(&call, &customer).await? {
            all.insert(id.clone(), customer);
        }
    }
    let search = call.text("search").unwrap_or_default().to_lowercase();
    let is_wanted = |it: &Customer| {
        objects::check_customer_id(&it.id).is_ok()
            && [&it.id, &text(&it.user["display_name"])].iter().any(|it| it.to_lowercase().contains(&search))
    };
    let (all, mut shown): (Vec<_>, _) = (all.into_values().filter(is_wanted).collect(), Vec::new());
    for customer in call.page(&all, "page_size", 50)?.0 {
        let spend = json!(recorded.as_ref().map(|all| all.get(&customer.id).cloned().unwrap_or(json!(0.0))));
        shown.push(show(&call, customer, customer.since().is_none().then_some(spend)).await?);
    }
    Ok(shown.into())
}

pub(super) async fn delete(call: Call) -> Reply {
    let mut customers = Vec::new();
    for id in ids(&call)? {
        customers.push(find(&call, &id).await?);
    }
    let count = customers.len();
    create_organisation(&call).await?;
    for customer in customers {
        let budget_id = customer.budget_id();
        customer.delete(&call).await?;
        remove_own_budget(&call, budget_id).await?;
    }
    Ok(json!({ "deleted_customers": count, "message": format!("deleted {count} customers") }))
}

pub(super) async fn block(mut call: Call) -> Reply {
    let (ids, mut shown) = (ids(&call)?, Vec::new());
    check_scope(&call).await?;
    call.input = json!({ "blocked": true });
    for id in &ids {
        shown.push(write(&call, Customer::load(&call, id).await?, None).await?);
    }
    Ok(json!({ "blocked_users": shown }))
}

/// Responds with the ids that are still blocked.
pub(super) async fn unblock(call: Call) -> Reply {
    for id in ids(&call)? {
        Customer::new(&id, None).set_blocked(&call, false).await?;
    }
    let prefix = objects::subject("");
    let blocks = call.all("/budgets", &prefix, objects::is_block).await?;
    let ids = blocks.iter().filter_map(|it| it["subject"].as_str()?.strip_prefix(&prefix));
    Ok(json!({ "blocked_users": ids.collect::<Value>() }))
}

fn ids(call: &Call) -> Reply<Vec<String>> {
    let mut ids = texts(&call.input["user_ids"]);
    ids.first().ok_or("user_ids is missing")?;
    ids.iter().try_for_each(|id| objects::check_customer_id(id))?;
    ids.sort();
    ids.dedup();
    Ok(ids)
}

async fn find(call: &Call, id: &str) -> Reply<Customer> {
    check_scope(call).await?;
    let customer = Customer::load(call, id).await?;
    if exists(call, &customer).await? { Ok(customer) } else { Err(not_found("the customer")) }
}

async fn exists(call: &Call, customer: &Customer) -> Reply<bool> {
    Ok(customer.is_stored
        || !customer.budgets(call).await?.is_empty()
        || customer.recorded(call).await["requests"].as_u64() > Some(0))
}

/// Writes the request's fields. As in LiteLLM, a null changes nothing, and limits change the customer's named budget.
async fn write(call: &Call, mut customer: Customer, spent: Option<Value>) -> Reply {
    budgets::read(&call.input)?;
    let limits: Vec<_> = limits::fields().filter_map(|it| Some((it, call.text(it)?))).collect();
    let old_budget = customer.budget_id();
    let new_budget = match (call.text("budget_id"), &old_budget) {
        (Some(id), _) if limits.is_empty() => named_budgets::find(call, &id).await.map(|_| Some(id))?,
        (Some(id), old) if old.as_ref() != Some(&id) => {
            return Err("give budget_id or limits, not both".into());
        }
        _ if limits.is_empty() => None,
        (_, Some(id)) => named_budgets::change(call, id, &Value::from_iter(limits)).await.map(|_| None)?,
        (_, None) => {
            let id = format!("{OWN_BUDGET}{}", random_id()?);
            named_budgets::add(call, &id).await.map(|()| Some(id))?
        }
    };
    create_organisation(call).await?;
    set(&mut customer.user, "display_name", label(&call.input["alias"]));
    if !call.input["blocked"].is_null() {
        customer.set_blocked(call, is_true(&call.input["blocked"])).await?;
    }
    if let Some(id) = &new_budget {
        // The limits come first, so that an interrupted call stores no customer without them.
        customer.set_limits(call, &named_budgets::find(call, id).await?, spent).await?;
        customer.user["team"] = json!(objects::team_name(id)?);
    }
    customer.save(call).await?;
    let customer = &customer;
    if let Some(id) = &new_budget {
        named_budgets::copy_latest(call, id, |it| async move { customer.set_limits(call, &it, None).await })
            .await?;
        remove_own_budget(call, old_budget).await?;
    }
    show(call, customer, None).await
}

/// Deletes a budget that was created for a customer, unless it still has a holder.
async fn remove_own_budget(call: &Call, id: Option<String>) -> Reply<()> {
    let Some(id) = id.filter(|id| id.starts_with(OWN_BUDGET)) else { return Ok(()) };
    match named_budgets::remove(call, &id).await {
        Err(error) if error.status != StatusCode::CONFLICT => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Returns the spend of 30 days by end user, or `None` if records are off or incomplete.
async fn recorded_spend(call: &Call) -> Option<BTreeMap<String, Value>> {
    let rows = call.report_rows("group_by=end_user").await.ok()?;
    Some(
        rows.iter()
            .filter_map(|it| Some((it["end_user"].as_str()?.to_owned(), number(&it["cost_usd"]))))
            .collect(),
    )
}

/// Shows a customer. `recorded` is the spend of its records, if that is already known.
async fn show(call: &Call, customer: &Customer, recorded: Option<Value>) -> Reply {
    let (budgets, budget_id) = (customer.budgets(call).await?, customer.budget_id());
    let spend = match counted_spend(&budgets).or(recorded) {
        Some(spend) => spend,
        None => number(&customer.recorded(call).await["cost_usd"]),
    };
    let table = match &budget_id {
        Some(id) => named_budgets::find(call, id).await?,
        None => Value::Null,
    };
    Ok(json!({
        "user_id": customer.id,
        "alias": customer.user["display_name"],
        "blocked": budgets.iter().any(objects::is_block),
        "spend": spend,
        "budget_id": budget_id,
        "litellm_budget_table": table,
        "models": [],
        "allowed_model_region": null,
        "default_model": null,
        "object_permission_id": null,
        "object_permission": null,
    }))
}
