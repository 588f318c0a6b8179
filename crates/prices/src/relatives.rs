//! Gives a new model the limits that its source lacks, from the nearest version of its family.

use crate::fill_model_defaults::{has_output, is_text_model};
use crate::price_list::PriceList;
use quorate_catalog::Listing;
use quorate_domain::Tokens;
use std::collections::BTreeMap;

/// The start of the label of a limit that comes from a relative.
const LABEL: &str = "assumed from ";

/// The names of each family with their versions, in the order of the versions.
type Families = BTreeMap<String, Vec<(Vec<u16>, String)>>;

/// The families of a catalogue. It reads each vendor's names once.
pub(crate) struct Relatives<'a> {
    list: &'a PriceList,
    vendors: BTreeMap<String, Families>,
}

impl<'a> Relatives<'a> {
    pub(crate) const fn of(list: &'a PriceList) -> Self {
        Self { list, vendors: BTreeMap::new() }
    }

    /// Fills in the context window and the output limit of a model that generates text.
    pub(crate) fn fill_limits(&mut self, listing: &mut Listing) {
        let is_text = is_text_model(&listing.price) || listing.context_tokens.is_some();
        if has_limits(listing) || !generates_text(listing) || !is_text {
            return;
        }
        let (list, vendor) = (self.list, listing.vendor.as_str());
        let families =
            self.vendors.entry(vendor.to_owned()).or_insert_with(|| families_of(list.names_at(vendor)));
        let (names, version) = split(&listing.name.to_ascii_lowercase());
        let relative = names.iter().filter_map(|family| families.get(family)).find_map(|members| {
            let (older, newer) =
                members.split_at(members.partition_point(|it| version.is_empty() || it.0 <= version));
            let mut nearest =
                older.iter().rev().chain(newer).filter_map(|(_, name)| list.exact(vendor, name));
            nearest.find(|it| generates_text(it) && has_limits(it))
        });
        relative.into_iter().for_each(|relative| take_limits(listing, &relative));
    }
}

/// Gives each of a vendor's models that has only a context window the output limit of its predecessor.
pub(crate) fn fill_output_limits(table: &mut BTreeMap<(String, String), Listing>, vendor: &str) {
    let key = |name: &str| (vendor.to_owned(), name.to_owned());
    let at_vendor = || table.iter().filter(|(key, it)| key.0 == vendor && generates_text(it));
    let families = families_of(at_vendor().filter(|(_, it)| has_limits(it)).map(|(key, _)| key.1.clone()));
    let lacking = at_vendor().filter(|(_, it)| it.context_tokens.is_some() && !has_limits(it));
    let predecessors = lacking.filter_map(|((_, name), _)| {
        let ([family, _], version) = split(name);
        let (_, predecessor) = families.get(&family)?.iter().rfind(|(own, _)| *own <= version)?;
        Some((key(name), table.get(&key(predecessor))?.clone()))
    });
    for (key, predecessor) in predecessors.collect::<Vec<_>>() {
        table.entry(key).and_modify(|listing| take_limits(listing, &predecessor));
    }
}

fn generates_text(listing: &Listing) -> bool {
    has_output(&listing.price) && listing.price.image_output.is_none()
}

const fn has_limits(listing: &Listing) -> bool {
    listing.context_tokens.is_some() && listing.output_tokens_max.is_some()
}

fn take_limits(listing: &mut Listing, relative: &Listing) {
    let noted = listing.other_sources.entry(format!("{LABEL}{}", relative.name)).or_default();
    if listing.context_tokens.is_none() {
        listing.context_tokens = relative.context_tokens.max(listing.output_tokens_max);
        noted.insert("context_tokens".to_owned());
    }
    if listing.output_tokens_max.is_none() {
        listing.output_tokens_max = relative.output_tokens_max.min(listing.context_tokens);
        noted.insert("output_tokens_max".to_owned());
    }
}

/// Returns an entry's output limit, unless it is a guess that the vendor may not enforce.
#[must_use]
pub fn published_output_max(listing: &Listing) -> Option<Tokens> {
    listing.output_tokens_max.filter(|_| !is_guessed(listing, "output_tokens_max"))
}

/// Returns whether a limit is assumed, and not from a source.
pub(crate) fn is_guessed(listing: &Listing, path: &str) -> bool {
    let is_of_relative = |source: &str| source.strip_prefix(LABEL).is_some_and(|name| !name.contains(' '));
    listing.other_sources.iter().any(|(source, paths)| is_of_relative(source) && paths.contains(path))
}

fn families_of(all: impl IntoIterator<Item = String>) -> Families {
    let mut families = Families::new();
    for name in all {
        let (names, version) = split(&name);
        for family in names {
            families.entry(family).or_default().push((version.clone(), name.clone()));
        }
    }
    families.values_mut().for_each(|members| members.sort_unstable());
    families
}

/// Splits a name into its narrow and its wide family, and its version. For `claude-opus-5-9` these are
/// `claude-opus`, `claude-*` and 5.9.
fn split(name: &str) -> ([String; 2], Vec<u16>) {
    let is_number = |word: &&str| word.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let (numbers, words): (Vec<_>, Vec<_>) = name.split(['-', '@']).partition(is_number);
    // A longer number begins a date.
    let parts = numbers.iter().flat_map(|number| number.split('.')).take_while(|part| part.len() < 4);
    let wide = format!("{}-*", words.first().unwrap_or(&""));
    ([words.join("-"), wide], parts.filter_map(|part| part.parse().ok()).collect())
}
