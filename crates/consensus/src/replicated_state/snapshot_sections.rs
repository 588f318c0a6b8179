//! The state of a cluster at level 3 or above, stored as named sections (docs/adr/0047-growing-formats.md).
//!
//! To store something new, `put` it in `SnapshotState::encode` unless it is empty, and `take` it in
//! `SnapshotState::decode`, where a missing section means empty. Only a command of level 3 or above may fill
//! it: older snapshots have no place for it.

use crate::codec::{self, CodecError, Kind};
use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// Encoded parts of the state, by name.
#[derive(Default)]
pub(super) struct Sections(BTreeMap<String, Bytes>);

impl Sections {
    pub(super) fn put<T: Serialize>(&mut self, name: &str, value: &T) {
        let mut bytes = Vec::new();
        codec::append(&mut bytes, value);
        self.0.insert(name.to_owned(), bytes.into());
    }

    pub(super) fn encode(&self, kind: Kind) -> Vec<u8> {
        codec::encode(kind, &self.0)
    }

    pub(super) fn decode(kind: Kind, bytes: &[u8]) -> Result<Self, CodecError> {
        codec::decode(kind, bytes).map(Self)
    }

    /// Reads and removes a section, if it is there.
    pub(super) fn take<T: DeserializeOwned>(&mut self, name: &str) -> Result<Option<T>, CodecError> {
        self.0.remove(name).map(|bytes| codec::decode_payload(Kind::StateV2, &bytes)).transpose()
    }

    /// Reads and removes a section that every snapshot has.
    pub(super) fn require<T: DeserializeOwned>(&mut self, name: &str) -> Result<T, CodecError> {
        self.take(name)?.ok_or_else(|| unreadable(format!("the section {name:?} is missing")))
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

    fn stored() -> Sections {
        let mut sections = Sections::default();
        sections.put("known", &7_u64);
        sections.put("later", &"text");
        Sections::decode(Kind::StateV2, &sections.encode(Kind::StateV2)).unwrap()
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
        let read = codec::decode::<u64>(Kind::State, &stored().encode(Kind::StateV2));
        assert_eq!(read, Err(CodecError::Newer { found: 2, supported: 1 }));
    }
}
