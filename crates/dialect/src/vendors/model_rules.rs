//! Looks up what a model accepts: the operator's overrides first, then the rows of `data/request_rules.json`.
//!
//! A row applies if the model's dialect, vendor and name match each list that the row has. For each rule the
//! first row that sets it counts, so specific rows come before general ones.

use super::name_pattern;
use crate::api_and_operation_enums::dialect::Dialect;
use quorate_domain::RequestRules;
use serde::Deserialize;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::LazyLock;

static ROWS: LazyLock<Vec<Row>> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../data/request_rules.json")).expect("a test parses the table")
});

/// The limits of [`MATCHED`]. With wildcard routes, clients choose the names.
const MATCHED_MODELS_MAX: usize = 1_024;
const MATCHED_NAME_BYTES_MAX: usize = 256;

/// The built-in rules for a model's name at each dialect and vendor.
type Matches = Vec<(Dialect, String, ModelRules<'static>)>;

thread_local! {
    /// The models that were looked up. [`ROWS`] never change and overrides are not kept, so no entry goes stale.
    static MATCHED: RefCell<BTreeMap<String, Matches>> = const { RefCell::new(BTreeMap::new()) };
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Row {
    #[serde(default)]
    dialects: Vec<Dialect>,
    #[serde(default)]
    vendors: Vec<String>,
    /// [Patterns](name_pattern) for the start of the [`family_name`]. One that ends with `$` is the whole name.
    #[serde(default)]
    models: Vec<String>,
    /// Patterns, one of which the name must also contain.
    #[serde(default)]
    containing: Vec<String>,
    /// Where the vendor documents these rules.
    #[cfg_attr(not(test), expect(dead_code, reason = "it is for readers of the table"))]
    source: String,
    #[serde(default)]
    rules: RequestRules,
    #[serde(default)]
    fact: Option<Fact>,
}

/// What only the built-in table knows about a model. [`RequestRules`] are part of the stored catalogue.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fact {
    /// It takes no schema for its response.
    NoOutputSchema,
    /// It takes Google's search and functions in one request.
    SearchWithFunctions,
    /// It thinks by default, and can be forced to call a tool only with `thinking` disabled.
    ForcedWithoutThinking,
}

impl Row {
    fn applies_to(&self, dialect: Dialect, vendor: &str, name: &str) -> bool {
        fn any<T>(list: &[T], matches: impl FnMut(&T) -> bool) -> bool {
            list.is_empty() || list.iter().any(matches)
        }
        any(&self.dialects, |listed| *listed == dialect)
            && any(&self.vendors, |listed| listed == vendor)
            && any(&self.models, |pattern| name_pattern::starts(name, pattern))
            && any(&self.containing, |pattern| name_pattern::contains(name, pattern))
    }
}

/// The rules that apply to one model, the most specific first.
#[derive(Clone, Debug)]
pub(crate) struct ModelRules<'a> {
    layers: Vec<&'a RequestRules>,
    names_model: bool,
    /// One bit for each [`Fact`].
    facts: u8,
}

impl<'a> ModelRules<'a> {
    pub(crate) fn of(
        dialect: Dialect,
        vendor: Option<&str>,
        model: &str,
        overrides: Option<&'a RequestRules>,
    ) -> Self {
        let mut rules: Self = Self::built_in(dialect, vendor.unwrap_or_default(), model);
        if let Some(overrides) = overrides {
            rules.layers.insert(0, overrides);
            rules.names_model = true;
        }
        rules
    }

    fn built_in(dialect: Dialect, vendor: &str, model: &str) -> ModelRules<'static> {
        MATCHED.with_borrow_mut(|matched| {
            let mut known = matched.get(model).into_iter().flatten();
            if let Some((.., rules)) = known.find(|it| it.0 == dialect && it.1 == vendor) {
                return rules.clone();
            }
            let rules = Self::match_rows(dialect, vendor, model);
            if matched.len() == MATCHED_MODELS_MAX {
                matched.clear();
            }
            if model.len() <= MATCHED_NAME_BYTES_MAX {
                matched.entry(model.to_owned()).or_default().push((
                    dialect,
                    vendor.to_owned(),
                    rules.clone(),
                ));
            }
            rules
        })
    }

    fn match_rows(dialect: Dialect, vendor: &str, model: &str) -> ModelRules<'static> {
        let name = family_name(model);
        let mut rules = ModelRules { layers: Vec::new(), names_model: false, facts: 0 };
        for row in ROWS.iter().filter(|row| row.applies_to(dialect, vendor, &name)) {
            rules.layers.push(&row.rules);
            rules.facts |= row.fact.map_or(0, |fact| 1 << (fact as u8));
            rules.names_model |= !row.models.is_empty();
        }
        rules
    }

    /// Adds rules for what these leave unset.
    pub(crate) fn fall_back_on(&mut self, general: Self) {
        self.layers.extend(general.layers);
    }

    /// Checks whether any rule is about this model, rather than about all of its vendor or dialect.
    pub(crate) const fn names_model(&self) -> bool {
        self.names_model
    }

    pub(crate) const fn has_fact(&self, fact: Fact) -> bool {
        self.facts & (1 << (fact as u8)) != 0
    }

    /// Returns a rule, or `None` if nothing is known about it.
    pub(crate) fn get<T>(&self, rule: impl Fn(&'a RequestRules) -> Option<T>) -> Option<T> {
        self.layers.iter().find_map(|rules| rule(rules))
    }

    /// Checks a rule that holds unless the model is known to break it.
    pub(crate) fn allows(&self, rule: impl Fn(&'a RequestRules) -> Option<bool>) -> bool {
        self.get(rule).unwrap_or(true)
    }

    /// Checks a feature that only some models are known to have.
    pub(crate) fn has(&self, rule: impl Fn(&'a RequestRules) -> Option<bool>) -> bool {
        self.get(rule).unwrap_or(false)
    }
}

/// Returns a model's name as its maker spells it, in lower case and followed by `$`.
///
/// Resellers put paths, regions and the maker before the name, and some write Claude's versions with a dot.
fn family_name(model: &str) -> String {
    let mut lower = [model.rsplit('/').next().unwrap_or(model), "$"].concat();
    lower.make_ascii_lowercase();
    // `str::find` takes longer to prepare than this takes to search a short name.
    if let Some(start) = lower.as_bytes().array_windows().position(|window| window == b"claude-") {
        return lower[start..].replace(['.', '@'], "-");
    }
    let is_qualifier = |word: &str| word.bytes().all(|byte| byte.is_ascii_alphabetic());
    let mut name = lower.as_str();
    while let Some((_, rest)) = name.split_once(['.', ':']).filter(|(word, _)| is_qualifier(word)) {
        name = rest;
    }
    let n_dropped = lower.len() - name.len();
    lower.drain(..n_dropped);
    lower
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vendors::Vendor;

    #[test]
    fn resellers_spellings_have_one_family_name() {
        for (model, name) in [
            ("anthropic/claude-sonnet-4.5", "claude-sonnet-4-5$"),
            ("claude-opus-4-5@20251101", "claude-opus-4-5-20251101$"),
            ("arn:aws:bedrock:eu:1:inference-profile/eu.anthropic.claude-haiku-4-5", "claude-haiku-4-5$"),
            ("us.amazon.nova-pro-v1:0", "nova-pro-v1:0$"),
            ("ft:gpt-4.1:acme", "gpt-4.1:acme$"),
            ("openai/GPT-5.6", "gpt-5.6$"),
        ] {
            assert_eq!(family_name(model), name);
        }
    }

    #[test]
    fn every_row_has_a_source_and_names_known_vendors() {
        for row in ROWS.iter() {
            assert!(row.source.len() > 10, "{row:?}");
            assert!(row.vendors.iter().all(|vendor| Vendor::named(vendor).is_some()), "{row:?}");
        }
    }

    #[test]
    fn a_later_version_has_the_rules_of_the_newest_in_its_family() {
        let claude =
            [(Dialect::Anthropic, "anthropic"), (Dialect::Bedrock, "bedrock"), (Dialect::OpenAi, "")];
        let gpt = [(Dialect::OpenAi, "openai"), (Dialect::OpenAi, "azure"), (Dialect::Bedrock, "bedrock")];
        let gemini =
            [(Dialect::Gemini, "gemini"), (Dialect::Gemini, "vertex"), (Dialect::OpenAi, "openrouter")];
        for (providers, newest, later) in [
            (claude, "claude-opus-5-5", "claude-opus-5-9 claude-opus-5-12 claude-opus-9 claude-opus-10-1"),
            (claude, "claude-sonnet-5-5", "claude-sonnet-6 claude-sonnet-7-20290101 claude-haiku-7"),
            (claude, "claude-fable-5-2", "claude-fable-6"),
            (gpt, "gpt-6.2-sol", "gpt-6.4-x gpt-7 gpt-8.1-sol gpt-10"),
            (gpt, "gpt-5.6-sol", "gpt-5.9 gpt-5.10"),
            (gpt, "o4-mini", "o5-mini"),
            (gemini, "gemini-4-neon", "gemini-4.5-pro gemini-6-flash gemini-10-pro"),
        ] {
            for (dialect, vendor) in providers {
                let rules = |model| {
                    let rules = ModelRules::match_rows(dialect, vendor, model);
                    (rules.layers, rules.facts)
                };
                for model in later.split(' ') {
                    assert_eq!(rules(model), rules(newest), "{model} at {vendor}");
                }
            }
        }
    }

    #[test]
    fn an_override_replaces_only_the_rules_that_it_sets() {
        let overrides = RequestRules { forced_tool: Some(true), ..RequestRules::default() };
        let rules = |overrides| ModelRules::of(Dialect::Anthropic, None, "claude-sonnet-5-5", overrides);
        assert!(!rules(None).allows(|rules| rules.forced_tool));
        assert!(rules(Some(&overrides)).allows(|rules| rules.forced_tool));
        assert_eq!(rules(Some(&overrides)).get(|rules| rules.sampling.as_deref()), Some(&[][..]));
    }

    #[test]
    fn remembered_rules_are_bounded_and_keep_no_override_or_other_provider() {
        let (model, overrides) = ("claude-sonnet-5-5", RequestRules::default());
        for (dialect, vendor) in
            [(Dialect::Anthropic, ""), (Dialect::OpenAi, ""), (Dialect::OpenAi, "mistral")]
        {
            assert_eq!(ModelRules::of(dialect, Some(vendor), model, Some(&overrides)).layers[0], &overrides);
            assert_eq!(
                ModelRules::of(dialect, Some(vendor), model, None).layers,
                ModelRules::match_rows(dialect, vendor, model).layers
            );
        }
        (0..=MATCHED_MODELS_MAX)
            .for_each(|it| drop(ModelRules::of(Dialect::OpenAi, None, &it.to_string(), None)));
        assert!(MATCHED.with_borrow(BTreeMap::len) <= MATCHED_MODELS_MAX);
    }
}
