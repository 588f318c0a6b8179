//! Faults in replication: acknowledging before an fsync, skipping a quorum check, and applying a command
//! twice or not at all.

use crate::mutants::mutation::{Edit, Mutation};

const LOG: &str = "crates/consensus/src/store/raft_log.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "entries-told-unsynced",
        why: "the log reports entries to openraft as durable before they are synced",
        edits: &[Edit {
            file: LOG,
            right: "let done = Done::Flushed { callback, entries, last, durable };",
            wrong: "drop((last, durable));
        callback.io_completed(Ok(()));
        let done = Done::Reply { entries, sender: tokio::sync::oneshot::channel().0 };",
        }],
        breaks: &["I9", "linearizable", "panic", "run", "start"],
    },
    Mutation {
        name: "vote-answered-unsynced",
        why: "a node that crashes forgets its vote and votes again, so two leaders can be elected",
        edits: &[Edit {
            file: LOG,
            right: "self.0.writer.write(vec![self.put_meta(VOTE, Kind::Vote, &VoteV1::from(vote))]).await?;",
            wrong: "let writes = vec![self.put_meta(VOTE, Kind::Vote, &VoteV1::from(vote))];
        let done = Done::Reply { entries: 0, sender: tokio::sync::oneshot::channel().0 };
        self.0.writer.submit(Change { writes, done }).await?;",
        }],
        breaks: &["I9", "linearizable", "panic", "run", "start"],
    },
    Mutation {
        name: "no-operation-id",
        why: "a retried proposal is applied twice",
        edits: &[Edit {
            file: "crates/consensus/src/replica/propose/proposer.rs",
            right: "Proposal { origin, command }",
            wrong: "Proposal { origin: origin.filter(|_| false), command }",
        }],
        breaks: &["linearizable"],
    },
    Mutation {
        name: "snapshot-name-unsynced",
        why: "the log is purged before the snapshot's file name is durable",
        edits: &[Edit {
            file: "crates/consensus/src/store/snapshot_files.rs",
            right: "self.disk.sync_dir(&self.dir).map_err(|error| StoreError::from_io(&self.dir, &error))?;",
            wrong: "",
        }],
        breaks: &["I9", "linearizable", "panic", "run", "start"],
    },
    Mutation {
        name: "snapshot-not-in-memory",
        why: "an installed snapshot is stored on disk but does not replace the state in memory",
        edits: &[Edit {
            file: "crates/consensus/src/store/openraft_state_machine.rs",
            right: "store.state.restore(&meta, frozen);",
            wrong: "drop(frozen);",
        }],
        breaks: &["I9", "panic", "run", "start"],
    },
    Mutation {
        name: "read-not-confirmed",
        why: "a deposed leader confirms reads from its own stale state",
        edits: &[
            Edit {
                file: "crates/consensus/src/replica/handle.rs",
                right: "let linearizer = local.raft.get_read_linearizer(ReadPolicy::ReadIndex).await.ok()?;
            return Some(linearizer.read_log_id().index());",
                wrong: "let _ = ReadPolicy::ReadIndex;
            return Some(*local.applied.borrow());",
            },
            Edit {
                file: "crates/consensus/src/replica/peer_handler.rs",
                right: "match self.0.local.raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(linearizer) => Response::ReadIndex(linearizer.read_log_id().index()),
            Err(_) => self.not_leader(),
        }",
                wrong: "let _ = ReadPolicy::ReadIndex;
        if self.0.local.is_leader() {
            Response::ReadIndex(*self.0.local.applied.borrow())
        } else {
            self.not_leader()
        }",
            },
        ],
        breaks: &["linearizable"],
    },
    Mutation {
        name: "lease-not-confirmed",
        why: "a deposed leader renews leases although it has missed later revocations",
        edits: &[Edit {
            file: "crates/consensus/src/replica/lease/read_index.rs",
            right: "let round = local.raft.get_read_linearizer(ReadPolicy::ReadIndex);
    let confirmed = tokio::time::timeout(local.timings.election_max, round).await.ok()?.ok()?;
    Some(confirmed.read_log_id().index())",
            wrong: "let _ = ReadPolicy::ReadIndex;
    local.is_leader().then(|| *local.applied.borrow())",
        }],
        breaks: &["G3"],
    },
    Mutation {
        name: "lease-from-later",
        why: "a lease counts from three seconds after the question, and outlasts the bound",
        edits: &[Edit {
            file: "crates/lease/src/renew_from_leader.rs",
            right: "end: bound.lease_end(request.0) };",
            wrong: "end: bound.lease_end(request.0.plus(Span::from_millis(3_000))) };",
        }],
        breaks: &["G3"],
    },
    Mutation {
        name: "watermark-unsynced",
        why: "what is spent below a watermark that is not on the disk is given out again after a crash",
        edits: &[Edit {
            file: "crates/gateway-funds/src/journal_writer.rs",
            right: "shared.journal.write(marks.begun, marks.written()).await.map_err(JournalFailure)?;
        wallet.journalled(&marks, shared.clock.mono());",
            wrong: "wallet.journalled(&marks, shared.clock.mono());
        shared.serve(wallet);
        shared.journal.write(marks.begun, marks.written()).await.map_err(JournalFailure)?;",
        }],
        breaks: &["G1", "I3"],
    },
];
