//! The commands of an import, and a provider with TLS files.

use super::catalogue_samples::read_provider;
use super::guardrail_and_prompt_samples::apply;
use crate::command::Command;
use quorate_catalog::{Change, Expected};
use quorate_domain::Amount;
use serde_json::json;

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let budgets =
        quorate_ledger::Command::PutBudgets(vec![(super::ledger_samples::default().spec, Amount::new(7))]);
    let tls = json!({ "ca_file": "a", "certificate_file": "b", "key_file": "c" });
    let spec = read_provider(json!({ "name": "p", "base_url": "https://example.com", "tls": tls }));
    let provider = Change::PutProvider { expected: Expected::Any, spec };
    assert_eq!(provider.level(), 3);
    vec![("put_budgets", Command::Ledger(budgets)), ("provider_tls", Command::Catalog(apply(vec![provider])))]
}
