//! The tally: a session's exact reservations and settlements, in memory that outlives its process
//! (docs/adr/0054-tally.md).
//!
//! A reservation is in the tally before its request can be sent. So after a process crash, the tally bounds
//! the session's spending as safely as the journal's watermarks do (G1), and leaves only the requests in
//! flight unproven (G4).
//!
//! Each thread writes to a *lane* of its own, so that a request seldom waits for another's system call. A lane is a header
//! and then lines, all of five little-endian `u64`. Each write has a serial number, and an account's line with the
//! highest one counts. Version 1 had one lane, and neither its header nor its lines had a fifth number.
//!
//! A current lane would hide that another is an old copy. So all lanes are *stamped* before the journal or the ledger
//! learns of spending, and a tally is outdated if one of its lanes lacks a stamp that all had received.

use crossbeam::utils::CachePadded;
use parking_lot::Mutex;
use quorate_domain::{Amount, BootId, BudgetId, LogTime, SessionId, WindowId};
use quorate_ledger::{Ledger, Watermark};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

const MAGIC: u64 = u64::from_le_bytes(*b"qr-tally");
const VERSION: u64 = 2;
const LINE_BYTES: usize = 40;
/// The key of a lane's latest stamp, which is no account's. Its `taken` holds [`Tally::stamped`].
const STAMP: (BudgetId, WindowId) = (BudgetId::new(u64::MAX), WindowId::LIFETIME);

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

    /// Returns how many lanes a new tally should have. It is unstable.
    #[doc(hidden)]
    fn n_lanes(&self) -> usize {
        1
    }

    /// Returns the store of a further lane. This store is lane 0. It is unstable.
    #[doc(hidden)]
    fn lane(&self, _number: usize) -> Option<Arc<dyn TallyStore>> {
        None
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    /// Settled, plus reserved by requests in flight.
    pub(crate) taken: Amount,
    pub(crate) settled: Amount,
}

/// The totals of each account, with the serial number of their write.
type Lines = BTreeMap<(BudgetId, WindowId), (Totals, u64)>;

/// It holds `None` once the tally is discarded.
type Lane = CachePadded<Mutex<Option<Writer>>>;

/// The tally of a running session. It does nothing until it is started.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    lanes: OnceLock<Box<[Lane]>>,
    serial: AtomicU64,
    /// Every lane has a stamp with at least this serial number.
    stamped: AtomicU64,
}

#[derive(Debug)]
struct Writer {
    store: Arc<dyn TallyStore>,
    header: [u64; 5],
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
    has_old_lane: bool,
}

impl Tally {
    /// Starts the tally. A session has only one, so a second call does nothing.
    pub(crate) fn start(&self, store: Arc<dyn TallyStore>, session: SessionId, boot: BootId) {
        self.lanes.get_or_init(|| {
            let mut stores: Vec<_> = (1..store.n_lanes()).map_while(|number| store.lane(number)).collect();
            stores.insert(0, store);
            let header = [MAGIC, VERSION, session.get(), boot.get(), stores.len() as u64];
            let start = |store| {
                let mut writer =
                    Writer { store, header, lines: Lines::new(), appended_bytes: 0, buffer: Vec::new() };
                writer.rewrite();
                CachePadded::new(Mutex::new(Some(writer)))
            };
            stores.into_iter().map(start).collect()
        });
    }

    /// Writes the totals of these accounts in one call to the store. The iterator must read them lazily.
    pub(crate) fn update(&self, accounts: impl Iterator<Item = ((BudgetId, WindowId), Totals)>) {
        static N_THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local!(static LANE: Cell<usize> = Cell::new(N_THREADS.fetch_add(1, Ordering::Relaxed)));
        // Threads that seldom write take numbers too, so two busy ones can start in one lane. One then moves on.
        if self.lanes.get().is_some_and(|lanes| lanes[LANE.get() % lanes.len()].is_locked()) {
            LANE.set(LANE.get().wrapping_add(1));
        }
        self.update_in(LANE.get(), accounts);
    }

    /// Stamps every lane, and then records in each that all have the stamp. So a crash on the way looks like no old
    /// copy, and neither does a concurrent call.
    pub(crate) fn stamp(&self) {
        let Some(lanes) = self.lanes.get().filter(|lanes| lanes.len() > 1) else { return };
        let line = || {
            let taken = Amount::new(self.stamped.load(Ordering::Acquire));
            (STAMP, Totals { taken, settled: Amount::ZERO })
        };
        let stamp_all = || (0..lanes.len()).for_each(|lane| self.update_in(lane, std::iter::once_with(line)));
        let first = self.serial.fetch_add(1, Ordering::AcqRel) + 1;
        stamp_all();
        self.stamped.fetch_max(first, Ordering::AcqRel);
        stamp_all();
    }

    fn update_in(&self, lane: usize, accounts: impl Iterator<Item = ((BudgetId, WindowId), Totals)>) {
        let Some(lanes) = self.lanes.get() else { return };
        let Some(writer) = &mut *lanes[lane % lanes.len()].lock() else { return };
        // The totals are read after the number is taken. So every line with a higher number, in any lane, includes
        // the change that this call reports.
        let serial = self.serial.fetch_add(1, Ordering::AcqRel);
        writer.buffer.clear();
        for (key, totals) in accounts {
            writer.lines.insert(key, (totals, serial));
            encode(&mut writer.buffer, line(key, (totals, serial)));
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
        for lane in self.lanes.get().into_iter().flatten().filter(|_| !accounts.is_empty()) {
            if let Some(writer) = &mut *lane.lock() {
                accounts.iter().for_each(|key| _ = writer.lines.remove(key));
            }
        }
    }

    /// Deletes the tally, and writes no more.
    pub(crate) fn discard(&self) {
        for lane in self.lanes.get().into_iter().flatten() {
            // The lock is held until the content is gone, because reservations no longer update it.
            let mut writer = lane.lock();
            writer.take().inspect(|writer| writer.store.remove());
        }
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
    /// Decodes a store's content, if the tally has no further lane. An incomplete last line is ignored, because its
    /// request was never sent.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        Self::of_lanes(bytes, |_| None)
    }

    /// Loads all lanes of a store. A tally that lacks one does not count. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn load(store: &dyn TallyStore) -> Option<Self> {
        Self::of_lanes(&store.load()?, |number| store.lane(number)?.load())
    }

    fn of_lanes(first: &[u8], further: impl Fn(usize) -> Option<Vec<u8>>) -> Option<Self> {
        let mut lines = Lines::new();
        let header = read_lane(first, &mut lines)?;
        let [.., session, boot, n_lanes] = header;
        let mut stamps = vec![lines.remove(&STAMP).unwrap_or_default()];
        for number in 1..usize::try_from(n_lanes).ok()? {
            read_lane(&further(number)?, &mut lines).filter(|own| *own == header)?;
            stamps.push(lines.remove(&STAMP).unwrap_or_default());
        }
        let stamped = stamps.iter().map(|(totals, _)| totals.taken.get()).max()?;
        let has_old_lane = stamps.iter().any(|(_, serial)| *serial < stamped);
        Some(Self { session: SessionId::new(session), boot: BootId::new(boot), lines, has_old_lane })
    }

    fn totals(&self, mark: &Watermark) -> Totals {
        self.lines.get(&(mark.budget, mark.window)).map(|(totals, _)| *totals).unwrap_or_default()
    }

    /// Returns whether the journal or the ledger knows of more spending than the tally does, or a lane has missed a
    /// stamp. The tally is then an old copy, such as one from a snapshot of the machine's memory, and must not be
    /// believed (G1).
    #[must_use]
    pub fn is_outdated(&self, marks: &[Watermark], ledger: &Ledger) -> bool {
        let lacks_spending = |mark: &Watermark| {
            let account = ledger.budget(mark.budget).and_then(|budget| budget.account(mark.window));
            let holding = account.and_then(|account| account.holding(self.session));
            let totals = self.totals(mark);
            // The tally drops the accounts that are fully reported, and a direct grant may have followed.
            let logged = ledger.direct_grants().watermark(self.session, mark.budget, mark.window);
            let taken = totals.taken.max(logged.map(|it| it.settled).unwrap_or_default());
            holding.is_some_and(|it| !it.outstanding().is_zero() && taken < it.used.max(mark.settled))
        };
        self.has_old_lane || marks.iter().filter(|mark| mark.session == self.session).any(lacks_spending)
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
            let totals = self.totals(mark);
            mark.spent_bound = mark.spent_bound.min(totals.taken);
            mark.settled = mark.settled.max(totals.settled);
        }
    }
}

/// Adds the lines of a lane that are the latest of their accounts so far, and returns its header.
fn read_lane(bytes: &[u8], lines: &mut Lines) -> Option<[u64; 5]> {
    let numbers: Vec<_> = bytes.as_chunks().0.iter().map(|number| u64::from_le_bytes(*number)).collect();
    let width = match numbers.first_chunk()? {
        [MAGIC, 1] => 4,
        [MAGIC, VERSION] => 5,
        _ => return None,
    };
    let mut rows =
        numbers.chunks_exact(width).map(|row| std::array::from_fn(|at| row.get(at).copied().unwrap_or(0)));
    let header = rows.next()?;
    for [budget, window, taken, settled, serial] in rows {
        let key = (BudgetId::new(budget), WindowId::beginning(LogTime::from_millis(window)));
        let latest = lines.entry(key).or_default();
        if serial >= latest.1 {
            *latest = (Totals { taken: Amount::new(taken), settled: Amount::new(settled) }, serial);
        }
    }
    Some(header)
}

const fn line((budget, window): (BudgetId, WindowId), (totals, serial): (Totals, u64)) -> [u64; 5] {
    [budget.get(), window.start().millis(), totals.taken.get(), totals.settled.get(), serial]
}

fn encode(out: &mut Vec<u8>, numbers: [u64; 5]) {
    numbers.iter().for_each(|number| out.extend_from_slice(&number.to_le_bytes()));
}

#[cfg(test)]
mod tests;
