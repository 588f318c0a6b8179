//! Expands a route whose name ends in `*` into one route for each matching model of the catalogue.

use quorate_domain::Name;
use quorate_input::Problem;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Returns the expanded routes, each with its index in the file. An explicit name or an earlier pattern takes
/// precedence.
pub(super) fn expand(
    routes: &[Value],
    providers: Option<&Value>,
    problems: &mut Vec<Problem>,
) -> Vec<(usize, Value)> {
    let mut taken: BTreeSet<_> = routes.iter().filter_map(|route| route["name"].as_str()).collect();
    let mut expanded = Vec::new();
    for (index, route) in routes.iter().enumerate() {
        let pattern =
            route["name"].as_str().filter(|name| *name != Name::CATCH_ALL_ROUTE || route["prefix"] != true);
        let Some(start) = pattern.and_then(|name| name.strip_suffix('*')) else {
            expanded.push((index, route.clone()));
            continue;
        };
        let listed = vendor_of(route, providers).into_iter().flat_map(quorate_prices::embedded_names);
        let names: Vec<_> =
            listed.filter(|name| name.starts_with(start) && Name::parse(name).is_ok()).collect();
        if names.is_empty() {
            let message = "matches no model of the catalogue: a pattern's first target is PROVIDER/*, for a provider of this file \
                 that has a vendor. For names such as openai/MODEL, write name = \"openai/\" and prefix = true";
            problems.push(Problem::new(&format!("routes[{index}]"), "name", message));
        }
        for name in names.into_iter().filter(|name| taken.insert(*name)) {
            let mut route = route.clone();
            route["name"] = json!(name);
            expanded.push((index, route));
        }
    }
    expanded
}

fn vendor_of<'a>(route: &Value, providers: Option<&'a Value>) -> Option<&'a str> {
    let target = &route["targets"][0];
    let provider = target.as_str().or(target["model"].as_str())?.trim_end_matches('*').strip_suffix('/')?;
    providers?.as_array()?.iter().find(|it| it["name"] == provider)?["vendor"].as_str()
}
