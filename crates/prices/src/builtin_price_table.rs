//! The table inside the binary. It is searched where it lies, so it costs nothing at start-up.

use crate::match_model_names;
use quorate_catalog::{Date, Listing};

/// A price file with a header line, one entry per line in the order of [`key_of`], and a closing line.
const TABLE: &str = include_str!("../data/models.json");

/// Returns the day on which the table was generated.
#[must_use]
pub fn embedded_date() -> Option<Date> {
    TABLE.strip_prefix(r#"{"date":""#)?.split('"').next()?.parse().ok()
}

/// Looks a model up by the name that its vendor accepts, ignoring case. A dated name falls back to the undated one.
#[must_use]
pub fn embedded_listing(vendor: &str, name: &str) -> Option<Listing> {
    match_model_names::candidates(name).iter().find_map(|name| exact(vendor, name))
}

/// Parses every entry.
pub fn embedded_listings() -> impl Iterator<Item = Listing> {
    entries().lines().filter_map(parse)
}

/// Lists the names of a vendor's models that are complete without settings of the operator.
pub fn embedded_names(vendor: &str) -> impl Iterator<Item = &'static str> {
    names_at(vendor).filter(move |name| exact(vendor, name).is_some_and(|it| it.context_tokens.is_some()))
}

/// Looks up a name in lower case, by binary search over the lines.
pub(crate) fn exact(vendor: &str, name: &str) -> Option<Listing> {
    let line = lines_from(vendor, name).next()?;
    let (found_vendor, found_name) = key_of(line);
    (found_vendor == vendor && found_name.eq_ignore_ascii_case(name)).then(|| parse(line))?
}

/// Lists the names of a vendor's models.
pub(crate) fn names_at(vendor: &str) -> impl Iterator<Item = &'static str> {
    lines_from(vendor, "").map(key_of).take_while(move |key| key.0 == vendor).map(|key| key.1)
}

fn entries() -> &'static str {
    let after_header = TABLE.split_once('\n').map_or("", |(_, rest)| rest);
    after_header.trim_end().strip_suffix("]}").unwrap_or_default()
}

/// Returns the lines from the first one that is not before the given key.
fn lines_from(vendor: &str, name: &str) -> std::str::Lines<'static> {
    let text = entries();
    let is_newline = |byte: &u8| *byte == b'\n';
    let (mut low, mut high) = (0, text.len());
    while low < high {
        let middle = low + (high - low) / 2;
        let start = text.as_bytes()[..middle].iter().rposition(is_newline).map_or(0, |end| end + 1);
        let line = text[start..].split_inclusive('\n').next().unwrap_or_default();
        let (line_vendor, line_name) = key_of(line);
        if (line_vendor, line_name.to_ascii_lowercase().as_str()) < (vendor, name) {
            low = start + line.len();
        } else {
            high = start;
        }
    }
    text[low..].lines()
}

/// Returns the vendor and name with which a line starts: `{"vendor":"…","name":"…"`.
fn key_of(line: &str) -> (&str, &str) {
    let mut parts = line.split('"');
    (parts.nth(3).unwrap_or_default(), parts.nth(3).unwrap_or_default())
}

fn parse(line: &str) -> Option<Listing> {
    let listing: Listing = serde_json::from_str(line.trim_end().trim_end_matches(',')).ok()?;
    Some(Listing { date: embedded_date(), ..listing })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PriceFile;

    #[test]
    fn the_table_is_a_valid_price_file_whose_every_entry_is_found() {
        let file = PriceFile::parse(TABLE, embedded_date().unwrap()).unwrap();
        assert_eq!(file.listings().count(), entries().lines().count());
        for listing in file.listings() {
            assert_eq!(embedded_listing(listing.vendor.as_str(), &listing.name).as_ref(), Some(listing));
        }
    }

    #[test]
    fn a_name_that_only_starts_like_a_known_one_is_unknown() {
        assert!(embedded_listing("openai", "GPT-6-Sol-2027-03-01").is_some());
        for (vendor, name) in [("openai", "gpt-6-sol-ultra"), ("openai", ""), ("aaa", "x"), ("zzz", "x")] {
            assert_eq!(embedded_listing(vendor, name), None, "{vendor} {name}");
        }
    }
}
