//! The tally: a session's exact reservations and settlements, in memory that outlives its process
//! (docs/adr/0054-tally.md).
//!
//! A reservation is in the tally before its request can be sent. So after a process crash, the tally bounds
//! the session's spending as safely as the journal's watermarks do (G1), and leaves only the requests in
//! flight unproven (G4).
//!
//! The bytes are a header and then lines, all of four little-endian `u64`. An account's last line counts.

use parking_lot::Mutex;
use quorate_domain::{Amount, BootId, BudgetId, LogTime, SessionId, WindowId};
use quorate_ledger::{Ledger, Watermark};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

const MAGIC: u64 = u64::from_le_bytes(*b"qr-tally");
const VERSION: u64 = 1;
const LINE_BYTES: usize = 32;

/// Holds one node's tally. The content must never go back in time: it may only vanish as a whole.
///
/// Requests call it, so it must not wait for a disk. After a write that fails, `load` must find nothing until
/// a `replace` succeeds.
pub trait TallyStore: fmt::Debug + Send + Sync + 'static {
    /// Returns the tally that a dead process left.
    fn load(&self) -> Option<Vec<u8>>;

    /// Replaces the content, in one step.
    fn replace(&self, bytes: &[u8]);

    /// Appends to the content. A crash may leave only the first bytes.
    fn append(&self, bytes: &[u8]);

    /// Deletes the content.
    fn remove(&self);

    /// Returns how many bytes may be appended before superseded lines are dropped.
    fn spare_bytes(&self) -> usize;
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    /// Settled, plus reserved by requests in flight.
    pub(crate) taken: Amount,
    pub(crate) settled: Amount,
}

type Lines = BTreeMap<(BudgetId, WindowId), Totals>;

/// The tally of a running session. It does nothing until it is started.
#[derive(Debug, Default)]
pub(crate) struct Tally(Mutex<Option<Writer>>);

#[derive(Debug)]
struct Writer {
    store: Arc<dyn TallyStore>,
    header: [u64; 4],
    lines: Lines,
    appended_bytes: usize,
    buffer: Vec<u8>,
}

/// The tally that a dead process left.
#[derive(Debug)]
pub struct FinalTally {
    /// The session that it describes.
    pub session: SessionId,
    /// The process that ran the session.
    pub boot: BootId,
    lines: Lines,
}

impl Tally {
    pub(crate) fn start(&self, store: Arc<dyn TallyStore>, session: SessionId, boot: BootId) {
        let header = [MAGIC, VERSION, session.get(), boot.get()];
        let mut writer = Writer { store, header, lines: Lines::new(), appended_bytes: 0, buffer: Vec::new() };
        writer.rewrite();
        *self.0.lock() = Some(writer);
    }

    /// Writes the totals of these accounts in one call to the store. The iterator must read them lazily.
    pub(crate) fn update(&self, accounts: impl Iterator<Item = ((BudgetId, WindowId), Totals)>) {
        // The totals are read under the lock, so that a later line never lacks an earlier line's reservation.
        let Some(writer) = &mut *self.0.lock() else { return };
        writer.buffer.clear();
        for (key, totals) in accounts {
            if writer.lines.insert(key, totals) != Some(totals) {
                encode(&mut writer.buffer, line(key, totals));
            }
        }
        writer.appended_bytes += writer.buffer.len();
        if writer.appended_bytes > writer.store.spare_bytes() + writer.lines.len() * LINE_BYTES {
            writer.rewrite();
        } else if !writer.buffer.is_empty() {
            writer.store.append(&writer.buffer);
        }
    }

    /// Drops accounts that the ledger knows everything about.
    pub(crate) fn forget(&self, accounts: &[(BudgetId, WindowId)]) {
        if let Some(writer) = &mut *self.0.lock() {
            accounts.iter().for_each(|key| _ = writer.lines.remove(key));
        }
    }

    /// Deletes the tally, and writes no more.
    pub(crate) fn discard(&self) {
        // The lock is held until the content is gone, because reservations no longer update it.
        let mut writer = self.0.lock();
        writer.take().inspect(|writer| writer.store.remove());
    }
}

impl Writer {
    fn rewrite(&mut self) {
        let mut bytes = Vec::with_capacity((self.lines.len() + 1) * LINE_BYTES);
        encode(&mut bytes, self.header);
        self.lines.iter().for_each(|(key, totals)| encode(&mut bytes, line(*key, *totals)));
        self.store.replace(&bytes);
        self.appended_bytes = 0;
    }
}

impl FinalTally {
    /// Decodes a store's content. An incomplete last line is ignored, because its request was never sent.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut rows = bytes.as_chunks::<LINE_BYTES>().0.iter().map(|row| {
            let numbers = row.as_chunks().0;
            std::array::from_fn(|index| u64::from_le_bytes(numbers[index]))
        });
        let [MAGIC, VERSION, session, boot] = rows.next()? else { return None };
        let lines = rows.map(|[budget, window, taken, settled]| {
            let key = (BudgetId::new(budget), WindowId::beginning(LogTime::from_millis(window)));
            (key, Totals { taken: Amount::new(taken), settled: Amount::new(settled) })
        });
        let mut last = Lines::new();
        lines.for_each(|(key, totals)| _ = last.insert(key, totals));
        Some(Self { session: SessionId::new(session), boot: BootId::new(boot), lines: last })
    }

    /// Returns whether the journal or the ledger knows of more spending than the tally does. The tally is then
    /// an old copy, such as one from a snapshot of the machine's memory, and must not be believed (G1).
    #[must_use]
    pub fn is_outdated(&self, marks: &[Watermark], ledger: &Ledger) -> bool {
        marks.iter().filter(|mark| mark.session == self.session).any(|mark| {
            let account = ledger.budget(mark.budget).and_then(|budget| budget.account(mark.window));
            let holding = account.and_then(|account| account.holding(self.session));
            let totals = self.lines.get(&(mark.budget, mark.window)).copied().unwrap_or_default();
            // The tally drops the accounts that are fully reported, and a direct grant may have followed.
            let logged = ledger.direct_grants().watermark(self.session, mark.budget, mark.window);
            let taken = totals.taken.max(logged.map(|it| it.settled).unwrap_or_default());
            holding.is_some_and(|it| !it.outstanding().is_zero() && taken < it.used.max(mark.settled))
        })
    }

    /// Lowers the session's watermarks to the amounts that it had actually reserved and settled (G4), but not
    /// below those of its direct grants. Nothing would reveal a tally that is older than such a grant (G1).
    pub fn lower_watermarks(&self, marks: &mut [Watermark], ledger: &Ledger) {
        self.tighten(marks);
        for mark in marks {
            if let Some(logged) = ledger.direct_grants().watermark(mark.session, mark.budget, mark.window) {
                mark.spent_bound = mark.spent_bound.max(logged.spent_bound);
            }
        }
    }

    /// Like [`FinalTally::lower_watermarks`], for a session without direct grants.
    pub fn tighten(&self, marks: &mut [Watermark]) {
        for mark in marks.iter_mut().filter(|mark| mark.session == self.session) {
            let totals = self.lines.get(&(mark.budget, mark.window)).copied().unwrap_or_default();
            mark.spent_bound = mark.spent_bound.min(totals.taken);
            mark.settled = mark.settled.max(totals.settled);
        }
    }
}

const fn line((budget, window): (BudgetId, WindowId), totals: Totals) -> [u64; 4] {
    [budget.get(), window.start().millis(), totals.taken.get(), totals.settled.get()]
}

fn encode(out: &mut Vec<u8>, numbers: [u64; 4]) {
    numbers.iter().for_each(|number| out.extend_from_slice(&number.to_le_bytes()));
}
