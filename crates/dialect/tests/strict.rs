//! Checks translated requests against the strict fake provider, whose rules come from the vendors.

mod client_requests;
mod conversation;
mod feature_table;
mod targets;

use conversation::any_conversation;
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::Value;
use std::cell::Cell;
use targets::{CLIENTS, Target};

/// Checks whether a request has the first part of a field's path, by name or as a type.
fn has_field(request: &Value, field: &str) -> bool {
    request.to_string().contains(&format!("\"{}\"", field.split('.').next().unwrap_or_default()))
}

#[test]
fn any_conversation_passes_the_strict_provider_or_is_skipped_for_a_named_field() {
    let targets: Vec<_> = Target::all().collect();
    let cases =
        (any_conversation(), prop::sample::select(&CLIENTS[..]), prop::sample::subsequence(targets, 8));
    let (passed, skipped) = (Cell::new(0), Cell::new(0));
    let result = TestRunner::new(Config { failure_persistence: None, ..Config::default() }).run(
        &cases,
        |(conversation, (_, client), targets)| {
            let request = conversation.request(client);
            for target in targets {
                match target.send(client, &request, conversation.is_stream) {
                    // The generated histories are broken in ways that only translation repairs.
                    Ok(sent) if !sent.is_translated => {}
                    Ok(sent) => {
                        prop_assert_eq!(sent.verdict, Ok(()), "{:?}\n{}\n{}", target, request, sent.body);
                        passed.set(passed.get() + 1);
                    }
                    Err(error) => {
                        prop_assert!(has_field(&request, error.field()), "{target:?}: {error}\n{request}");
                        skipped.set(skipped.get() + 1);
                    }
                }
            }
            Ok(())
        },
    );
    assert_eq!(result.map_err(|failure| failure.to_string()).err(), None);
    assert!(passed.get() > 4 * skipped.get(), "{passed:?} passed, {skipped:?} skipped");
}
