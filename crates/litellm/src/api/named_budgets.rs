//! The `/budget` routes. As in LiteLLM, each key and customer with a `budget_id` has those limits for itself.

use super::admin_api_bridge::{ApiError, Call, Reply, escaped, not_found, optional, random_id};
use super::budgets;
use super::customer_store::{Customer, check_scope, create_organisation};
use crate::customer_objects::{BudgetLink, ORGANISATION, budget_id, team_name};
use crate::limits::{self, FIELDS};
use crate::parse_loose_values::{items, text, texts};
use http::StatusCode;
use serde_json::{Value, json};

/// The most times that limits are copied again because the budget has changed meanwhile.
const COPIES_MAX: usize = 8;

pub(super) async fn create(call: Call) -> Reply {
    call.accept_only(&[FIELDS, "budget_id"])?;
    let id = call.text("budget_id").map_or_else(random_id, Ok)?;
    add(&call, &id).await?;
    // A key or a customer may have named it before it had its limits.
    copy_to_holders(&call, &id).await
}

pub(super) async fn update(call: Call) -> Reply {
    call.accept_only(&[FIELDS, "budget_id"])?;
    change(&call, &call.required("budget_id")?, &call.input).await
}

pub(super) async fn info(call: Call) -> Reply {
    let (ids, mut found) = (texts(&call.input["budgets"]), Vec::new());
    ids.first().ok_or("budgets is missing")?;
    for id in &ids {
        found.extend(optional(find(&call, id).await)?);
    }
    Ok(found.into())
}

pub(super) async fn list(call: Call) -> Reply {
    check_scope(&call).await?;
    let is_budget =
        |it: &Value| it["organisation"] == ORGANISATION && budget_id(&text(&it["name"])).is_some();
    let mut shown = Vec::new();
    for team in call.all("/teams", "", is_budget).await? {
        shown.push(show(&call, &team).await?);
    }
    Ok(shown.into())
}

pub(super) async fn settings(call: Call) -> Reply {
    let budget = optional(find(&call, &call.required("budget_id")?).await)?.unwrap_or_default();
    let describe = |field| {
        let kind = match field {
            "max_budget" => "Float",
            "budget_duration" => "String",
            _ => "Integer",
        };
        json!({
            "field_name": field,
            "field_type": kind,
            "field_description": "",
            "field_value": budget[field],
            "field_default_value": null,
            "stored_in_db": true,
        })
    };
    Ok(limits::fields().map(describe).collect())
}

pub(super) async fn delete(call: Call) -> Reply {
    remove(&call, &call.required("id")?).await
}

/// Creates a budget with the request's limit fields.
pub(super) async fn add(call: &Call, id: &str) -> Reply<()> {
    budgets::read(&call.input)?;
    if optional(find(call, id).await)?.is_some() {
        return Err(format!("the budget {id} already exists").into());
    }
    create_organisation(call).await?;
    call.save("/teams", json!({ "name": team_name(id)?, "organisation": ORGANISATION })).await?;
    // Every field is written, because an earlier team of this name may have left its budgets.
    write(call, id, &BudgetLink::default().inherited(&call.input)).await
}

/// Changes a budget and all its holders, which keep their spend. Repeating an interrupted call completes it.
pub(super) async fn change(call: &Call, id: &str, fields: &Value) -> Reply {
    find(call, id).await?;
    write(call, id, fields).await?;
    copy_to_holders(call, id).await
}

/// Deletes a budget without holders, and returns it. LiteLLM would leave the holders unlimited.
pub(super) async fn remove(call: &Call, id: &str) -> Reply {
    let Some(budget) = optional(find(call, id).await)? else { return Ok(Value::Null) };
    let ((keys, customers), team) = (holders(call, id).await?, team_name(id)?);
    if !(keys.is_empty() && customers.is_empty()) {
        let message = format!(
            "the budget {id} still limits {} keys and {} customers: change their budget_id first",
            keys.len(),
            customers.len()
        );
        return Err(ApiError { status: StatusCode::CONFLICT, message });
    }
    let limits = budgets::of(call, &format!("team:{team}")).await?;
    call.send("DELETE", &format!("/teams/{}", escaped(&team)), &Value::Null).await?;
    budgets::delete(call, items(&limits)).await.map(|()| budget)
}

/// Returns a budget as LiteLLM shows it.
pub(super) async fn find(call: &Call, id: &str) -> Reply {
    check_scope(call).await?;
    let team = optional(call.get(&format!("/teams/{}", escaped(&team_name(id)?))).await)?;
    let team = team.filter(|it| it["organisation"] == ORGANISATION);
    show(call, &team.ok_or_else(|| not_found(&format!("the budget {id}")))?).await
}

/// Runs `copy` until the budget is the same before and after, so that the last of concurrent updates wins.
pub(super) async fn copy_latest<F: Future<Output = Reply<()>>>(
    call: &Call,
    id: &str,
    copy: impl Fn(Value) -> F,
) -> Reply {
    let mut budget = find(call, id).await?;
    for _ in 0..COPIES_MAX {
        copy(budget.clone()).await?;
        let copied = std::mem::replace(&mut budget, find(call, id).await?);
        if limits::fields().all(|field| copied[field] == budget[field]) {
            return Ok(budget);
        }
    }
    Err(ApiError {
        status: StatusCode::CONFLICT,
        message: format!("the budget {id} keeps changing: try again"),
    })
}

/// Gives a key the limits that it takes from a budget.
pub(super) async fn copy_to_key(call: &Call, key: &Value, budget: Value) -> Reply<()> {
    budgets::write(call, &format!("key:{}", key["id"]), &BudgetLink::of(key).inherited(&budget), None).await
}

async fn copy_to_holders(call: &Call, id: &str) -> Reply {
    copy_latest(call, id, |budget| async move {
        let (keys, customers) = holders(call, id).await?;
        // Each is read again, because it may have got another budget while the others were written.
        for key in &keys {
            let key = call.get(&format!("/keys/{}", key["id"])).await?;
            if BudgetLink::of(&key).budget_id.as_deref() == Some(id) {
                copy_to_key(call, &key, budget.clone()).await?;
            }
        }
        for user in &customers {
            let user = call.get(&format!("/users/{}", escaped(&text(&user["name"])))).await?;
            if let Some(customer) =
                Customer::of_user(&user).filter(|it| it.budget_id().as_deref() == Some(id))
            {
                customer.set_limits(call, &budget, None).await?;
            }
        }
        Ok(())
    })
    .await
}

/// Returns the keys and the customers' users that name a budget.
async fn holders(call: &Call, id: &str) -> Reply<(Vec<Value>, Vec<Value>)> {
    let team = team_name(id)?;
    let holds = |key: &Value| key["state"] != "revoked" && texts(&key["tags"]).contains(&team);
    Ok((call.all("/keys", &team, holds).await?, call.all("/users", &team, |it| it["team"] == team).await?))
}

async fn write(call: &Call, id: &str, fields: &Value) -> Reply<()> {
    budgets::write(call, &format!("team:{}", team_name(id)?), fields, Some(&Value::Null)).await
}

async fn show(call: &Call, team: &Value) -> Reply {
    let name = text(&team["name"]);
    let mut shown = json!({
        "budget_id": budget_id(&name),
        "soft_budget": null,
        "model_max_budget": null,
        "created_at": team["created_at"],
        "updated_at": team["updated_at"],
    });
    let subject = format!("team:{name}");
    budgets::show(&mut shown, &subject, &budgets::of(call, &subject).await?);
    shown.as_object_mut().and_then(|fields| fields.remove("spend"));
    Ok(shown)
}
