//! The bounded queue between requests and the writer. Pure.
//!
//! It holds records encoded and summed, so the writer never touches their structures.

use super::batch::encode_unnumbered;
use super::body_frames::Captured;
use crate::record::RequestRecord;
use crate::spend::{Amounts, HALF_HOUR_MS, SpendKey, Totals, shares};
use foldhash::HashMap;
use quorate_domain::LogTime;
use std::collections::BTreeMap;

/// Several seconds of a node's highest request rate.
const RECORDS_MAX: usize = 1 << 16;
const RECORD_BYTES_MAX: usize = 64 << 20;
/// Hundreds of an agent's requests, which may arrive while the writer waits for the disk to sync a file.
const BODY_BYTES_MAX: usize = 64 << 20;
/// At this size, the writer does not wait for its next round.
const BODY_BYTES_DUE: usize = 4 << 20;

/// A successful request's duration and time to its first token, in microseconds.
pub(super) type Timing = (u64, Option<u64>);

/// The sums of the queued records of half an hour.
#[derive(Default)]
pub(super) struct HalfHourSums {
    pub(super) by_key: HashMap<SpendKey, (Amounts, Vec<Timing>)>,
    /// Totals without spend.
    pub(super) charges: Totals,
}

/// What waits for the writer.
#[derive(Default)]
pub(super) struct Queue {
    rows: Vec<u8>,
    /// The length of each row, and when its request ended.
    index: Vec<(usize, LogTime)>,
    /// The totals by half hour, also of the records that did not fit.
    pub(super) half_hours: BTreeMap<u64, HalfHourSums>,
    bodies: Vec<(u64, Captured)>,
    body_bytes: usize,
}

impl Queue {
    /// Takes a record. Returns `false` if the queue is full, so that only its totals are kept.
    pub(super) fn push(&mut self, record: &RequestRecord) -> bool {
        let has_room = self.index.len() < RECORDS_MAX && self.rows.len() < RECORD_BYTES_MAX;
        if has_room {
            let start = self.rows.len();
            encode_unnumbered(record, &mut self.rows);
            self.index.push((self.rows.len() - start, record.ended_at));
        }
        let half_hour = self.half_hours.entry(record.ended_at.millis() / HALF_HOUR_MS).or_default();
        half_hour.charges.add_charges_of(record);
        for (key, amounts) in shares(record) {
            let (sums, timings) = half_hour.by_key.entry(key).or_default();
            sums.add(&amounts);
            if has_room && amounts.requests > amounts.errors {
                timings.push((record.duration_us, record.first_token_us));
            }
        }
        has_room
    }

    /// Returns `false` if the bodies were dropped. They give way long before records do.
    pub(super) fn push_bodies(&mut self, id: u64, bodies: Captured) -> bool {
        let has_room =
            self.body_bytes < BODY_BYTES_MAX && self.index.len().max(self.bodies.len()) < RECORDS_MAX / 2;
        if has_room {
            self.body_bytes += bodies.n_bytes();
            self.bodies.push((id, bodies));
        }
        has_room
    }

    pub(super) fn take_bodies(&mut self) -> Vec<(u64, Captured)> {
        self.body_bytes = 0;
        std::mem::take(&mut self.bodies)
    }

    /// Returns whether the writer should not wait for its next round.
    pub(super) const fn is_filling(&self) -> bool {
        self.body_bytes >= BODY_BYTES_DUE
    }

    /// Returns an empty queue with room for as many records as this one has.
    pub(super) fn successor(&self) -> Self {
        let (rows, index) =
            (Vec::with_capacity(self.rows.len() * 5 / 4), Vec::with_capacity(self.index.len() * 5 / 4));
        Self { rows, index, ..Self::default() }
    }

    /// Returns each record's time and row, in order.
    pub(super) fn rows(&self) -> impl ExactSizeIterator<Item = (LogTime, &[u8])> + Clone {
        let mut rest = self.rows.as_slice();
        self.index
            .iter()
            .map(move |(length, ended_at)| (*ended_at, rest.split_off(..*length).unwrap_or_default()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.index.is_empty() && self.bodies.is_empty()
    }
}
