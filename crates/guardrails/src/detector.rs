//! The built-in detectors.
//!
//! Whether a match starts at a position depends only on the text from there on, on a bounded number of bytes
//! before it, and on the table that it is in. A scan can therefore stop at the first position that needs more
//! input, and resume there with the same result.

mod account_numbers;
mod assignments;
mod azure_keys;
mod card_ip_phone_scanner;
mod columns;
mod command_operands;
mod command_options;
mod commands;
mod connection_strings;
mod context;
mod cues;
mod email;
mod interface_texts;
mod ip_addresses;
mod literals;
pub(crate) mod masks;
mod named_numbers;
mod national_ids;
mod neighbours;
mod pairs;
mod password_first;
mod password_words;
mod patterns;
mod phone_names;
mod phone_numbers;
mod phrase_start_prefilter;
pub(crate) mod scan;
mod secret_values;
mod secrets;
mod sentences;
mod stems;
mod table;
mod words;

use card_ip_phone_scanner::{IBAN, IP, Numbers};
use email::EMAIL;
use masks::DEFAULT_LABEL;
use named_numbers::{CARD, NamedNumber, PHONE};
use national_ids::NATIONAL_IDS;
use quorate_catalog::{GuardrailKind, GuardrailSpec};
use scan::Scan;

/// The default of `entities` for the kind `pii`. National ids are found only if they are listed.
pub const PII_ENTITIES: [&str; 5] = ["card", "iban", "email", "phone", "ip"];

/// The compiled form of a built-in guardrail.
pub struct Detector {
    pub(crate) scanners: Vec<Box<dyn Scan>>,
    /// The label of matches that have none of their own.
    pub(crate) label: String,
}

impl Detector {
    /// Compiles a guardrail. An external one gives a detector that finds nothing.
    ///
    /// # Errors
    /// The field that cannot be compiled, with the position and the reason.
    pub fn new(spec: &GuardrailSpec) -> Result<Self, String> {
        let scanners: Vec<Box<dyn Scan>> = match spec.kind {
            GuardrailKind::Pii => pii(spec)?,
            GuardrailKind::Secrets => secret_scanners(),
            GuardrailKind::Words => vec![Box::new(words::Words::new(&spec.words)?)],
            GuardrailKind::Patterns => patterns::Patterns::scanners(&spec.patterns)?,
            GuardrailKind::Webhook
            | GuardrailKind::Presidio
            | GuardrailKind::OpenAiModeration
            | GuardrailKind::Bedrock => Vec::new(),
        };
        let label = spec.label.as_ref().map_or(DEFAULT_LABEL, |label| label.as_str()).to_ascii_uppercase();
        Ok(Self { scanners, label })
    }
}

/// Checks a guardrail before it is stored.
///
/// # Errors
/// A message that names the guardrail and the field.
pub fn validate(spec: &GuardrailSpec) -> Result<(), String> {
    let compiled = spec.check().and_then(|()| Detector::new(spec));
    compiled.map(drop).map_err(|problem| format!("guardrail {}: {problem}", spec.name))
}

/// Returns every value of `entities` for the kind `pii`.
pub fn pii_entities() -> impl Iterator<Item = String> {
    PII_ENTITIES.into_iter().chain(NATIONAL_IDS.iter().map(|id| id.label)).map(str::to_ascii_lowercase)
}

/// Returns the label of an entity. Presidio's names work too.
fn pii_label(entity: &str) -> Option<&'static str> {
    Some(match entity.trim().to_ascii_uppercase().as_str() {
        "CARD" | "CREDIT_CARD" => CARD,
        "IBAN" | "IBAN_CODE" => IBAN,
        "EMAIL" | "EMAIL_ADDRESS" => EMAIL,
        "PHONE" | "PHONE_NUMBER" => PHONE,
        "IP" | "IP_ADDRESS" => IP,
        other => NATIONAL_IDS.iter().find(|id| id.label == other)?.label,
    })
}

fn secret_scanners() -> Vec<Box<dyn Scan>> {
    let [ascii_cues, other_cues] = cues::Cues::scanners();
    vec![
        Box::new(secrets::Secrets::new()),
        Box::new(azure_keys::AzureKeys::new()),
        Box::new(assignments::Assignments::new()),
        Box::new(command_options::CommandOptions::new()),
        Box::new(connection_strings::Logins),
        Box::new(password_first::PasswordFirst::new()),
        Box::new(ascii_cues),
        Box::new(other_cues),
    ]
}

fn pii(spec: &GuardrailSpec) -> Result<Vec<Box<dyn Scan>>, String> {
    let mut labels = Vec::new();
    for (index, entity) in spec.entities.iter().enumerate() {
        let known = || pii_entities().collect::<Vec<_>>().join(", ");
        let unknown = || format!("entities[{index}]: {entity:?} is not one of {}", known());
        labels.push(pii_label(entity.as_str()).ok_or_else(unknown)?);
    }
    if labels.is_empty() {
        labels.extend(PII_ENTITIES.into_iter().filter_map(pii_label));
    }
    let is_wanted = |kind: &NamedNumber| labels.contains(&kind.label());
    let national_ids: Vec<_> = NATIONAL_IDS.iter().map(NamedNumber::Id).filter(is_wanted).collect();
    let others = [NamedNumber::Card, NamedNumber::Phone].into_iter().filter(is_wanted);
    let in_columns: Vec<_> = national_ids.iter().copied().chain(others).collect();
    let mut scanners: Vec<Box<dyn Scan>> = Vec::new();
    if labels.contains(&EMAIL) {
        scanners.push(Box::new(email::Email));
    }
    if !in_columns.is_empty() {
        scanners.push(Box::new(columns::Columns::new(in_columns)));
    }
    if labels.iter().any(|label| *label != EMAIL) {
        scanners.push(Box::new(Numbers { labels, national_ids }));
    }
    Ok(scanners)
}
