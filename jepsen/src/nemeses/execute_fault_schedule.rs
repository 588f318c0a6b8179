//! Carries out a nemesis's schedule and records each step in the history.

use super::fault_schedule::ScheduledFault;
use super::inject_and_heal_node_faults::Injection;
use crate::history::Kind;
use crate::history::event_payload_types::{Fault, Skipped};
use crate::history_recorder::Actor;
use crate::hosts::failure_event;
use crate::run_options::Nemesis;
use crate::set_up_test_cluster::Environment;
use anyhow::Result;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Injects and heals the faults of one nemesis, one after the other. A failure to inject or heal is recorded
/// in the history.
///
/// # Errors
/// Fails if the history cannot be written, or an injected fault cannot be sustained.
pub(crate) async fn run_nemesis(
    env: &Environment,
    nemesis: Nemesis,
    schedule: Vec<ScheduledFault>,
    begins: Instant,
) -> Result<()> {
    let actor = Actor::other(&format!("nemesis-{}", nemesis.name()));
    let record = |kind, f, fault: &Fault| env.recorder.record(&actor, kind, f, fault);
    for ScheduledFault { fault: number, begins_ms, ends_ms, blow, .. } in schedule {
        let ends = begins + Duration::from_millis(ends_ms);
        // Healing the previous fault may have taken until after the end of this one.
        if begins.elapsed() > Duration::from_millis(ends_ms) {
            continue;
        }
        sleep_until(begins + Duration::from_millis(begins_ms)).await;
        let targets = blow.targets(env).await;
        let fault = Fault {
            fault: number,
            nemesis: nemesis.name(),
            kind: blow.kind(env.nodes.len()),
            nodes: targets.iter().map(|node| env.nodes[*node].name.clone()).collect(),
            effect: blow.effect(),
            detail: serde_json::to_value(&blow)?,
        };
        record(Kind::Invoke, "break", &fault)?;
        let done = blow.inject(env, number, &targets).await;
        record(if matches!(done, Ok(Injection::Applied)) { Kind::Ok } else { Kind::Fail }, "break", &fault)?;
        match &done {
            Ok(Injection::Applied) => tokio::select! {
                () = sleep_until(ends) => {}
                failed = blow.sustain(env, number, &targets) => failed?,
            },
            Ok(Injection::NoTarget) => {}
            Err(error) => {
                let skipped = Skipped { nemesis: nemesis.name(), reason: format!("{error:#}") };
                env.recorder.record(&actor, Kind::Info, failure_event(error), skipped)?;
            }
        }
        record(Kind::Invoke, "heal", &fault)?;
        if let Err(error) = blow.heal(env, number, &targets).await {
            // The survival checker reports this. Further faults from this nemesis would show nothing new.
            return record(Kind::Fail, "heal", &Fault { detail: json!(format!("{error:#}")), ..fault });
        }
        record(Kind::Ok, "heal", &fault)?;
    }
    Ok(())
}
