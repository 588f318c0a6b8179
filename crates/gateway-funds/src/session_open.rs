//! Opens a session, giving the ledger the journal's evidence about this node's earlier sessions.

use crate::journal_error_type::JournalFailure;
use crate::ledger_timeouts::{SESSION_CALL_TIMEOUT, SESSION_RETRY_DELAY};
use crate::shared_state::Shared;
use quorate_domain::NodeId;
use quorate_gateway_replica::Unavailable;
use quorate_ledger::{Command, Evidence, Ledger, OpenSession, Outcome, UploadWatermarks, Watermark};
use quorate_wallet::{FinalTally, Overdrafts, Wallet};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// The number of marks sent in one log entry, well below the entry size limit.
const MARKS_PER_ENTRY: usize = 8_000;

/// The journal's record of earlier sessions.
struct JournalContents {
    marks: Vec<Watermark>,
    is_copied: bool,
    tally: Option<FinalTally>,
}

/// Opens a session, retrying until it succeeds. Returns `None` if the node stops first.
pub(crate) async fn open(
    shared: &Shared,
    stop: &CancellationToken,
) -> Result<Option<Arc<Wallet>>, JournalFailure> {
    let journalled = {
        // Wait for any write of the previous session that is still in flight. Its marks count as recorded
        // from the moment when the write was requested.
        let _flushed = shared.flush_lock.lock().await;
        let (marks, is_copied) = (shared.journal.load(), shared.journal.is_copied());
        JournalContents {
            marks: marks.map_err(JournalFailure)?,
            is_copied: is_copied.map_err(JournalFailure)?,
            tally: load_tally(shared),
        }
    };
    loop {
        let outcome = tokio::select! {
            outcome = try_open(shared, &journalled) => outcome,
            () = stop.cancelled() => return Ok(None),
        };
        match outcome {
            Ok(Outcome::SessionOpened { session }) => {
                let ledger_generation =
                    shared.replica.ledger().read().journal_generation(shared.replica.node());
                shared.journal.forget_before(session, ledger_generation).await.map_err(JournalFailure)?;
                let wallet = Arc::new(Wallet::overdrawing(session, restore_overdrafts(shared).await?));
                if let Some(store) = shared.tally_store.get() {
                    wallet.start_tally(Arc::clone(store), shared.replica.boot());
                }
                shared.follow_level(&wallet);
                shared.latest_wallet.store(Some(Arc::clone(&wallet)));
                shared.wallet.store(Some(Arc::clone(&wallet)));
                shared.end_sessionless();
                tracing::info!(session = session.get(), "session opened");
                return Ok(Some(wallet));
            }
            Ok(other) => {
                shared.end_sessionless();
                tracing::error!(?other, "the ledger did not open a session");
            }
            Err(unavailable) => tracing::debug!(%unavailable, "cannot open a session yet; retrying"),
        }
        tokio::select! {
            () = tokio::time::sleep(SESSION_RETRY_DELAY) => {}
            () = stop.cancelled() => return Ok(None),
        }
    }
}

/// Loads the tally of a dead process. This process's own tally proves nothing, because its requests still run.
fn load_tally(shared: &Shared) -> Option<FinalTally> {
    if let Some(wallet) = shared.latest_wallet.load_full() {
        wallet.discard_tally();
        return None;
    }
    FinalTally::load(&**shared.tally_store.get()?)
}

/// Loads the node's overspend, and drops that of deleted budgets.
async fn restore_overdrafts(shared: &Shared) -> Result<Arc<Overdrafts>, JournalFailure> {
    let overdrafts = shared.load_overdrafts()?;
    let deleted = {
        let ledger = shared.replica.ledger().read();
        overdrafts.forget(&|budget| ledger.budget(budget).is_none())
    };
    if !deleted.is_empty() {
        shared.journal.forget_overspent(deleted).await.map_err(JournalFailure)?;
    }
    Ok(overdrafts)
}

async fn try_open(shared: &Shared, journalled: &JournalContents) -> Result<Outcome, Unavailable> {
    // After the barrier, the replica contains every grant that an earlier session can have spent from.
    shared.replica.read_barrier(SESSION_CALL_TIMEOUT).await?;
    let node = shared.replica.node();
    let generation = shared.journal.generation();
    let (previous, marks, ledger_generation) = {
        // Take the read lock once: a second guard would deadlock behind a writer that waits for the first.
        let ledger = shared.replica.ledger().read();
        let mut marks = relevant_marks(&journalled.marks, node, &ledger);
        ledger.add_logged_watermarks(node, &mut marks);
        tighten(&mut marks, journalled.tally.as_ref(), &ledger);
        (ledger.latest_session(node), marks, ledger.journal_generation(node))
    };
    if generation < ledger_generation {
        tracing::error!(
            generation,
            heard = ledger_generation,
            "this node's journal is older than its last report to the ledger: the grants of its earlier sessions are in doubt"
        );
    }
    let boot = shared.replica.boot();
    let (batches, marks) = split_marks(&marks);
    for batch in batches {
        let batch = UploadWatermarks { node, boot, marks: batch.to_vec() };
        shared.replica.propose_ledger(Command::TellMarks(batch), SESSION_CALL_TIMEOUT).await?;
    }
    let marks = marks.to_vec();
    let evidence =
        if journalled.is_copied { Evidence::Old(marks) } else { Evidence::Intact { generation, marks } };
    let open = OpenSession { node, boot, previous, evidence };
    let opened = shared.replica.propose_ledger(Command::OpenSession(open), SESSION_CALL_TIMEOUT).await?;
    // A delayed sync of an earlier session may have committed just before. The caller reads the ledger's
    // state from the replica, so the replica must catch up first.
    shared.replica.read_barrier(SESSION_CALL_TIMEOUT).await?;
    Ok(opened)
}

/// Lowers the marks to the tally, if that belongs to a session of this ledger.
fn tighten(marks: &mut [Watermark], tally: Option<&FinalTally>, ledger: &Ledger) {
    match tally.filter(|tally| ledger.session(tally.session).is_some_and(|it| it.boot == tally.boot)) {
        Some(tally) if tally.is_outdated(marks, ledger) => {
            tracing::warn!(
                "the previous session's tally is outdated: budgets are charged up to its watermarks"
            );
        }
        Some(tally) => tally.lower_watermarks(marks, ledger),
        None if marks.iter().any(|mark| mark.spent_bound > mark.settled) => {
            tracing::warn!("the previous session left no tally: budgets are charged up to its watermarks");
        }
        None => {}
    }
}

/// Splits marks into full batches to send before `OpenSession`, and the remainder to send with it.
fn split_marks(marks: &[Watermark]) -> (impl Iterator<Item = &[Watermark]>, &[Watermark]) {
    let before = marks.len().saturating_sub(1) / MARKS_PER_ENTRY * MARKS_PER_ENTRY;
    let (batches, rest) = marks.split_at(before);
    (batches.chunks(MARKS_PER_ENTRY), rest)
}

/// Returns the marks that can tell the ledger something new. A node that has run for months has marks for
/// thousands of windows that were settled long ago.
fn relevant_marks(journalled: &[Watermark], node: NodeId, ledger: &Ledger) -> Vec<Watermark> {
    journalled.iter().filter(|mark| ledger.may_learn_from(node, mark)).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::{Amount, BootId, LogTime, SessionId, Unit, WindowId};
    use quorate_ledger::{BudgetSpec, Expected, GrantRequest, GrantResponse, Kind, PutBudget, Sync, Urgency};

    #[test]
    fn marks_are_split_into_batches_that_fit_a_log_entry_and_none_is_lost() {
        let mark = |budget| Watermark {
            session: SessionId::new(1),
            budget: quorate_domain::BudgetId::new(budget),
            window: WindowId::LIFETIME,
            spent_bound: Amount::ZERO,
            settled: Amount::ZERO,
            overrun: Amount::ZERO,
        };
        for (count, batch_count) in [(0, 0), (1, 0), (8_000, 0), (8_001, 1), (16_000, 1), (100_000, 12)] {
            let marks: Vec<Watermark> = (0..count).map(mark).collect();
            let (batches, rest) = split_marks(&marks);
            let batches: Vec<_> = batches.collect();
            assert_eq!(batches.len(), batch_count, "{count}");
            assert!(
                batches.iter().all(|batch| batch.len() == MARKS_PER_ENTRY) && rest.len() <= MARKS_PER_ENTRY
            );
            assert_eq!([batches.concat(), rest.to_vec()].concat(), marks);
        }
    }

    #[test]
    fn only_marks_of_outstanding_grants_are_sent() {
        let mut ledger = Ledger::default();
        let subject = "team:search".parse().unwrap();
        let spec = BudgetSpec {
            subject,
            unit: Unit::Tokens,
            kind: Kind::Lifetime,
            limit: Amount::new(100),
            auto_resolve: quorate_ledger::AutoResolve::Never,
            reserve: quorate_ledger::Reserve::Bound,
        };
        ledger.apply(
            LogTime::from_millis(1),
            Command::PutBudget(PutBudget { spec, expected: Expected::Absent }),
        );
        let evidence = Evidence::Intact { generation: 1, marks: vec![] };
        let open = OpenSession {
            node: NodeId::new(1),
            boot: BootId::new(1),
            previous: SessionId::default(),
            evidence,
        };
        ledger.apply(LogTime::from_millis(1), Command::OpenSession(open));
        let (session, budget) = (SessionId::new(1), quorate_domain::BudgetId::new(1));
        let ask = GrantRequest {
            budget,
            window: None,
            places: vec![],
            want: Amount::new(10),
            urgency: Urgency::CanWait,
        };
        let sync =
            Sync { session, sequence: 1, generation: 0, reports: vec![], asks: vec![ask], overspent: vec![] };
        let Outcome::Synced { answers } = ledger.apply(LogTime::from_millis(1), Command::Sync(sync)) else {
            panic!("the ledger accepts a sync from a live session");
        };
        assert!(matches!(answers[0], GrantResponse::Holds { .. }));
        let bound = Amount::new(10);
        let mark = Watermark {
            session,
            budget,
            window: WindowId::LIFETIME,
            spent_bound: bound,
            settled: Amount::ZERO,
            overrun: Amount::ZERO,
        };
        let of_another_window =
            Watermark { window: WindowId::beginning(LogTime::from_millis(60_000)), ..mark };
        let of_another_session = Watermark { session: SessionId::new(9), ..mark };
        assert_eq!(
            relevant_marks(&[of_another_window, mark, of_another_session], NodeId::new(1), &ledger),
            [mark]
        );
    }
}
