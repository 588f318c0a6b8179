//! The state of a cluster at level 3 or above, stored as named sections (docs/adr/0047-growing-formats.md).
//!
//! To store something new, `put` it in `SnapshotState::sections` unless it is empty, and `take` it in
//! `SnapshotState::decode`, where a missing section means empty. Only a command of level 5 may fill it.
//! Levels 1 to 4 are released, and a release rejects a section that it does not know.

use crate::codec::{self, CodecError, Kind, Part};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::io;

const PARALLEL_BYTES_MIN: usize = 256 << 10;

/// The parts of the state that are to be written, by name.
#[derive(Default)]
pub(super) struct SectionWriter<'a>(BTreeMap<&'static str, Part<'a>>);

impl<'a> SectionWriter<'a> {
    pub(super) fn put(&mut self, name: &'static str, value: impl Serialize + 'a) {
        self.0.insert(name, Part::new(value));
    }

    /// Writes a record in the layout of [`Sections`].
    pub(super) fn write(self, kind: Kind, out: &mut dyn io::Write) -> io::Result<()> {
        let mut parts = vec![Part::new(self.0.len())];
        parts.extend(self.0.into_iter().flat_map(|(name, value)| [Part::new((name, value.len())), value]));
        codec::write_record(kind, &parts, out)
    }
}

/// Encoded parts of the state, by name.
pub(super) struct Sections<'a>(BTreeMap<String, &'a [u8]>);

impl<'a> Sections<'a> {
    pub(super) fn decode(kind: Kind, bytes: &'a [u8]) -> Result<Self, CodecError> {
        codec::decode(kind, bytes).map(Self)
    }

    /// Reads and removes a section, if it is there.
    pub(super) fn take<T: DeserializeOwned>(&mut self, name: &str) -> Result<Option<T>, CodecError> {
        self.0.remove(name).map(|bytes| codec::decode_payload(Kind::StateV2, bytes)).transpose()
    }

    /// Reads and removes a section that every snapshot has.
    pub(super) fn require<T: DeserializeOwned>(&mut self, name: &str) -> Result<T, CodecError> {
        self.take(name)?.ok_or_else(|| unreadable(format!("the section {name:?} is missing")))
    }

    /// Does the same for two sections. Large ones are decoded side by side.
    pub(super) fn require_both<A: DeserializeOwned + Send, B: DeserializeOwned>(
        &mut self,
        [one, other]: [&str; 2],
    ) -> Result<(A, B), CodecError> {
        if self.0.get(one).is_none_or(|bytes| bytes.len() < PARALLEL_BYTES_MIN) {
            return Ok((self.require(one)?, self.require(other)?));
        }
        let mut apart = Sections(self.0.remove_entry(one).into_iter().collect());
        std::thread::scope(|scope| {
            let first = scope.spawn(move || apart.require(one));
            let second = self.require(other)?;
            Ok((first.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?, second))
        })
    }

    /// Fails if a section was not read: going on without it would lose state.
    pub(super) fn finish(self) -> Result<(), CodecError> {
        match self.0.into_keys().next() {
            Some(name) => Err(unreadable(format!("the section {name:?} is unknown to this release"))),
            None => Ok(()),
        }
    }
}

fn unreadable(cause: String) -> CodecError {
    CodecError::Unreadable { kind: Kind::StateV2.code(), cause }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded() -> Vec<u8> {
        let (mut sections, mut bytes) = (SectionWriter::default(), Vec::new());
        sections.put("known", 7_u64);
        sections.put("later", "text".repeat(100_000));
        sections.write(Kind::StateV2, &mut bytes).unwrap();
        bytes
    }

    fn stored() -> Sections<'static> {
        Sections::decode(Kind::StateV2, encoded().leak()).unwrap()
    }

    #[test]
    fn two_sections_are_read_and_removed_whichever_is_large() {
        let (mut sections, text) = (stored(), "text".repeat(100_000));
        assert_eq!(sections.require_both(["later", "known"]), Ok((text.clone(), 7_u64)));
        assert_eq!(
            (sections.finish(), stored().require_both(["known", "later"])),
            (Ok(()), Ok((7_u64, text)))
        );
        assert!(stored().require_both::<u64, u64>(["later", "known"]).is_err());
    }

    #[test]
    fn a_missing_section_is_empty_unless_it_is_required() {
        assert_eq!(stored().take::<u64>("known"), Ok(Some(7)));
        assert_eq!(stored().take::<u64>("absent"), Ok(None));
        let error = stored().require::<u64>("absent").unwrap_err();
        assert!(error.to_string().contains("\"absent\" is missing"), "{error}");
    }

    #[test]
    fn an_unknown_section_is_an_error() {
        let mut sections = stored();
        sections.require::<u64>("known").unwrap();
        let error = sections.finish().unwrap_err();
        assert!(error.to_string().contains("\"later\" is unknown"), "{error}");
    }

    #[test]
    fn a_reader_without_sections_reports_a_newer_format() {
        let read = codec::decode::<u64>(Kind::State, &encoded());
        assert_eq!(read, Err(CodecError::Newer { found: 2, supported: 1 }));
    }
}
