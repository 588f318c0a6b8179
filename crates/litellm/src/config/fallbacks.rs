//! Translates fallbacks. LiteLLM follows them from one model name to the next, depth first. A route lists the
//! result of that walk, with one priority group for each step.

use super::Output;
use super::track_used_settings::Section;
use crate::parse_loose_values::{items, push, text, texts};
use crate::report::Verdict::Unsupported;
use quorate_catalog::RouteSpec;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// LiteLLM's default for `max_fallbacks`.
const DEPTH_MAX: u64 = 5;
const FOR_ALL: &str = "*";

/// One kind of fallbacks.
struct Rules<'a> {
    key: &'static str,
    /// The index of the section that has them.
    section: usize,
    by_name: BTreeMap<String, Vec<String>>,
    aliases: &'a BTreeMap<String, String>,
    depth_max: u64,
}

impl Rules<'_> {
    fn own(&self, name: &str) -> Option<&Vec<String>> {
        let others = [self.aliases.get(name).map(String::as_str), name.split_once('/').map(|it| it.1)];
        [name].into_iter().chain(others.into_iter().flatten()).find_map(|it| self.by_name.get(it))
    }

    /// Says how the walk from a name to one of its fallbacks differs from LiteLLM's, as [`differences`] does.
    fn differences(&self, name: &str, next: &String) -> impl Iterator<Item = &'static str> {
        let is_listed = self.own(name).or(self.by_name.get(FOR_ALL)).is_some_and(|it| it.contains(next));
        let phrases = [
            (self.key != "fallbacks" && !is_listed, "goes on after a second rejection of the prompt, to"),
            (
                self.aliases.get(name) == Some(next),
                "may take its fallbacks in another order once they lead back to",
            ),
        ];
        phrases.into_iter().filter_map(|(applies, phrase)| applies.then_some(phrase))
    }

    /// Lists the fallbacks of a requested name in order, each with whether it may fall back itself. A fallback
    /// also follows its `general` ones.
    fn chain(&self, name: &str, general: &Self, routes: &BTreeMap<String, Value>) -> Vec<(String, bool)> {
        // LiteLLM's depth also counts the later orders of a name, and the earlier entries of a list.
        let later_orders =
            |name: &str| routes.get(name).map_or(0, |it| group_count(it).saturating_sub(1) as u64);
        let first: Vec<_> = self.own(name).or(self.by_name.get(FOR_ALL)).into_iter().flatten().collect();
        let (mut stack, mut chain) = (vec![(first.into_iter(), later_orders(name))], Vec::new());
        while let Some((list, depth)) = stack.last_mut().filter(|_| self.depth_max > 0) {
            let Some(next) = list.find(|next| *next != name && chain.iter().all(|(seen, _)| seen != *next))
            else {
                stack.pop();
                continue;
            };
            *depth += 1;
            let (goes_on, depth) = (*depth < self.depth_max, *depth + later_orders(next));
            chain.push((next.clone(), goes_on));
            let further: Vec<_> =
                [self.own(next), general.own(next)].into_iter().flatten().flatten().collect();
            stack.extend(goes_on.then_some((further.into_iter(), depth)));
        }
        chain
    }
}

impl Output {
    pub(super) fn add_fallbacks(
        &mut self,
        sections: &mut [Section<'_>; 2],
        aliases: &BTreeMap<String, String>,
        entries: &Value,
    ) {
        let depth_max = sections[0].number("max_fallbacks", 0, "the length of chains").unwrap_or(DEPTH_MAX);
        let [general, too_long, forbidden] =
            ["fallbacks", "context_window_fallbacks", "content_policy_fallbacks"].map(|key| {
                let (section, by_name) = read_rules(sections, key);
                Rules { key, section, by_name, aliases, depth_max }
            });
        let mut problems = BTreeSet::new();
        let mut report =
            |rules: &Rules<'_>, problem: String| _ = problems.insert((rules.section, rules.key, problem));
        for (name, fallbacks) in &general.by_name {
            // In LiteLLM, a name without deployments is served by its fallbacks.
            if self.route(name).is_none() && items(entries).iter().all(|it| it["model_name"] != **name) {
                fallbacks.iter().any(|first| self.copy_route(first, name));
            }
        }
        let own: BTreeMap<_, _> = self.routes().map(|it| (public_name(it), it.clone())).collect();
        if general.by_name.contains_key(FOR_ALL) && !own.contains_key(FOR_ALL) {
            report(
                &general,
                "the default fallbacks do not serve an unknown model name, which gets 404".to_owned(),
            );
        }
        for route in self.routes() {
            let name = public_name(route);
            for (rules, list) in
                [(&general, None), (&too_long, Some("context_window")), (&forbidden, Some("content_policy"))]
            {
                for (next, goes_on) in rules.chain(&name, &general, &own) {
                    let Some(fallback) = own.get(&next).filter(|_| !next.contains('*')) else {
                        report(rules, format!("{next} is not among the imported model names"));
                        continue;
                    };
                    if !append(route, list, items(&fallback["targets"])) {
                        report(
                            rules,
                            format!("{name} keeps only its first {} targets", RouteSpec::TARGETS_MAX),
                        );
                    }
                    differences(route, fallback, goes_on)
                        .chain(rules.differences(&name, &next))
                        .for_each(|it| report(rules, format!("{name} {it} {next}")));
                    for other in [&too_long, &forbidden].into_iter().filter(|it| it.key != rules.key) {
                        if other.own(&next).is_some_and(|it| other.own(&name) != Some(it)) {
                            report(other, format!("{name} does not use those of its fallback {next}"));
                        }
                    }
                }
            }
            if group_count(route) > 1 || !route["fallbacks"].is_null() {
                route["fall_back_on_any_error"] = json!(true);
            }
        }
        problems
            .into_iter()
            .for_each(|(section, key, problem)| sections[section].note(Unsupported, key, problem));
    }
}

/// Says how a route treats a fallback differently from LiteLLM. The two names go around each phrase.
fn differences(route: &Value, fallback: &Value, goes_on: bool) -> impl Iterator<Item = &'static str> {
    let phrases = [
        (fallback["retries"] != route["retries"], "uses its own num_retries for its fallback"),
        // LiteLLM reaches those only while the first order cools down.
        (!goes_on && group_count(fallback) > 1, "goes beyond max_fallbacks for the later orders of"),
    ];
    phrases.into_iter().filter_map(|(applies, phrase)| applies.then_some(phrase))
}

/// Returns the rules of the first section that has any, and its index. The first rule for a name counts.
fn read_rules(sections: &mut [Section<'_>; 2], key: &str) -> (usize, BTreeMap<String, Vec<String>>) {
    let is_general = key == "fallbacks";
    let target = if is_general {
        "later priority groups; a chain visits each deployment once"
    } else {
        "routes.fallbacks; if all fail, the client gets the first error"
    };
    let written = sections.each_mut().map(|it| it.take(key, target).unwrap_or_default());
    let index = usize::from(items(&written[0]).is_empty());
    let defaults =
        sections.iter_mut().filter(|_| is_general).filter_map(|it| it.take("default_fallbacks", target));
    let bare: Value = items(&written[index]).iter().filter(|it| it.is_string()).cloned().collect();
    let mut rules = BTreeMap::new();
    for (name, fallbacks) in items(&written[index]).iter().filter_map(Value::as_object).flatten() {
        rules.entry(name.clone()).or_insert_with(|| texts(fallbacks));
    }
    for names in [bare].into_iter().chain(defaults).filter(|it| !items(it).is_empty()) {
        rules.entry(FOR_ALL.to_owned()).or_insert_with(|| texts(&names));
    }
    (index, rules)
}

fn public_name(route: &Value) -> String {
    let name = text(&route["name"]);
    if route["prefix"] == true && name != FOR_ALL { name + "*" } else { name }
}

fn group_count(route: &Value) -> usize {
    items(&route["targets"]).iter().map(priority).collect::<BTreeSet<_>>().len()
}

fn priority(target: &Value) -> u64 {
    target["priority"].as_u64().unwrap_or(0)
}

/// Appends another route's targets to this route's targets, or to one list of its fallbacks. Returns whether
/// all of them fit.
fn append(route: &mut Value, list: Option<&str>, targets: &[Value]) -> bool {
    let all = match list {
        Some(list) => &mut route["fallbacks"][list],
        None => &mut route["targets"],
    };
    let is_new = |new: &&Value| items(all).iter().all(|it| *it.get("model").unwrap_or(it) != new["model"]);
    let mut new: Vec<_> = targets.iter().filter(is_new).cloned().collect();
    new.sort_by_key(priority);
    let first = items(all).iter().map(priority).max().unwrap_or(0) + 1;
    for (group, number) in new.chunk_by(|one, other| priority(one) == priority(other)).zip(first..) {
        for mut target in group.iter().cloned() {
            if items(all).len() == RouteSpec::TARGETS_MAX {
                return false;
            }
            target["priority"] = json!(number);
            push(all, if list.is_some() { target["model"].take() } else { target });
        }
    }
    true
}
