//! An operator who resolves the grants of dead sessions by the provider's bill (docs/operations/lost-node.md).

use crate::cluster::world_state_shared_by_tasks::{LiveNode, World};
use quorate_domain::Amount;
use quorate_ledger::{Command, Doubt, Outcome, Rejection, Resolve};
use std::time::Duration;

const CALL_TIMEOUT: Duration = Duration::from_secs(5);

impl World {
    /// Resolves each grant in doubt whose bill is final. No node may be spending any more.
    pub(crate) async fn resolve_doubts(&self, alive: &LiveNode) {
        let doubts: Vec<_> = alive.replica.state().ledger.read().doubts().collect();
        for Doubt { budget, window, session, least, .. } in doubts {
            let Some(bill) = self.checker.lock().final_bill((budget, window, session)) else { continue };
            // The session may have reported charges for unknown usage, which the operator cannot take back.
            let bill = Amount::new(bill).max(least);
            let spent = alive.replica.state().ledger.read().spent_by_bill(session, budget, window, bill);
            let resolve =
                Resolve { session, budget, window, spent, actor: String::new(), reason: String::new() };
            let outcome = alive.bridged.propose_ledger(Command::Resolve(resolve), CALL_TIMEOUT).await;
            let what = format!("session {session} is resolved with {bill} of budget {budget}: {outcome:?}");
            // Nothing is held any more if the window has ended meanwhile.
            if matches!(outcome, Ok(Outcome::Done | Outcome::Rejected(Rejection::NothingHeld(_)))) {
                self.story.tell(|| what);
            } else {
                self.violate("I3", what);
            }
        }
    }
}
