//! The frames of a file of bodies. Pure.
//!
//! A frame begins with an id of eight bytes. Then it has either both bodies as compressed JSON, or a *turn*, whose
//! request repeats ranges of earlier requests in the same file. So a file needs no other, and expires by itself.
//!
//! A turn is the byte 1, the request's length, the number of repeats, the repeats, and then one zstd frame with the
//! rest of the request and the response. A repeat is its offset, its length, the offset in its source, and the
//! source's id. Ids have eight bytes and other numbers four, little-endian.

use crate::format::{append_frame, frames};
use crate::record::Bodies;
use bytes::Bytes;
use foldhash::{HashMap, HashSet};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::ops::Range;
use zstd::bulk::Compressor;

const COMPRESSION_LEVEL: i32 = 1;
/// No zstd frame begins with this byte.
const TURN: u8 = 1;
/// The writer forgets all parts at this many, which take about 6 MiB.
const PARTS_MAX: usize = 100_000;
/// A part is stored again after this many turns, which bounds the work of reading one.
const HOPS_MAX: u16 = 1_000;
/// A shorter range is stored again.
const REPEAT_BYTES_MIN: u32 = 64;

/// The bodies of one turn of a conversation.
#[derive(Default)]
pub struct Turn {
    /// The request, or its beginning.
    pub request: Bytes,
    /// The place of each message in the whole request, with a secret hash of its owner and its bytes.
    pub parts: Vec<(Range<usize>, u128)>,
    /// The response, or its beginning.
    pub response: Vec<u8>,
}

/// Bodies that wait for the writer.
pub(super) enum Captured {
    Whole(Bodies),
    Turn(Turn),
}

/// A range of a request that an earlier request has too.
#[derive(Clone, Copy)]
struct Repeat {
    at: u32,
    length: u32,
    source_at: u32,
    source: u64,
}

/// The last request that had a part.
#[derive(Clone, Copy)]
struct Occurrence {
    id: u64,
    at: u32,
    /// How often that request has had the part again.
    n_further: u32,
    /// How many requests lead from that one to the part's bytes.
    n_hops: u16,
}

/// Writes the frames of one file.
pub(super) struct Encoder {
    parts: HashMap<u128, Occurrence>,
    compressor: Compressor<'static>,
}

/// A turn as it is stored.
struct StoredTurn<'a> {
    length: u32,
    /// In the order of the request.
    repeats: Vec<Repeat>,
    compressed: &'a [u8],
}

/// Where a range of a turn's request is stored.
#[derive(Clone, Copy)]
enum Origin {
    /// At this offset of the turn's own bytes.
    Own(u32),
    Repeat(Repeat),
}

/// The intact frames of one file.
pub(super) struct Decoder<'a> {
    /// Each id, with the rest of its frame.
    frames: Vec<(u64, &'a [u8])>,
    pub(super) damaged_bytes: usize,
}

impl Captured {
    pub(super) fn n_bytes(&self) -> usize {
        match self {
            Self::Whole(bodies) => bodies.request.iter().chain(&bodies.response).map(String::len).sum(),
            Self::Turn(turn) => turn.request.len() + size_of_val(&*turn.parts) + turn.response.len(),
        }
    }
}

impl Encoder {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { parts: HashMap::default(), compressor: Compressor::new(COMPRESSION_LEVEL)? })
    }

    pub(super) fn append(&mut self, id: u64, bodies: &Captured, out: &mut Vec<u8>) -> io::Result<()> {
        match bodies {
            Captured::Whole(bodies) => {
                let compressed = self.compressor.compress(&serde_json::to_vec(bodies)?)?;
                append_frame(out, |out| out.extend(id.to_le_bytes().iter().chain(&compressed)));
                Ok(())
            }
            Captured::Turn(turn) => {
                let repeats = self.repeats_in(id, turn);
                self.append_turn(id, (&turn.request, &turn.response), &repeats, out)
            }
        }
    }

    /// Finds the parts that earlier requests had, and notes that this one has them now. Its successor then needs
    /// only one repeat for all of them.
    fn repeats_in(&mut self, id: u64, Turn { request, parts, .. }: &Turn) -> Vec<Repeat> {
        let mut parts: Vec<_> = parts.iter().filter(|(span, _)| span.end <= request.len()).collect();
        parts.sort_by_key(|(span, _)| span.start);
        if self.parts.len() + parts.len() > PARTS_MAX {
            self.parts.clear();
        }
        let (mut repeats, mut end) = (Vec::<Repeat>::new(), 0);
        for (span, hash) in parts {
            // A part includes the comma or the field name before it, so that adjacent ones join.
            let mut separator = [0; 16];
            let before =
                request.get(end..span.start).filter(|it| it.len() <= separator.len()).unwrap_or_default();
            separator[..before.len()].copy_from_slice(before);
            let (at, length) = ((span.start - before.len()) as u32, (span.len() + before.len()) as u32);
            end = span.end;
            let Some(earlier) = self.note(hash ^ u128::from_le_bytes(separator), id, at) else { continue };
            match repeats.last_mut() {
                Some(last)
                    if (last.source, last.source_at + last.length, last.at + last.length)
                        == (earlier.id, earlier.at, at) =>
                {
                    last.length += length;
                }
                Some(_) | None => {
                    repeats.push(Repeat { at, length, source_at: earlier.at, source: earlier.id });
                }
            }
        }
        repeats.retain(|repeat| repeat.length >= REPEAT_BYTES_MIN);
        repeats
    }

    /// Notes a part, and returns its last occurrence in another request.
    fn note(&mut self, mut key: u128, id: u64, at: u32) -> Option<Occurrence> {
        // The second of two equal messages continues where the second one was.
        if let Some(first) = self.parts.get_mut(&key).filter(|it| it.id == id) {
            first.n_further += 1;
            key = key.wrapping_add(u128::from(first.n_further).wrapping_mul(key.swap_bytes() | 1));
        }
        let earlier = self.parts.get(&key).copied().filter(|it| it.id != id && it.n_hops < HOPS_MAX);
        self.parts
            .insert(key, Occurrence { id, at, n_further: 0, n_hops: earlier.map_or(0, |it| it.n_hops + 1) });
        earlier
    }

    fn append_turn(
        &mut self,
        id: u64,
        (request, response): (&[u8], &[u8]),
        repeats: &[Repeat],
        out: &mut Vec<u8>,
    ) -> io::Result<()> {
        let own = gaps(repeats, request.len() as u32).map(|gap| &request[widened(gap)]);
        let compressed = self.compressor.compress(&own.chain([response]).collect::<Vec<_>>().concat())?;
        append_frame(out, |out| {
            out.extend(id.to_le_bytes().into_iter().chain([TURN]));
            out.extend([request.len(), repeats.len()].into_iter().flat_map(|it| (it as u32).to_le_bytes()));
            for Repeat { at, length, source_at, source } in repeats {
                out.extend([at, length, source_at].into_iter().flat_map(|it| it.to_le_bytes()));
                out.extend(source.to_le_bytes());
            }
            out.extend_from_slice(&compressed);
        });
        Ok(())
    }
}

impl<'a> StoredTurn<'a> {
    /// Returns `None` for a frame that has whole bodies.
    fn read(frame: &'a [u8]) -> Option<Self> {
        let mut rest = frame.strip_prefix(&[TURN])?;
        let mut number = || Some(u32::from_le_bytes(rest.split_off(..4)?.try_into().ok()?));
        let (length, n_repeats) = (number()?, number()?);
        let mut end = 0;
        let repeats = (0..n_repeats).map(|_| {
            let (at, n_bytes, source_at) = (number().filter(|at| *at >= end)?, number()?, number()?);
            end = at
                .checked_add(n_bytes)
                .filter(|end| *end <= length && source_at.checked_add(n_bytes).is_some())?;
            Some(Repeat {
                at,
                length: n_bytes,
                source_at,
                source: u64::from(number()?) | u64::from(number()?) << 32,
            })
        });
        Some(Self { length, repeats: repeats.collect::<Option<_>>()?, compressed: rest })
    }
}

impl<'a> Decoder<'a> {
    pub(super) fn new(file: &'a [u8]) -> Self {
        let found = frames(file);
        let split =
            |payload: &'a [u8]| payload.split_first_chunk().map(|(id, rest)| (u64::from_le_bytes(*id), rest));
        Self {
            frames: found.payloads.into_iter().filter_map(split).collect(),
            damaged_bytes: found.damaged_bytes,
        }
    }

    /// Returns the bodies with this id. They are an error if they repeat a frame that is damaged.
    pub(super) fn find(&self, id: u64) -> Option<io::Result<Bodies>> {
        let index = self.frames.iter().position(|(own, _)| *own == id)?;
        let (_, frame) = self.frames[index];
        Some(match StoredTurn::read(frame) {
            Some(turn) => {
                self.restore(index, &turn).map(|(request, response)| Bodies::new(&request, &response))
            }
            None => zstd::decode_all(frame).and_then(|json| Ok(serde_json::from_slice(&json)?)),
        })
    }

    /// Returns a turn's request and response. It visits each earlier frame at most once, from the newest on.
    fn restore(&self, index: usize, turn: &StoredTurn<'_>) -> io::Result<(Vec<u8>, Vec<u8>)> {
        let (id, mut request) = (self.frames[index].0, vec![0; turn.length as usize]);
        let whole = Repeat { at: 0, length: turn.length, source_at: 0, source: id };
        let mut wanted = BTreeMap::from([(id, vec![whole])]);
        for (id, frame) in self.frames[..=index].iter().rev() {
            let Some(ranges) = wanted.remove(id) else { continue };
            let source = StoredTurn::read(frame).ok_or_else(incomplete)?;
            for further in source.fill(&ranges, &mut request)? {
                wanted.entry(further.source).or_default().push(further);
            }
        }
        let n_own = gaps(&turn.repeats, turn.length).map(|gap| gap.len()).sum();
        let own = zstd::decode_all(turn.compressed)?;
        let response = own.get(n_own..).filter(|_| wanted.is_empty()).ok_or_else(incomplete)?;
        Ok((request, response.to_vec()))
    }

    /// Returns the file without these bodies and its damaged frames, or `None` if it has neither. A turn gets its
    /// own copy of what it has repeated of them.
    pub(super) fn without(&self, ids: &HashSet<u64>) -> io::Result<Option<Vec<u8>>> {
        if self.damaged_bytes == 0 && !self.frames.iter().any(|(id, _)| ids.contains(id)) {
            return Ok(None);
        }
        let (mut encoder, mut kept) = (Encoder::new()?, Vec::new());
        for (index, (id, frame)) in self.frames.iter().enumerate().filter(|(_, (id, _))| !ids.contains(id)) {
            match StoredTurn::read(frame)
                .filter(|turn| turn.repeats.iter().any(|it| ids.contains(&it.source)))
            {
                None => append_frame(&mut kept, |out| out.extend(id.to_le_bytes().iter().chain(*frame))),
                Some(mut turn) => {
                    // A turn that damage has made unreadable goes too.
                    let Ok((request, response)) = self.restore(index, &turn) else { continue };
                    turn.repeats.retain(|it| !ids.contains(&it.source));
                    encoder.append_turn(*id, (&request, &response), &turn.repeats, &mut kept)?;
                }
            }
        }
        Ok(Some(kept))
    }
}

impl StoredTurn<'_> {
    /// Copies ranges of this turn's request into a later one. Returns those that it has itself repeated.
    fn fill(&self, ranges: &[Repeat], later: &mut [u8]) -> io::Result<Vec<Repeat>> {
        let (pieces, mut further, mut own) = (self.pieces(), Vec::new(), None);
        for range in ranges {
            let (first, end) =
                (pieces.partition_point(|it| it.0.end <= range.source_at), range.source_at + range.length);
            for (piece, origin) in pieces[first..].iter().take_while(|it| it.0.start < end) {
                let start = piece.start.max(range.source_at);
                let (at, length) = (range.at + start - range.source_at, piece.end.min(end) - start);
                match *origin {
                    Origin::Repeat(Repeat { source, source_at, .. }) => {
                        further.push(Repeat {
                            at,
                            length,
                            source,
                            source_at: source_at + start - piece.start,
                        });
                    }
                    Origin::Own(offset) => {
                        let own = match &own {
                            Some(own) => own,
                            None => own.insert(zstd::decode_all(self.compressed)?),
                        };
                        let from = offset + start - piece.start;
                        let bytes = own.get(widened(from..from + length)).ok_or_else(incomplete)?;
                        later[widened(at..at + length)].copy_from_slice(bytes);
                    }
                }
            }
        }
        Ok(further)
    }

    /// Returns the ranges of the request in order, each with its origin.
    fn pieces(&self) -> Vec<(Range<u32>, Origin)> {
        let (mut pieces, mut repeats, mut n_own) = (Vec::new(), self.repeats.iter(), 0);
        for gap in gaps(&self.repeats, self.length) {
            let offset = n_own;
            n_own += gap.end - gap.start;
            pieces.extend((!gap.is_empty()).then_some((gap, Origin::Own(offset))));
            pieces.extend(repeats.next().map(|it| (it.at..it.at + it.length, Origin::Repeat(*it))));
        }
        pieces
    }
}

/// Returns the ranges of a request that are not repeats.
fn gaps(repeats: &[Repeat], length: u32) -> impl Iterator<Item = Range<u32>> {
    let starts = [0].into_iter().chain(repeats.iter().map(|it| it.at + it.length));
    starts.zip(repeats.iter().map(|it| it.at).chain([length])).map(|(start, end)| start..end)
}

const fn widened(range: Range<u32>) -> Range<usize> {
    range.start as usize..range.end as usize
}

fn incomplete() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "an earlier turn of these bodies is damaged")
}

#[cfg(test)]
mod tests;
