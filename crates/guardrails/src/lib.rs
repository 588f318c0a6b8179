//! Finds sensitive text, and masks, pseudonymizes or blocks it. Pure: the gateway makes the calls to services.
//!
//! A [`Screen`] runs the built-in [`Detector`]s as a filter of [`quorate_dialect::content`], on whole texts and on
//! streams alike. [`service`] has the requests and responses of external guardrails.

mod detector;
mod edited_reasoning;
mod findings;
#[doc(hidden)]
pub mod internal;
mod known_values;
mod memory;
mod placeholders;
mod run_builtin_guardrails;
mod search;
pub mod service;
mod tape;

pub use detector::{Detector, PII_ENTITIES, pii_entities, validate};
pub use findings::{Effect, Finding, Findings};
pub use placeholders::{Placeholders, Restorer};
pub use run_builtin_guardrails::{Progress, Rule, Screen};
