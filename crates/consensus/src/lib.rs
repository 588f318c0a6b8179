//! Replication for a Quorate cluster: openraft on RocksDB, the transport between peers, snapshots, membership
//! and the watermark journal. This crate makes no decision about keys or budgets. It applies commands in the
//! same order on every node.
//!
//! [`Replica::start`] returns a cheap [`Replica`] handle and a [`Runner`], which the caller must spawn. The
//! [`Journal`] of the node's wallet is independent of Raft. Ids such as (I9) refer to `docs/INVARIANTS.md`,
//! and paths below are relative to this crate's `src/`.
//!
//! # The life of a write
//!
//! 1. A caller on any node passes a [`Command`] to [`Replica::propose`]. Unless the command [is
//!    idempotent](Command::is_idempotent), it gets an [`OpId`].
//! 2. `Proposer::deliver` (`replica/propose/proposer.rs`) sends the queued proposals to the leader. It
//!    retries until it has their outcomes or the callers have timed out.
//! 3. On the leader, `write` (`replica/propose/batcher.rs`) puts the proposals of all nodes into one
//!    [`Batch`], stamps it with the leader's time and passes it to Raft.
//! 4. Raft replicates the entry. On each node, `LogStore::append` (`store/raft_log.rs`) queues it, and
//!    [`WriterWork::write`] reports it as stored only after an fsync. The entry is committed once a majority
//!    of the voters has stored it.
//! 5. Each node applies the entry in `State::apply` (`replicated_state/state.rs`). A retry with a known
//!    [`OpId`] gets its first [`Outcome`] and has no second effect. The entry and its outcomes extend
//!    [`State::log_digest`], which the nodes compare to detect divergence (I9).
//! 6. The leader returns the [`Outcome`] to the proposing node, which may not have applied the entry yet. For
//!    a linearizable read of [`Replica::state`], call [`Replica::read_barrier`] first.
//! 7. After revoking a key, the caller also awaits [`Replica::revocation_barrier`]. It returns when every
//!    node has applied the entry or has lost its [lease](Replica::lease) (G3).
//!
//! # The life of a node
//!
//! 1. [`Replica::start`] binds the peer address and locks the data directory. `Bootstrap::run`
//!    (`replica/startup/load_or_create_identity.rs`) counts the start in the directory's [`Identity`]. It
//!    then founds a cluster, joins one or resumes, as [`Start`] says.
//! 2. A joining node sends its token to a seed (`join` in `replica/startup/join_cluster.rs`). The leader
//!    gives it an id and a certificate (`PeerHandler::join` in `replica/peer_handler.rs`).
//! 3. [`Runner::run`] starts the node's tasks. `Registration::run` (`replica/members/register_start.rs`)
//!    records this start in the node table. A node whose directory was copied or moved does not [take
//!    part](Replica::takes_part) in Raft before that (M2). `replica/copied_data_dir_quarantine.rs` describes
//!    the states.
//! 4. On the leader, `Reconciler::run` (`replica/members/reconciler.rs`) adds the node to Raft as a learner.
//!    It makes the node a voter when the node table says so (M3).
//! 5. The running node renews its lease (`replica/lease/renewal.rs`) and its certificate
//!    (`replica/members/sync_roots_renew_and_sign_certs.rs`). It gives up leadership if its disk or clock is
//!    unhealthy (`replica/leadership/candidacy.rs`).
//! 6. When its owner cancels it, [`Runner::run`] transfers leadership, stops Raft and closes the log. It
//!    stops by itself with a [`RunError`] if, for example, its disk fails, it was removed or its state
//!    diverged.
//! 7. If the cluster has lost its majority for good, [`recovery::plan`] and [`recovery::apply`] continue it
//!    from one surviving directory. [`recovery::restore`] creates a new cluster from a
//!    [backup](Replica::backup).
//!
//! # Modules
//!
//! | Module | Job |
//! |---|---|
//! | `replica` | The handle and the tasks of a running node |
//! | [`recovery`] | Backups, and work on the directories of stopped nodes |
//! | `transport` | Connections between peers |
//! | [`discovery`] | Calls between nodes that share a secret but not yet a cluster |
//! | `trust` | Certificates and the identities of peers |
//! | `spend_watermark_journal` | The durable bound on each session's spending |
//! | `store` | The Raft log and snapshots on disk |
//! | `replicated_state` | The replicated state |
//! | [`host`] | The disk and the network, which the cluster simulator replaces |
//! | `codec` | The byte format of everything stored or sent |

mod codec;
mod command;
mod deprecated_rust_aliases;
pub mod discovery;
pub mod host;
#[doc(hidden)]
pub mod internal;
mod metrics;
mod raft_runtime;
mod raft_types;
mod randomness;
pub mod recovery;
mod released_commands;
mod replica;
mod replicated_state;
mod spend_watermark_journal;
mod store;
mod store_error;
mod transport;
mod trust;

pub use codec::CodecError;
pub use command::{OpId, Outcome};
#[doc(hidden)]
pub use deprecated_rust_aliases::Underway;
pub use host::write_batching::WriterWork;
pub use host::write_stall_timer::WriteTimer;
pub use metrics::{JournalMetrics, Metrics};
pub use released_commands::{Batch, Command, Proposal};
pub use replica::{
    ChangeError, MachineLimits, PeerStatus, ProposeError, ReadError, Replica, Role, RunError, Runner,
    Settings, SnapshotPolicy, Start, StartError, Status, Timings,
};
pub use replicated_state::{Fingerprint, State};
pub use spend_watermark_journal::Journal;
pub use store::Identity;
pub use store_error::StoreError;
pub use transport::Refusal;
pub use trust::CERTIFICATE_LIFETIME;
