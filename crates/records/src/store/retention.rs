//! Decides which files to delete, and what may still be written. Pure.

use super::file_names::{FileId, FileName};
use super::settings::Settings;
use crate::query::{HOURS_KEPT_MIN_MS, HOURS_KEPT_MS, Interval};
use crate::spend::{DAY_MS, Period};
use quorate_domain::{LogTime, Span};

/// More than the writer adds between two looks at the disk.
pub(super) const MARGIN_BYTES: u64 = 128 << 20;

/// A file that may be deleted.
#[derive(Clone, Copy)]
pub(super) struct Candidate {
    pub(super) file: FileId,
    pub(super) bytes: u64,
    /// Whether it is a copy of what a drained member still has. It counts against no size limit, and goes first.
    pub(super) is_spare: bool,
}

/// What the disk has room for. Totals are always written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Room {
    OnlyTotals,
    Records,
    RecordsAndBodies,
}

/// Checks whether a file is of a class.
type Class = fn(&Candidate) -> bool;

pub(super) struct Plan {
    /// Files that are past their age or size limit.
    pub(super) expired: Vec<FileId>,
    /// Files that must go early, because the disk is short of space.
    pub(super) evicted: Vec<Candidate>,
    pub(super) room: Room,
}

/// Plans for a disk with `free` of `total` bytes left.
pub(super) fn plan(
    mut files: Vec<Candidate>,
    settings: &Settings,
    now: LogTime,
    (free, total): (u64, u64),
) -> Plan {
    files.sort_unstable_by_key(|it| std::cmp::Reverse(age_limit(it.file.name, settings).0));
    let (mut record_bytes, mut body_bytes) = (0, 0);
    let is_expired = |it: &mut Candidate| {
        let (time, retention) = age_limit(it.file.name, settings);
        let is_over_size = |sum: &mut u64, max| {
            *sum += it.bytes;
            *sum > max
        };
        now.since(time) > retention
            || match it.file.name {
                FileName::Segment(_) => !it.is_spare && is_over_size(&mut record_bytes, settings.bytes_max),
                FileName::Bodies(_) => !it.is_spare && is_over_size(&mut body_bytes, settings.body_bytes_max),
                FileName::Spend(_) => false,
            }
    };
    let expired: Vec<_> = files.extract_if(.., is_expired).collect();

    let floor = settings.free_bytes_min.min(total / 100 * u64::from(settings.free_percent_min));
    let mut free = free + expired.iter().map(|it| it.bytes).sum::<u64>();
    // Below each level of free space, the oldest files of one class go.
    let classes: [(u64, Class); 3] = [
        (2, |it| it.is_spare),
        (2, |it| !it.is_spare && it.file.bodies().is_some()),
        (1, |it| !it.is_spare && it.file.segment().is_some()),
    ];
    let margin = MARGIN_BYTES.min(total / 100);
    let mut evicted = Vec::new();
    for (margins, is_of_class) in classes {
        for file in files.iter().rev().filter(|it| is_of_class(it)) {
            if free >= floor + margins * margin {
                break;
            }
            free += file.bytes;
            evicted.push(*file);
        }
    }
    let room = match free.saturating_sub(floor) / margin.max(1) {
        0 => Room::OnlyTotals,
        1 | 2 => Room::Records,
        _ => Room::RecordsAndBodies,
    };
    Plan { expired: expired.into_iter().map(|it| it.file).collect(), evicted, room }
}

/// Returns the time from which a file's age counts, and the age at which it expires.
fn age_limit(name: FileName, settings: &Settings) -> (LogTime, Span) {
    match name {
        FileName::Segment(segment) => (segment.newest, settings.retention),
        FileName::Bodies(file) => (file.opened, settings.body_retention),
        FileName::Spend(file) => match file.period {
            Period::Hour(_) => (file.period.day().start(), hours_retention(file.period.day(), settings)),
            Period::Day(_) | Period::Charges(_) => (file.period.start(), settings.spend_retention),
        },
    }
}

/// Returns how long a day's hours are kept. In every time zone a month begins on the first or the last day of a
/// UTC month, so the hours of those days last as long as the days do.
fn hours_retention(day: Period, settings: &Settings) -> Span {
    let turns_month = [day.start(), day.end()].into_iter().any(|at| Interval::Month.start(at) == at);
    let longest = if turns_month { u64::MAX } else { HOURS_KEPT_MS };
    Span::from_millis(settings.spend_retention.millis().clamp(HOURS_KEPT_MIN_MS + DAY_MS, longest))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    /// Returns a segment, a file of bodies and a day's totals for each of days 1 to 3.
    fn files() -> Vec<Candidate> {
        let of_day = |day: u64| {
            let at = day * DAY_MS;
            [
                ("requests", format!("1-{day}-{day}-{at}-{at}-1-0.parquet")),
                ("bodies", format!("1-{at}.bodies")),
                ("spend", format!("day-{day}-1-1-1-0.parquet")),
            ]
        };
        let names = (1..=3).flat_map(of_day).map(|(folder, name)| FileName::parse(folder, &name).unwrap());
        names
            .map(|name| Candidate { file: FileId::own(name), bytes: MARGIN_BYTES, is_spare: false })
            .collect()
    }

    /// Returns the deleted files as their folder's initial and their day.
    fn deleted(settings: &Settings, today: u64, free: u64) -> (String, Room) {
        let plan = plan(files(), settings, LogTime::from_millis(today * DAY_MS), (free, 100 * GIB));
        let describe = |file: FileId| {
            let day = age_limit(file.name, settings).0.millis() / DAY_MS;
            format!("{}{day}", &file.path().to_str().unwrap()[..1])
        };
        let all = plan.expired.into_iter().chain(plan.evicted.iter().map(|it| it.file));
        let mut names: Vec<_> = all.map(describe).collect();
        names.sort();
        (names.join(" "), plan.room)
    }

    #[test]
    fn each_class_has_its_own_age_and_size_limit() {
        let settings = Settings::default();
        assert_eq!(deleted(&settings, 4, 50 * GIB), (String::new(), Room::RecordsAndBodies));
        assert_eq!(deleted(&settings, 9, 50 * GIB).0, "b1");
        assert_eq!(deleted(&settings, 33, 50 * GIB).0, "b1 b2 b3 r1 r2");
        assert_eq!(deleted(&settings, 802, 50 * GIB).0, "b1 b2 b3 r1 r2 r3 s1");
        let small = Settings { bytes_max: MARGIN_BYTES, body_bytes_max: 2 * MARGIN_BYTES, ..settings };
        assert_eq!(deleted(&small, 4, 50 * GIB).0, "b1 r1 r2");
    }

    #[test]
    fn a_full_disk_costs_bodies_first_then_records_and_never_totals() {
        let at = |free| deleted(&Settings::default(), 4, free);
        assert_eq!(at(GIB + 2 * MARGIN_BYTES), (String::new(), Room::Records));
        assert_eq!(at(GIB), ("b1 b2".to_owned(), Room::Records));
        assert_eq!(at(GIB - 3 * MARGIN_BYTES), ("b1 b2 b3 r1".to_owned(), Room::Records));
        assert_eq!(at(0), ("b1 b2 b3 r1 r2 r3".to_owned(), Room::OnlyTotals));
    }
}
