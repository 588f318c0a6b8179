//! Appends bodies to files, and finds them. [`super::body_frames`] has the format.

use super::body_frames::{Captured, Decoder, Encoder};
use super::directory::{Directory, ignore_missing};
use super::file_names::{BodiesFile, FileId, FileName};
use crate::record::Bodies;
use crate::spend::HOUR_MS;
use quorate_domain::{LogTime, Span};
use std::io;
use std::ops::RangeInclusive;

/// A lookup reads whole files, and each file stores its conversations anew.
const FILE_BYTES: RangeInclusive<u64> = 8 << 20..=64 << 20;
/// Retention deletes whole files, so a file has this share of all bodies.
const FILES: u64 = 32;
/// How much earlier and later than its record a request's bodies may be written. A slow client delays them.
const EARLIER: Span = Span::from_millis(60_000);
const LATER: Span = Span::from_millis(600_000);

/// The file that is being written.
pub(super) struct OpenFile {
    name: BodiesFile,
    encoder: Encoder,
}

/// Appends bodies to the current file, which is replaced when it is full or an hour old, and after a failure.
pub(super) fn append(
    directory: &mut Directory,
    current: &mut Option<OpenFile>,
    (next, all_bytes_max): (BodiesFile, u64),
    all: &[(u64, Captured)],
) -> io::Result<()> {
    let id = |file| FileId::own(FileName::Bodies(file));
    let bytes_max = (all_bytes_max / FILES).clamp(*FILE_BYTES.start(), *FILE_BYTES.end());
    let has_room = |file: &OpenFile| {
        directory.size_of(id(file.name)).is_some_and(|bytes| bytes < bytes_max)
            && next.opened.since(file.name.opened).millis() < HOUR_MS
    };
    let mut file = match current.take().filter(has_room) {
        Some(file) => file,
        None => OpenFile { name: next, encoder: Encoder::new()? },
    };
    let mut bytes = Vec::new();
    all.iter().try_for_each(|(id, bodies)| file.encoder.append(*id, bodies, &mut bytes))?;
    directory.append(id(file.name), &bytes)?;
    *current = Some(file);
    Ok(())
}

/// Finds the bodies of a request that ended at this time, among the files of its node.
pub(super) fn find(
    directory: &Directory,
    node: u64,
    ended_at: LogTime,
    id: u64,
) -> io::Result<Option<Bodies>> {
    let of_node =
        directory.files().filter_map(|(file, _)| Some((file.bodies().filter(|it| it.node == node)?, file)));
    let mut files: Vec<_> = of_node.filter(|(it, _)| it.opened <= ended_at.plus(LATER)).collect();
    files.sort_unstable();
    let first = files.iter().rposition(|(it, _)| it.opened.plus(EARLIER) <= ended_at).unwrap_or(0);
    let mut damage = None;
    for (_, file) in &files[first..] {
        let mut bytes = ignore_missing(directory.read(*file))?;
        // The writer may be in the middle of an append.
        bytes.truncate(directory.size_of(*file).unwrap_or_default() as usize);
        let found = Decoder::new(&bytes);
        if found.damaged_bytes > 0 {
            damage = Some(directory.note_damage(*file, found.damaged_bytes));
        }
        if let Some(bodies) = found.find(id) {
            return bodies.map(Some);
        }
    }
    damage.map_or(Ok(None), Err)
}
