//! Puts one model in the place of another in a route. Pure.

use quorate_catalog::{Fallbacks, RouteSpec, Strategy, Target};
use quorate_domain::Name;

/// Returns the route with `new` in each place of `old`, or `None` if it does not name `old`.
///
/// # Errors
/// Both are targets, for different requests.
pub(super) fn replaced(route: &RouteSpec, old: &Name, new: &Name) -> Result<Option<RouteSpec>, String> {
    let mut spec = route.clone();
    let position = |name: &Name| route.targets.iter().position(|target| target.model == *name);
    match (position(old), position(new)) {
        (Some(of_old), Some(of_new)) => merge(&mut spec, of_old.min(of_new), of_old.max(of_new), new)?,
        (Some(of_old), None) => spec.targets[of_old].model = new.clone(),
        (None, _) => {}
    }
    let Fallbacks { context_window, content_policy, budget } = &mut spec.fallbacks;
    for models in [context_window, content_policy, budget].into_iter().filter(|it| it.contains(old)) {
        models.iter_mut().filter(|model| *model == old).for_each(|model| *model = new.clone());
        let mut is_first = true;
        models.retain(|model| model != new || std::mem::take(&mut is_first));
    }
    spec.shadow.iter_mut().filter(|it| it.model == *old).for_each(|it| it.model = new.clone());
    if spec == *route {
        return Ok(None);
    }
    // Copies of requests to a model that now serves them would only add cost.
    let is_target = spec.targets.iter().any(|target| target.model == *new);
    spec.shadow.take_if(|shadow| is_target && shadow.model == *new);
    Ok(Some(spec))
}

/// Makes two targets one, which gets the requests of both.
fn merge(route: &mut RouteSpec, first: usize, second: usize, model: &Name) -> Result<(), String> {
    let other = route.targets.remove(second);
    let (is_ordered, own) = (route.strategy == Strategy::Ordered, &mut route.targets[first]);
    let Target { weight, priority, .. } = other;
    if *own != (Target { model: own.model.clone(), weight: own.weight, priority: own.priority, ..other }) {
        return Err(format!(
            "route {} has both models as targets, with different conditions: edit that route first",
            route.name
        ));
    }
    own.model = model.clone();
    if priority.unwrap_or(0) < own.priority.unwrap_or(0) {
        (own.weight, own.priority) = (weight, priority);
    } else if priority.unwrap_or(0) == own.priority.unwrap_or(0) && !is_ordered {
        own.weight = own.weight.saturating_add(weight);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn route(mut fields: Value) -> RouteSpec {
        fields["name"] = json!("r");
        serde_json::from_value(fields).unwrap()
    }

    fn rewritten(fields: Value) -> Result<Option<RouteSpec>, String> {
        replaced(&route(fields), &Name::parse("old").unwrap(), &Name::parse("new").unwrap())
    }

    #[test]
    fn a_route_without_the_model_stays_as_it_is() {
        let shadow = json!({ "model": "new", "percent": 5 });
        assert_eq!(rewritten(json!({ "targets": [{ "model": "new" }], "shadow": shadow })), Ok(None));
    }

    #[test]
    fn a_model_that_is_already_there_takes_the_better_place_and_both_weights() {
        let before = json!({
            "strategy": "weighted",
            "targets": [{ "model": "old", "weight": 90 }, { "model": "x" }, { "model": "new", "weight": 9 }],
            "fallbacks": { "budget": ["old", "x", "new"] },
            "shadow": { "model": "new", "percent": 5 },
        });
        let after = json!({
            "strategy": "weighted",
            "targets": [{ "model": "new", "weight": 99 }, { "model": "x" }],
            "fallbacks": { "budget": ["new", "x"] },
        });
        assert_eq!(rewritten(before), Ok(Some(route(after))));
    }

    #[test]
    fn targets_for_different_requests_are_not_merged() {
        let targets = json!([{ "model": "old", "tags": ["prod"] }, { "model": "new" }]);
        assert!(rewritten(json!({ "targets": targets })).unwrap_err().contains("different conditions"));
    }
}
