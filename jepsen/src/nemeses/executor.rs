//! Carries out what was planned, and notes it.

use super::fault_schedule::Stroke;
use super::node_fault::Hit;
use crate::history::Kind;
use crate::history::event_values::{Fault, Skipped};
use crate::history_recorder::Who;
use crate::hosts::noted_as;
use crate::run_environment::Stage;
use crate::run_options::Nemesis;
use anyhow::Result;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// All strokes of one nemesis, one after the other.
///
/// # Errors
/// The history cannot be written. What this machine cannot do is noted, what the cluster does not, and what cannot be mended.
pub(crate) async fn carry_out(
    stage: &Stage,
    nemesis: Nemesis,
    strokes: Vec<Stroke>,
    begins: Instant,
) -> Result<()> {
    let who = Who::other(&format!("nemesis-{}", nemesis.name()));
    let note = |kind, f, fault: &Fault| stage.recorder.note(&who, kind, f, fault);
    for Stroke { fault: number, begins_ms, ends_ms, blow, .. } in strokes {
        let ends = begins + Duration::from_millis(ends_ms);
        // To mend the one before can take long.
        if begins.elapsed() > Duration::from_millis(ends_ms) {
            continue;
        }
        sleep_until(begins + Duration::from_millis(begins_ms)).await;
        let struck = blow.struck(stage).await;
        let fault = Fault {
            fault: number,
            nemesis: nemesis.name(),
            kind: blow.kind(stage.nodes.len()),
            nodes: struck.iter().map(|node| stage.nodes[*node].name.clone()).collect(),
            effect: blow.effect(),
            detail: serde_json::to_value(&blow)?,
        };
        note(Kind::Invoke, "break", &fault)?;
        let done = blow.strike(stage, number, &struck).await;
        note(if matches!(done, Ok(Hit::Something)) { Kind::Ok } else { Kind::Fail }, "break", &fault)?;
        match &done {
            Ok(Hit::Something) => tokio::select! {
                () = sleep_until(ends) => {}
                failed = blow.go_on(stage, number, &struck) => failed?,
            },
            Ok(Hit::Nothing) => {}
            Err(error) => {
                let skipped = Skipped { nemesis: nemesis.name(), reason: format!("{error:#}") };
                stage.recorder.note(&who, Kind::Info, noted_as(error), skipped)?;
            }
        }
        note(Kind::Invoke, "heal", &fault)?;
        if let Err(error) = blow.heal(stage, number, &struck).await {
            // That is for the checks. Whoever breaks more now shows nothing new.
            return note(Kind::Fail, "heal", &Fault { detail: json!(format!("{error:#}")), ..fault });
        }
        note(Kind::Ok, "heal", &fault)?;
    }
    Ok(())
}
