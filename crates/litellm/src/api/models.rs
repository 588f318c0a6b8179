//! The `/model` routes and `/health`. A deployment is one target of a route, and its id is the model's name.

use super::admin_api_bridge::{Call, Reply, escaped, not_found, number, optional, random_id};
use crate::config;
use crate::parse_loose_values::{items, push, text};
use crate::report::Verdict;
use serde_json::{Value, json};

pub(super) async fn names(call: Call) -> Reply {
    let routes = call.all("/routes", "", |_| true).await?;
    let data = routes
        .iter()
        .map(|it| json!({ "id": public_name(it), "object": "model", "created": 0, "owned_by": "quorate" }));
    Ok(json!({ "object": "list", "data": data.collect::<Value>() }))
}

pub(super) async fn info(call: Call) -> Reply {
    let mut all = deployments(&call).await?;
    all.retain(|it| call.text("litellm_model_id").is_none_or(|id| it["model_info"]["id"] == id));
    Ok(json!({ "data": all }))
}

pub(super) async fn groups(call: Call) -> Reply {
    let mut all = deployments(&call).await?;
    all.retain(|it| call.text("model_group").is_none_or(|name| it["model_name"] == name));
    let groups = all.chunk_by(|one, other| one["model_name"] == other["model_name"]).map(|group| {
        let mut shown = group[0]["model_info"].clone();
        shown["model_group"] = group[0]["model_name"].clone();
        shown["providers"] =
            group.iter().filter_map(|it| it["model_info"]["litellm_provider"].as_str()).collect();
        shown
    });
    Ok(json!({ "data": groups.collect::<Value>() }))
}

/// Reports what this node has observed. Unlike LiteLLM, it sends no paid requests.
pub(super) async fn health(call: Call) -> Reply {
    let all = call.all("/health", "", |_| true).await?;
    let (good, bad): (Vec<_>, Vec<_>) =
        all.iter().partition(|it| it["state"] == "healthy" || it["state"] == "unused");
    Ok(
        json!({ "healthy_endpoints": good, "unhealthy_endpoints": bad, "healthy_count": good.len(), "unhealthy_count": bad.len() }),
    )
}

pub(super) async fn create(call: Call) -> Reply {
    let id = call.input["model_info"]["id"].as_str().map_or_else(random_id, |id| Ok(id.to_owned()))?;
    for table in ["models", "providers"] {
        if optional(call.get(&format!("/{table}/{}", escaped(&id))).await)?.is_some() {
            return Err(format!("the id {id} is taken").into());
        }
    }
    write(&call, &id, &call.required("model_name")?).await
}

/// Replaces a deployment that `/model/new` created.
pub(super) async fn update(call: Call) -> Reply {
    let id = call.input["model_info"]["id"]
        .as_str()
        .map_or_else(|| call.required("id"), |id| Ok(id.to_owned()))?;
    let (routes, provider) =
        (routes_of(&call, &id).await?, call.get(&format!("/providers/{}", escaped(&id))).await?);
    let name = public_name(routes.first().ok_or_else(|| not_found("the model"))?);
    let lacks_key = !provider["credential"].is_null()
        && provider["auth"].is_null()
        && call.input["litellm_params"]["api_key"].is_null();
    if lacks_key || call.text("model_name").is_some_and(|it| it != name) {
        return Err("an update replaces all litellm_params, api_key included, and keeps model_name".into());
    }
    write(&call, &id, &name).await
}

pub(super) async fn delete(call: Call) -> Reply {
    let id = call.required("id")?;
    let path = format!("/models/{}", escaped(&id));
    let model = call.get(&path).await?;
    // The provider is deleted last, and its refusal would leave half a deployment.
    let jobs = call.all("/jobs", &id, |job| job["provider"] == id && model["provider"] == id).await?;
    if !jobs.is_empty() {
        let ids = jobs.iter().filter_map(|job| job["id"].as_str()).collect::<Vec<_>>().join(", ");
        return Err(format!("{id} is still used by open jobs: {ids}; see `quorate job cancel`").into());
    }
    for mut route in routes_of(&call, &id).await? {
        route["targets"] = items(&route["targets"]).iter().filter(|it| it["model"] != id).cloned().collect();
        write_route(&call, route).await?;
    }
    call.send("DELETE", &path, &Value::Null).await?;
    if model["provider"] == id {
        call.send("DELETE", &format!("/providers/{}", escaped(&id)), &Value::Null).await?;
    }
    Ok(json!({ "message": format!("Model: {id} deleted successfully") }))
}

/// Writes a provider and a model, both called `id`, and makes the model a target of the route.
async fn write(call: &Call, id: &str, name: &str) -> Reply {
    let entry = json!({ "model_name": name, "litellm_params": call.input["litellm_params"], "model_info": call.input["model_info"] });
    let (mut objects, report, _) =
        config::translate_with_rules(&json!({ "model_list": [entry] }), &|_| None, &call.catalogue());
    let findings = report.0.iter().filter(|it| it.verdict == Verdict::Unsupported);
    let warnings: Vec<_> = findings
        .filter_map(|it| Some(format!("model{}: {}", it.setting.strip_prefix("model_list[0]")?, it.note)))
        .collect();
    let Some(new) = objects["routes"].get(0).cloned() else { return Err(warnings.join("; ").into()) };
    let existing = optional(call.get(&format!("/routes/{}", escaped(&text(&new["name"])))).await)?;
    for pointer in ["/providers/0/name", "/models/0/name", "/models/0/provider"] {
        objects.pointer_mut(pointer).into_iter().for_each(|name| *name = json!(id));
    }
    objects["budgets"]
        .as_array_mut()
        .into_iter()
        .flatten()
        .for_each(|it| it["subject"] = json!(format!("model:{id}")));
    call.send(
        "POST",
        "/apply",
        &["providers", "models", "budgets"].into_iter().map(|it| (it, items(&objects[it]))).collect(),
    )
    .await?;

    for old in items(&super::budgets::of(call, &format!("model:{id}")).await?) {
        if items(&objects["budgets"]).iter().all(|new| new["unit"] != old["unit"]) {
            call.send("DELETE", &format!("/budgets/{}", old["id"]), &Value::Null).await?;
        }
    }

    // LiteLLM's `default_on` guardrails are those that every route has.
    let routes = call.all("/routes", "", |_| true).await?;
    let is_shared = |name: &&Value| routes.iter().all(|it| items(&it["guardrails"]).contains(name));
    let guardrails: Vec<_> =
        routes.iter().take(1).flat_map(|it| items(&it["guardrails"])).filter(is_shared).collect();
    let mut route = existing.unwrap_or_else(
        || json!({ "name": new["name"], "prefix": new["prefix"] == true, "strategy": "weighted", "retries": new["retries"], "guardrails": guardrails }),
    );
    route["targets"] = items(&route["targets"]).iter().filter(|it| it["model"] != id).cloned().collect();
    push(
        &mut route["targets"],
        json!({ "model": id, "weight": new["targets"][0]["weight"].as_u64().unwrap_or(1), "priority": new["targets"][0]["priority"] }),
    );
    write_route(call, route).await?;
    let params = json!({ "model": call.input["litellm_params"]["model"] });
    Ok(
        json!({ "model_id": id, "model_name": name, "litellm_params": params, "model_info": { "id": id }, "warnings": warnings }),
    )
}

/// Creates, changes or deletes a route, unless it has changed since it was read.
async fn write_route(call: &Call, mut route: Value) -> Reply {
    if route["revision"].is_null() {
        return call.send("POST", "/routes", &route).await;
    }
    let path = format!("/routes/{}?expected_revision={}", escaped(&text(&route["name"])), route["revision"]);
    route
        .as_object_mut()
        .into_iter()
        .for_each(|fields| fields.retain(|name, _| name != "revision" && !name.ends_with("_at")));
    call.send(if items(&route["targets"]).is_empty() { "DELETE" } else { "PUT" }, &path, &route).await
}

async fn routes_of(call: &Call, model: &str) -> Reply<Vec<Value>> {
    call.all("/routes", model, |route| items(&route["targets"]).iter().any(|it| it["model"] == model)).await
}

/// A client key sees only the names that it may use.
async fn deployments(call: &Call) -> Reply<Vec<Value>> {
    if let Some(own) = call.own_key().await {
        let show = |name| json!({ "model_name": name, "litellm_params": { "model": name }, "model_info": { "id": name } });
        return Ok(items(&own["models"]).iter().map(show).collect());
    }
    let (routes, models) =
        (call.all("/routes", "", |_| true).await?, call.all("/models", "", |_| true).await?);
    let providers = call.all("/providers", "", |_| true).await?;
    let targets =
        routes.iter().flat_map(|route| items(&route["targets"]).iter().map(move |target| (route, target)));
    let shown = targets.filter(|(_, target)| target["weight"] != 0).filter_map(|(route, target)| {
        let model = models.iter().find(|it| it["name"] == target["model"])?;
        let provider = providers.iter().find(|it| it["name"] == model["provider"])?;
        let vendor = provider["vendor"].as_str().or(provider["dialect"].as_str())?;
        let per_token = |rate: &str| number(&json!(format!("{}e-6", text(&model["price"][rate]))));
        Some(json!({
            "model_name": public_name(route),
            "litellm_params": { "model": format!("{vendor}/{}", text(&model["upstream_model"])), "api_base": provider["base_url"] },
            "model_info": {
                "id": model["name"],
                "litellm_provider": vendor,
                "input_cost_per_token": per_token("input"),
                "output_cost_per_token": per_token("output"),
                "max_input_tokens": model["context_tokens"],
                "max_output_tokens": model["output_tokens_max"],
                "created_at": model["created_at"],
                "updated_at": model["updated_at"],
            },
        }))
    });
    Ok(shown.collect())
}

fn public_name(route: &Value) -> String {
    text(&route["name"]) + if route["prefix"] == true && route["name"] != "*" { "*" } else { "" }
}
