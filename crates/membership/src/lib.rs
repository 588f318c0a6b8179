//! The replicated membership of a cluster: its nodes, voters, join tokens and certificate authority.
//!
//! The crate is pure: it has no I/O, clock or randomness, and a rejected command is an [`Outcome`]. Start
//! with [`Command`] and [`Membership::apply`]. Modules import only from modules further down this list:
//!
//! | Module | Job |
//! |---|---|
//! | `policy` | Reads the table to plan changes, run the autopilot, pick a leader and verify peers |
//! | `membership_table` | Holds the table, [`Membership`], and applies committed commands to it |
//! | `data_types` | Defines commands, node records, join tokens, certificates and events |
//!
//! An operator's [`ChangeRequest`] becomes a [`Plan`], which lists its safety checks and its fault tolerance.
//! [`Plan::to_change`] turns it into a [`ConditionalChange`] for the log. The leader also proposes the
//! changes that [`autopilot_action`] returns. Raft's configuration then follows [`Membership::voters`].
//!
//! The code cites the invariants M1 to M6 of docs/INVARIANTS.md where it keeps them. The trust model behind
//! [`verify_peer`] is in docs/adr/0023-identity-and-trust.md.

mod data_types;
mod deprecated_rust_aliases;
#[doc(hidden)]
pub mod internal;
mod membership_table;
mod policy;

pub use data_types::autopilot_settings::{AutopilotSettings, Mode, VOTERS_MAX};
pub use data_types::certificate_authority::{
    AUTHORITY_LEFT_MIN, Authority, ImportedRoot, PendingRoot, Phase, Root, RootImportError,
};
pub use data_types::command::{Admission, Command, Founding, NodeStarted, Outcome, Recovery};
pub use data_types::command_rejection::Rejection;
pub use data_types::compare_and_set_change::{Change, ConditionalChange, HandOver, Successor};
pub use data_types::data_dir_root_cert_and_recovery_ids::{PlanId, RootId, StorageId};
pub use data_types::disk_and_clock_health::{DiskPressure, DiskUse, Unfit};
pub use data_types::drain_state::{DRAIN_WITHIN, Drain, NodeState, Progress, Report, Requester};
pub use data_types::event_log::{Event, EventKind, Events, NodeLabel};
pub use data_types::join_token::{JoinToken, NewToken, Token, TokenError, TokenId, Tokens};
pub use data_types::node_record::{
    Certificate, Eligibility, Levels, NodeRecord, Profile, Replacement, STARTS_PER_MOVE, is_rolled_back,
};
pub use data_types::nodes_fenced_by_recovery::{Fence, Fenced};
#[doc(hidden)]
pub use deprecated_rust_aliases::{
    Ask, Ballot, BroughtRoot, By, CAUGHT_UP, Card, Fill, Introduction, MOVED, Mismatch, Named, Next, Order,
    SILENT, Seen, Sight, Standing, Strength, Unsuitable, What, Wish, heir, judge, wish,
};
pub use membership_table::{FIRST_LINEAGE, Membership};
pub use policy::autopilot::{AutopilotAction, autopilot_action};
pub use policy::change_preview::{ChangeRequest, Plan, Tolerance};
pub use policy::fault_tolerance::{Presence, UNREACHABLE_AFTER, VoterCount};
pub use policy::leadership_transfer_target::{Objection, next_leader, objection};
pub use policy::node_reachability_and_lag::{CAUGHT_UP_LAG, LeaderView, NodeView};
pub use policy::replace_lost_node::{Applicant, JoinStep, join_step};
pub use policy::safety_check_result::{Check, Verdict};
pub use policy::verify_peer_identity::{IdentityMismatch, PeerIdentity, verify_peer};
