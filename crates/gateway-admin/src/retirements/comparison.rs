//! Words what routes lose when one model takes the place of another. Pure.

use crate::json_response::to_json;
use quorate_catalog::{Ability, Catalog, RouteSpec};
use quorate_domain::Tokens;
use quorate_prices::Completed;

/// Returns a warning for each way in which the new model is less than the old one.
pub(super) fn losses(old: &Completed, new: &Completed) -> Vec<String> {
    let (before, after) = (&old.spec, &new.spec);
    let mut losses = Vec::new();
    for (limit, from, to) in [
        ("context window", before.context_tokens, after.context_tokens),
        ("output limit", before.output_tokens_max, after.output_tokens_max),
    ] {
        if to < from && to != Tokens::ZERO {
            losses.push(format!("has a smaller {limit}: {} tokens instead of {}", to.get(), from.get()));
        }
    }
    // An operator's list is complete, and the catalogue's is not.
    let verb = if after.takes.is_some() { "does not take" } else { "is not known to take" };
    let lost =
        Ability::ALL.into_iter().filter(|it| takes(old, *it) == Some(true) && takes(new, *it) == Some(false));
    let lost: Vec<_> = lost.filter_map(|it| to_json(&it).as_str().map(str::to_owned)).collect();
    if !lost.is_empty() {
        losses.push(format!("{verb} {}", lost.join(", ")));
    }
    if let Some(region) = before.region.as_ref().filter(|_| before.region != after.region) {
        losses.push(format!("does not declare region {region}, so keys that require it cannot use it"));
    }
    if before.zero_retention && !after.zero_retention {
        losses.push("does not declare zero retention, so keys that require it cannot use it".to_owned());
    }
    if before.parameters.is_some() && before.parameters != after.parameters {
        losses.push(format!("does not have the parameters of {}", before.name));
    }
    losses.into_iter().map(|loss| format!("{} {loss}", after.name)).collect()
}

/// Returns whether a model has a capability, if its operator or the catalogue lists any.
fn takes(model: &Completed, ability: Ability) -> Option<bool> {
    let listed = model.listing.as_ref().map(|it| &it.capabilities).filter(|it| !it.is_empty());
    model.spec.takes.as_ref().or(listed).map(|all| all.contains(&ability))
}

/// Returns what else a change of this route brings about.
pub(super) fn side_effects(catalog: &Catalog, before: &RouteSpec, after: &RouteSpec) -> Vec<String> {
    let name = &before.name;
    let files = catalog.declarations().get(&format!("route {name}")).into_iter().flatten();
    let files = files.filter(|it| it.is_listed).map(|it| {
        format!(
            "the file {} manages route {name}: replace the model there too, or its next apply brings it back",
            it.source
        )
    });
    let starts_over = after.learns() && !before.learned_targets().eq(after.learned_targets());
    files
        .chain(starts_over.then(|| format!("route {name} goes back to its dearest target and learns anew")))
        .collect()
}
