//! The backup file: a magic string, a header, the content of a snapshot, and a SHA-256 of all that at the
//! end.
//!
//! The file is as secret as the state. It holds the pepper, stored credentials and the certificate
//! authority's key.

use crate::codec::{self, CodecError, HEADER_LEN, Kind, SnapshotMetaV1};
use crate::raft_types;
use crate::replicated_state::{SnapshotState, State};
use crate::store_error::StoreError;
use bytes::Bytes;
use quorate_domain::{ClusterId, LogTime, Revision};
use quorate_membership::Levels;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::path::Path;

const MAGIC: &[u8; 16] = b"quorate snapshot";
/// The format version that follows the magic string. Raise it when the current release could not read the
/// file.
const FORMAT: u32 = 2;
/// The format of a file whose state has no sections, which older releases read.
const FORMAT_UNSECTIONED: u32 = 1;
const PREAMBLE: usize = MAGIC.len() + 4;
const SUM: usize = 32;

/// The header of a backup, which precedes the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    pub(crate) cluster: ClusterId,
    pub(crate) lineage: u32,
    pub(crate) term: u64,
    pub(crate) index: u64,
    pub(crate) at: LogTime,
    pub(crate) revision: Revision,
    pub(crate) level: u32,
    pub(crate) release: String,
}

/// The bytes of a backup file, in consecutive chunks.
#[derive(Clone, Debug)]
pub struct BackupFile {
    pieces: Vec<Bytes>,
}

impl BackupFile {
    /// Encodes the current state.
    pub(crate) fn of(state: &State) -> Self {
        let (meta, frozen) = state.freeze();
        let format = if frozen.kind() == Kind::State { FORMAT_UNSECTIONED } else { FORMAT };
        let mut beginning = [&MAGIC[..], &format.to_le_bytes()].concat();
        beginning.extend(codec::encode(Kind::Backup, &Head::of(&meta, &frozen)));
        beginning.extend(codec::encode(Kind::SnapshotMeta, &SnapshotMetaV1::from(&meta)));
        let body = frozen.encode();
        let sum = Sha256::new().chain_update(&beginning).chain_update(&body).finalize();
        Self { pieces: [beginning, body, sum.to_vec()].map(Bytes::from).into() }
    }

    /// Returns the chunks in order.
    #[must_use]
    pub fn pieces(self) -> Vec<Bytes> {
        self.pieces
    }
}

impl Head {
    fn of(meta: &raft_types::SnapshotMeta, frozen: &SnapshotState) -> Self {
        let (term, index) = meta.last_log_id.map_or((0, 0), |last| (last.leader_id.term, last.index));
        let members = &frozen.members;
        Self {
            cluster: members.cluster().unwrap_or_default(),
            lineage: members.lineage(),
            term,
            index,
            at: frozen.time,
            revision: frozen.catalog.revision(),
            level: members.level(),
            release: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }
}

/// A decoded backup whose checksum matched.
#[derive(Debug)]
pub(crate) struct Backup {
    pub(crate) head: Head,
    pub(crate) last: raft_types::LogId,
    pub(crate) state: State,
    pub(crate) size: u64,
    pub(crate) sha256: [u8; SUM],
}

impl Backup {
    /// Reads and decodes a backup file.
    pub(crate) fn read(path: &Path) -> Result<Self, StoreError> {
        let bytes = std::fs::read(path).map_err(|error| StoreError::from_io(path, &error))?;
        Self::of(&bytes, path)
    }

    fn of(bytes: &[u8], path: &Path) -> Result<Self, StoreError> {
        let corrupt = |cause: &str| StoreError::Corrupt { dir: path.to_owned(), cause: cause.to_owned() };
        let unreadable = |error: CodecError| StoreError::from_codec(path, &error);
        let (content, sha256) = verify_checksum(bytes, path)?;
        let mut rest = content.get(PREAMBLE..).unwrap_or_default();
        let mut record = |kind| {
            let header = rest.first_chunk::<HEADER_LEN>().ok_or_else(|| corrupt("it is truncated"))?;
            let length = HEADER_LEN + codec::open_header(kind, *header).map_err(unreadable)?;
            let (record, behind) = rest.split_at_checked(length).ok_or_else(|| corrupt("it is truncated"))?;
            rest = behind;
            Ok::<_, StoreError>(record)
        };
        let (head, meta) = (record(Kind::Backup)?, record(Kind::SnapshotMeta)?);
        let head: Head = codec::decode(Kind::Backup, head).map_err(unreadable)?;
        check_level(head.level, path)?;
        let meta: SnapshotMetaV1 = codec::decode(Kind::SnapshotMeta, meta).map_err(unreadable)?;
        let meta = raft_types::SnapshotMeta::try_from(meta).map_err(|error| corrupt(&error.to_string()))?;
        let frozen = SnapshotState::decode(rest).map_err(unreadable)?;
        let state = State::default();
        state.restore(&meta, frozen);
        let last = meta.last_log_id.ok_or_else(|| corrupt("it contains no log entry"))?;
        Ok(Self { head, last, state, size: bytes.len() as u64, sha256 })
    }
}

/// Fails unless this binary supports the cluster's format level.
pub(super) fn check_level(level: u32, dir: &Path) -> Result<(), StoreError> {
    let (found, supported) = (u64::from(level), u64::from(Levels::OURS.max));
    let newer = || StoreError::Newer { dir: dir.to_owned(), found, supported };
    Levels::OURS.supports(level).ok_or_else(newer)
}

/// Checks the magic string, checksum and format version. Returns the content before the checksum, and the
/// checksum.
fn verify_checksum<'a>(bytes: &'a [u8], path: &Path) -> Result<(&'a [u8], [u8; SUM]), StoreError> {
    let dir = path.to_owned();
    if !bytes.starts_with(MAGIC) {
        let is_ours = !bytes.is_empty() && MAGIC.starts_with(&bytes[..bytes.len().min(MAGIC.len())]);
        return Err(if is_ours {
            StoreError::Corrupt { dir, cause: "it is truncated".to_owned() }
        } else {
            StoreError::Foreign { dir, found: "it is not a snapshot file".to_owned() }
        });
    }
    let cut_off = || StoreError::Corrupt { dir: path.to_owned(), cause: "it is truncated".to_owned() };
    let (content, sum) = bytes.split_last_chunk::<SUM>().ok_or_else(cut_off)?;
    let format = content[..PREAMBLE.min(content.len())].last_chunk::<4>().ok_or_else(cut_off)?;
    let found = u32::from_le_bytes(*format);
    let sha256: [u8; SUM] = Sha256::digest(content).into();
    if sha256 != *sum {
        let cause = "its checksum does not match: it was modified or is incomplete".to_owned();
        return Err(StoreError::Corrupt { dir, cause });
    }
    if found > FORMAT {
        return Err(StoreError::Newer { dir, found: u64::from(found), supported: u64::from(FORMAT) });
    }
    Ok((content, sha256))
}

/// A summary of a backup file, for operators and scripts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Contents {
    /// The cluster, hexadecimal.
    pub cluster: String,
    /// Its lineage.
    pub lineage: u32,
    /// The term of the last entry that the state holds.
    pub term: u64,
    /// Its index.
    pub index: u64,
    /// Its log time, in milliseconds since 1970.
    pub log_time_ms: LogTime,
    /// The same time, formatted in UTC.
    pub log_time: String,
    /// The revision of the configuration.
    pub revision: Revision,
    /// The cluster's format level.
    pub level: u32,
    /// The release of the program that wrote the file.
    pub release: String,
    /// API keys, revoked ones too.
    pub keys: usize,
    /// Budgets.
    pub budgets: usize,
    /// Nodes.
    pub nodes: usize,
    /// Sessions that are live or in doubt.
    pub sessions: usize,
    /// Providers.
    pub providers: usize,
    /// Routes.
    pub routes: usize,
    /// The applied-log digest. It equals that of any node at this index.
    pub history: String,
    /// The file's size in bytes.
    pub size: u64,
    /// The SHA-256 of the file without its last 32 bytes, which hold this sum.
    pub sha256: String,
}
