//! Price files: Quorate's own format in JSON or TOML, and the JSON files of genai-prices and LiteLLM.

use crate::import::Imported;
use crate::json::{from_json, to_json};
use crate::match_model_names::key;
use crate::price_list::table_name;
use crate::{PriceFileError, import};
use quorate_catalog::{Date, Listing};
use quorate_domain::Tokens;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// An entry's vendor, and its name in lower case.
type Key = (String, String);

/// The entries of a price file, each checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PriceFile {
    listings: BTreeMap<Key, Box<Listing>>,
    /// The entries of a foreign format that were left out because a price is missing or null.
    unpriced: BTreeSet<Key>,
    /// The names that are only resellers' spellings.
    aliases: BTreeSet<Key>,
    /// Whether it has the format of genai-prices or LiteLLM.
    is_published: bool,
}

/// The top level of a JSON file. Its entries are decoded one at a time, because a whole tree of LiteLLM's file
/// would take more memory than an idle node has.
enum Outline<'a> {
    Providers(Vec<&'a RawValue>),
    Litellm(BTreeMap<String, &'a RawValue>),
    Own(Value),
}

impl PriceFile {
    /// Reads a file in any of the known formats. `today` is the date of a file that has none.
    ///
    /// # Errors
    /// The file has another format, a malformed entry, or no price above zero.
    pub fn parse(text: &str, today: Date) -> Result<Self, PriceFileError> {
        let (mut aliases, mut is_published) = (BTreeSet::new(), true);
        let Imported { listed, unpriced } = match Outline::of(text.trim_start_matches('\u{feff}'))? {
            Outline::Providers(providers) => {
                let Imported { listed, unpriced } =
                    import::genai::listings(providers.into_iter().map(tree), today)?;
                let of_resellers = listed.iter().filter(|it| it.is_alias).map(|it| key(&it.listing));
                aliases.extend(of_resellers.filter(|key| import::FULLY_NAMED.contains(&key.0.as_str())));
                Imported {
                    listed: listed.into_iter().map(|named| Box::new(named.listing)).collect(),
                    unpriced,
                }
            }
            Outline::Litellm(entries) => {
                import::litellm::listings(entries.iter().map(|(key, it)| (key, tree(it))), today)?
            }
            Outline::Own(value) => {
                is_published = false;
                Imported {
                    listed: own_format(value, today)?.into_iter().map(Box::new).collect(),
                    unpriced: BTreeSet::new(),
                }
            }
        };
        if !listed.iter().any(|listing| import::has_base_price(&listing.price)) {
            return Err(match unpriced.first().cloned().or_else(|| listed.first().map(|it| key(it))) {
                Some((vendor, name)) => PriceFileError::Entry {
                    entry: format!("{vendor}/{name}"),
                    problem: "its input or output price is missing, null or zero".to_owned(),
                },
                None => PriceFileError::File("it has no entries under `models`".to_owned()),
            });
        }
        let listings = listed.into_iter().map(|listing| (key(&listing), listing)).collect();
        Ok(Self { listings, unpriced, aliases, is_published })
    }

    /// Lists the entries, by vendor and name.
    pub fn listings(&self) -> impl Iterator<Item = &Listing> {
        self.listings.values().map(AsRef::as_ref)
    }

    /// Lists the entries that were left out because they lack a price, as `VENDOR/NAME`.
    pub(crate) fn unpriced(&self) -> impl Iterator<Item = String> {
        self.unpriced.iter().map(|(vendor, name)| format!("{vendor}/{name}"))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.listings.keys()
    }

    pub(crate) fn get(&self, key: &Key) -> Option<&Listing> {
        self.listings.get(key).map(AsRef::as_ref)
    }

    pub(crate) fn is_alias(&self, key: &Key) -> bool {
        self.aliases.contains(key)
    }

    pub(crate) const fn is_published(&self) -> bool {
        self.is_published
    }
}

impl<'a> Outline<'a> {
    fn of(text: &'a str) -> Result<Self, PriceFileError> {
        let invalid = |error| PriceFileError::File(format!("invalid JSON: {error}"));
        let start: String = text.chars().filter(|letter| !letter.is_whitespace()).take(2).collect();
        if start.starts_with('{') {
            let entries: BTreeMap<String, &RawValue> = serde_json::from_str(text).map_err(invalid)?;
            if let Some(providers) =
                entries.get("providers").and_then(|it| serde_json::from_str(it.get()).ok())
            {
                return Ok(Self::Providers(providers));
            }
            let mut objects = entries.values().filter(|it| it.get().starts_with('{'));
            if objects.any(|entry| tree(entry).get("litellm_provider").is_some()) {
                return Ok(Self::Litellm(entries));
            }
        } else if start == "[{" || start == "[]" {
            let items: Vec<&RawValue> = serde_json::from_str(text).map_err(invalid)?;
            if items.first().is_some_and(|first| tree(first).get("models").is_some()) {
                return Ok(Self::Providers(items));
            }
        } else if start.starts_with('<') {
            return Err(PriceFileError::File("it is a web page; use the address of the raw file".to_owned()));
        } else {
            let table: toml::Table = toml::from_str(text)
                .map_err(|error| PriceFileError::File(format!("neither JSON nor valid TOML: {error}")))?;
            return Ok(Self::Own(from_toml(table.into())));
        }
        serde_json::from_str(text).map(Self::Own).map_err(invalid)
    }
}

/// Decodes one entry. An entry with a number that no float holds is null, and so is not listed.
fn tree(entry: &RawValue) -> Value {
    serde_json::from_str(entry.get()).unwrap_or_default()
}

fn own_format(value: Value, today: Date) -> Result<Vec<Listing>, PriceFileError> {
    #[derive(serde::Deserialize)]
    #[serde(deny_unknown_fields, expecting = "a price file with a list `models`")]
    struct File {
        date: Option<Date>,
        #[serde(default, rename = "sources")]
        _sources: Vec<String>,
        #[serde(default)]
        models: Vec<Value>,
    }
    let value = if value.is_array() { json!({ "models": value }) } else { value };
    let file: File = from_json(value).map_err(PriceFileError::File)?;
    let mut listings = BTreeMap::new();
    for (number, written) in (1..).zip(file.models) {
        let name = [&written["vendor"], &written["name"]].map(|part| part.as_str().unwrap_or("?")).join("/");
        let wrong = |problem| PriceFileError::Entry { entry: format!("{number} ({name})"), problem };
        let mut listing = entry(written).map_err(wrong)?;
        listing.date = listing.date.or(file.date).or(Some(today));
        listing.source.get_or_insert_with(|| "price file".to_owned());
        if listings.insert(key(&listing), listing).is_some() {
            return Err(wrong("the file lists this model twice".to_owned()));
        }
    }
    Ok(listings.into_values().collect())
}

fn entry(mut written: Value) -> Result<Listing, String> {
    written.get_mut("price").into_iter().for_each(numbers_to_text);
    written.get_mut("price_changes").into_iter().for_each(numbers_to_text);
    for limit in ["context_tokens", "output_tokens_max"] {
        written.get_mut(limit).into_iter().for_each(to_count);
    }
    if let Some(Value::String(vendor)) = written.get_mut("vendor") {
        *vendor = table_name(&vendor.trim().to_ascii_lowercase()).to_owned();
    }
    check_token_rates("price", &written["price"])?;
    for change in written["price_changes"].as_array().into_iter().flatten() {
        check_token_rates("price_changes", &change["price"])?;
    }
    let mut listing: Listing = from_json(written)?;
    listing.name = listing.name.trim().to_owned();
    if !import::is_model_name(&listing.name) {
        return Err(format!("name: {:?} is not a model name", listing.name));
    }
    if listing.context_tokens == Some(Tokens::ZERO) {
        return Err("context_tokens: must not be 0".to_owned());
    }
    if listing.context_tokens.is_some_and(|context| listing.output_tokens_max > Some(context)) {
        return Err("output_tokens_max: is larger than context_tokens".to_owned());
    }
    listing.price_changes.sort_by_key(|change| change.from);
    Ok(listing)
}

/// Refuses a price with only one token rate. Beside a unit price, the other would be read as zero.
fn check_token_rates(path: &str, price: &Value) -> Result<(), String> {
    match (price["input"].is_null(), price["output"].is_null()) {
        (true, false) => Err(format!("{path}: missing field `input`")),
        // A reranker has no output.
        (false, true) if price["per_search"].is_null() => Err(format!("{path}: missing field `output`")),
        (true, true) | (false, _) => Ok(()),
    }
}

/// Turns the numbers of a price into the decimal texts that they were written as.
fn numbers_to_text(value: &mut Value) {
    match value {
        Value::Number(number) => *value = import::decimal_text(number).into(),
        Value::String(text) => *text = text.trim().to_owned(),
        Value::Array(items) => items.iter_mut().for_each(numbers_to_text),
        Value::Object(fields) => {
            for (name, value) in fields {
                if name == "above" { to_count(value) } else { numbers_to_text(value) }
            }
        }
        Value::Null | Value::Bool(_) => {}
    }
}

/// Reads `"128000"` and `128000.0` as the count of tokens that they are.
fn to_count(value: &mut Value) {
    let text = value.as_number().map(import::decimal_text).or_else(|| value.as_str().map(str::to_owned));
    if let Some(count) = text.and_then(|text| text.trim().parse::<u64>().ok()) {
        *value = count.into();
    }
}

/// Converts TOML to JSON, with dates as texts.
fn from_toml(value: toml::Value) -> Value {
    match value {
        toml::Value::Datetime(date) => date.to_string().into(),
        toml::Value::Array(items) => items.into_iter().map(from_toml).collect(),
        toml::Value::Table(fields) => {
            fields.into_iter().map(|(name, value)| (name, from_toml(value))).collect()
        }
        toml::Value::Float(number) if !number.is_finite() => number.to_string().into(),
        toml::Value::String(_)
        | toml::Value::Integer(_)
        | toml::Value::Float(_)
        | toml::Value::Boolean(_) => to_json(&value),
    }
}
