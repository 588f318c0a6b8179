//! Reads and writes the whole Raft log of a stopped node, for recovery and restore.

use super::raft_log::{COMMITTED, PURGED, VOTE, read_meta, scan_entries};
use super::{Database, Keyspace, LOG, META};
use crate::codec::{self, EntryV1, Kind, LogIdV1, VoteV1};
use crate::host::Write;
use crate::raft_types;
use crate::store_error::StoreError;

/// The whole content of a log database.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredLog {
    pub(crate) vote: Option<VoteV1>,
    pub(crate) committed: Option<raft_types::LogId>,
    pub(crate) purged: Option<raft_types::LogId>,
    pub(crate) entries: Vec<raft_types::Entry>,
}

impl StoredLog {
    /// The purpose in the database's format marker.
    pub(crate) const PURPOSE: &str = "raft log";

    /// Reads the whole log. Fails on a gap or a damaged entry.
    pub(crate) fn read(database: &Database) -> Result<Self, StoreError> {
        let keys = Keyspace::default();
        let committed: Option<LogIdV1> = read_meta(database, keys, COMMITTED, Kind::LogId)?;
        let purged: Option<LogIdV1> = read_meta(database, keys, PURGED, Kind::LogId)?;
        let mut entries = Vec::new();
        scan_entries(database, purged.map(Into::into), |entry, _| entries.push(entry))?;
        Ok(Self {
            vote: read_meta(database, keys, VOTE, Kind::Vote)?,
            committed: committed.map(Into::into),
            purged: purged.map(Into::into),
            entries,
        })
    }

    /// Returns the writes that add this content to a database. Other entries in it stay.
    pub(crate) fn writes(&self) -> Vec<Write> {
        let keys = Keyspace::default();
        let record = |tag, value| Write::Put { table: META, key: keys.tag(tag), value };
        let log_id =
            |tag, id: raft_types::LogId| record(tag, codec::encode(Kind::LogId, &LogIdV1::from(&id)));
        let entry = |entry: &raft_types::Entry| {
            let value = codec::encode(Kind::Entry, &EntryV1::from(entry));
            Write::Put { table: LOG, key: keys.at(entry.log_id.index), value }
        };
        let vote = self.vote.map(|vote| record(VOTE, codec::encode(Kind::Vote, &vote)));
        let committed = self.committed.map(|id| log_id(COMMITTED, id));
        let purged = self.purged.map(|id| log_id(PURGED, id));
        self.entries.iter().map(entry).chain(vote).chain(committed).chain(purged).collect()
    }
}
