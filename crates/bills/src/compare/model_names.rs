//! Finds the model that a billed name means.
//!
//! A vendor bills an alias under its dated name, and its console and the clouds spell that in their own ways.
//! So names are compared by their [`Words`]: `claude-haiku-4-5-20251001`, `Claude Haiku 4.5` and
//! `USE1-Claude4.5Haiku-input-tokens` are one model.

use super::meter::Meter;
use super::spend::Spend;
use super::vocabulary::{self, MODALITIES, is_in};
use super::words::{Words, is_number};
use crate::bill::Bill;
use std::collections::{BTreeMap, BTreeSet};

/// The upstream name of a wildcard model. Its row also has the requests without a model.
pub(super) const WILDCARD: &str = "*";

/// The rows that a bill's models have. An alias shares one with its snapshots.
pub(super) struct ModelNames<'a> {
    /// The provider's names for the models, each with its row.
    upstream: Vec<(Words, &'a str)>,
    /// The row of each model, by the model's name.
    models: BTreeMap<&'a str, &'a str>,
    /// The row of each billed item that has one.
    items: BTreeMap<&'a str, &'a str>,
    /// The rows that a billed item does not tell apart.
    shared: Vec<SharedRow<'a>>,
}

/// Rows that are compared as one.
struct SharedRow<'a> {
    name: String,
    rows: BTreeSet<&'a str>,
    /// One of the items that fit several of them.
    item: &'a str,
}

impl<'a> ModelNames<'a> {
    pub(super) fn new(bill: &'a Bill, spend: &'a Spend, items: &BTreeSet<&'a str>) -> Self {
        let mut names = Self::of_models(spend);
        let mut patterns: Vec<_> = bill.models.iter().collect();
        patterns.sort_by_key(|(pattern, _)| std::cmp::Reverse(pattern.len()));
        let own_words: Vec<_> = names.upstream.iter().flat_map(|(name, _)| name.words.clone()).collect();
        let mut known: BTreeSet<&str> = vocabulary::all().collect();
        known.extend(own_words.iter().map(String::as_str));
        for item in items {
            let rows = match patterns.iter().find(|(pattern, _)| matches(pattern, item)) {
                Some((_, model)) => BTreeSet::from([names.row_of_model(model).unwrap_or(model)]),
                None => names.rows_of_item(item, &known),
            };
            names.items.extend(rows.first().map(|row| (*item, *row)));
            if rows.len() > 1 {
                names.share(rows, item);
            }
        }
        names
    }

    /// Returns the row of one of the gateway's models, by its own name or by the provider's.
    pub(super) fn of_model(&self, name: &str) -> Option<&str> {
        self.row_of_model(name).map(|row| self.shown(row))
    }

    /// Returns the row of a billed item.
    pub(super) fn of_item(&self, item: &str) -> Option<&str> {
        self.items.get(item).map(|row| self.shown(row))
    }

    /// Returns a sentence for each row that several models share because a billed name is ambiguous.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.shared.iter().map(|SharedRow { name, item, .. }| {
            format!(
                "{item:?} fits several models, so they share the row {name}: `models` can name the right one"
            )
        })
    }

    fn of_models(spend: &'a Spend) -> Self {
        let charged: BTreeSet<_> =
            spend.charges.iter().filter_map(|charge| charge.model.as_deref()).collect();
        let configured =
            spend.upstream_models.iter().map(|(name, upstream)| (name.as_str(), upstream.as_str()));
        // Only its own name is left of a deleted model. That of an implied wildcard ends in a slash.
        let deleted = charged.into_iter().filter(|name| !spend.upstream_models.contains_key(*name));
        let is_any = |name: &str| name.ends_with('/') || name.ends_with("/passthrough");
        let deleted = deleted.map(|name| (name, if is_any(name) { WILDCARD } else { name }));
        let mut all: Vec<_> =
            configured.chain(deleted).map(|(name, id)| (name, id, Words::of_model(id))).collect();
        // An alias comes before its snapshots, so that they find its row.
        all.sort_by_key(|(_, id, words)| (words.snapshot.is_some(), id.len(), *id));
        let mut names = Self {
            upstream: Vec::new(),
            models: BTreeMap::new(),
            items: BTreeMap::new(),
            shared: Vec::new(),
        };
        for (name, id, words) in all {
            let row = names.rows_of_id(&words).next().unwrap_or(id);
            names.models.insert(name, row);
            names.upstream.push((words, row));
        }
        names
    }

    fn row_of_model(&self, name: &str) -> Option<&'a str> {
        self.models.get(name).copied().or_else(|| self.rows_of_id(&Words::of_model(name)).next())
    }

    fn rows_of_id(&self, id: &Words) -> impl Iterator<Item = &'a str> {
        let is_same = |words: &Words| words.is_same_model(id) && words.may_be_same_snapshot(id);
        self.upstream.iter().filter(move |(words, _)| is_same(words)).map(|(_, row)| *row)
    }

    /// Returns the rows that fit an item best. An id goes before a model's own name, and that before a meter.
    fn rows_of_item(&self, item: &str, known: &BTreeSet<&str>) -> BTreeSet<&'a str> {
        let mut by_id =
            segments(item).map(|it| self.rows_of_id(&Words::of_model(it)).collect::<BTreeSet<_>>());
        let by_name = || segments(item).find_map(|it| self.models.get(it)).map(|row| BTreeSet::from([*row]));
        by_id.find(|rows| !rows.is_empty()).or_else(by_name).unwrap_or_else(|| {
            // Azure and Google put a dash between the product, the meter and the region.
            let item = item.to_lowercase().replace(['–', '—'], "-").replace(" - ", "|");
            readings(item).iter().flat_map(|it| self.nearest(&Meter::new(segments(it), known))).collect()
        })
    }

    fn nearest(&self, meter: &Meter) -> Vec<&'a str> {
        let fitting: Vec<_> =
            self.upstream.iter().filter_map(|(words, row)| Some((meter.distance(words)?, *row))).collect();
        let least = fitting.iter().map(|(distance, _)| *distance).min();
        fitting.into_iter().filter(|(distance, _)| Some(*distance) == least).map(|(_, row)| row).collect()
    }

    fn share(&mut self, mut rows: BTreeSet<&'a str>, item: &'a str) {
        let (joined, others): (Vec<_>, _) = self.shared.drain(..).partition(|it| !it.rows.is_disjoint(&rows));
        rows.extend(joined.into_iter().flat_map(|it| it.rows));
        let name = rows.iter().copied().collect::<Vec<_>>().join(" + ");
        self.shared = others;
        self.shared.push(SharedRow { name, rows, item });
    }

    fn shown(&self, row: &'a str) -> &str {
        self.shared.iter().find(|it| it.rows.contains(row)).map_or(row, |it| &it.name)
    }
}

/// Returns an item once for each version that it names, as Google's `Gemini 3.0 / 3.1 Pro` does.
fn readings(item: String) -> Vec<String> {
    let both = item.split_once(" / ").and_then(|(left, right)| {
        let ((start, first), (second, end)) = (left.rsplit_once(' ')?, right.split_once(' ')?);
        let versions = Some([first, second]).filter(|both| both.iter().all(|it| is_number(it)))?;
        Some(versions.map(|version| format!("{start} {version} {end}")).to_vec())
    });
    both.unwrap_or_else(|| vec![item])
}

/// Returns the name of an item that no model has, without its class of tokens.
pub(super) fn unknown_name(item: &str) -> &str {
    let name = item.split_once(", ").map_or(item, |(name, _)| name);
    name.rsplit_once(' ').filter(|(_, last)| is_in(&[MODALITIES], last)).map_or(name, |(name, _)| name)
}

/// Returns whether an item is the fee of a hosted tool.
pub(super) fn is_tool_fee(item: &str) -> bool {
    let item = item.to_lowercase().replace(['_', '-'], " ");
    ["tool call", "web search", "file search", "code execution", "code interpreter", "grounding"]
        .iter()
        .any(|sign| item.contains(sign))
}

/// Returns whether an operator's pattern fits an item or one of its segments, in any case.
pub(super) fn matches(pattern: &str, item: &str) -> bool {
    let (pattern, item) = (pattern.trim().to_lowercase(), item.to_lowercase());
    segments(&item).chain([item.as_str()]).any(|text| fits(&pattern, text))
}

fn segments(item: &str) -> impl Iterator<Item = &str> {
    item.split([',', '|', '(', ')']).map(str::trim).filter(|segment| !segment.is_empty())
}

/// Returns whether a text fits a pattern in which `*` stands for any text.
fn fits(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = text.strip_circumfix(start, end);
    inner.is_some_and(|inner| {
        middle.split('*').try_fold(inner, |left, piece| Some(left.split_once(piece)?.1)).is_some()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_billed_name_finds_its_model_and_no_other() {
        let upstream = [
            "gpt-4o",
            "gpt-4o-2024-11-20",
            "o4-mini",
            "gpt-image-1",
            "ft:gpt-4.1-2025-04-14:acme::x1",
            "us.anthropic.claude-haiku-4-5-20251001-v1:0",
            "amazon.nova-2-lite-v1:0",
            "meta-llama/llama-3.3-70b-instruct:nitro",
            "my-deployment",
        ];
        let upstream_models = upstream.iter().zip(0..).map(|(it, at)| (format!("m{at}"), (*it).to_owned()));
        let spend = Spend { upstream_models: upstream_models.collect(), ..Spend::default() };
        let mut bill = Bill::of_file(Vec::new());
        bill.models.insert("5 Mini * Tokens".to_owned(), "m8".to_owned());
        for (item, expected) in [
            ("gpt-4o-2024-08-06, cached input", Some(0)),
            ("batch api | gpt-4o-2024-11-20, output", Some(0)),
            ("gpt-4o-0806-Inp-glbl Tokens | Azure OpenAI", Some(0)),
            ("gpt-4o-mini-2024-07-18, input", None),
            ("gpt-4o-audio-preview audio, input", None),
            ("ft-gpt-4o-2024-08-06, input", None),
            ("ft-gpt-4.1-2025-04-14, input", Some(4)),
            ("gpt-image-1 image, output", Some(3)),
            ("Claude Haiku 4.5, output", Some(5)),
            ("Claude Haiku 4.5 (Amazon Bedrock Edition)", Some(5)),
            ("USE1-Claude4.5Haiku-input-tokens", Some(5)),
            ("Claude Haiku 5.4", None),
            ("$0.0003 per 1K token for Nova2.0Lite-input-tokens in US East", Some(6)),
            ("meta-llama/llama-3.3-70b-instruct", Some(7)),
            ("5 mini Inp Gl 1M Tokens | Foundry Models", Some(8)),
            ("m2", Some(2)),
            ("", None),
        ] {
            let names = ModelNames::new(&bill, &spend, &[item].into());
            assert_eq!(names.of_item(item), expected.map(|at| upstream[at]), "{item}");
        }
        assert_eq!(ModelNames::new(&bill, &spend, &[].into()).of_model("m1"), Some("gpt-4o"));
    }
}
