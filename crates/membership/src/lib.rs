//! The replicated membership of a cluster: its nodes, voters, join tokens and certificate authority.
//!
//! The crate is pure: it has no I/O, clock or randomness, and a rejected command is an [`Outcome`]. Start
//! with [`Command`] and [`Membership::apply`]. Modules import only from modules further down this list:
//!
//! | Module | Job |
//! |---|---|
//! | `policy` | Reads the table to plan changes, run the autopilot, pick a leader and verify peers |
//! | `state_machine` | Holds the table, [`Membership`], and applies committed commands to it |
//! | `model` | Defines commands, node records, join tokens, certificates and events |
//!
//! An operator's [`ChangeRequest`] becomes a [`Plan`], which lists its safety checks and its fault tolerance.
//! [`Plan::to_change`] turns it into a [`ConditionalChange`] for the log. The leader also proposes the
//! changes that [`autopilot_action`] returns. Raft's configuration then follows [`Membership::voters`].
//!
//! The code cites the invariants M1 to M6 of docs/INVARIANTS.md where it keeps them. The trust model behind
//! [`verify_peer`] is in docs/adr/0023-identity-and-trust.md.

mod deprecated_rust_aliases;
mod model;
mod policy;
mod state_machine;

#[doc(hidden)]
pub use deprecated_rust_aliases::{
    Ask, Ballot, BroughtRoot, By, CAUGHT_UP, Card, Fill, Introduction, MOVED, Mismatch, Named, Next, Order,
    SILENT, Seen, Sight, Standing, Strength, Unsuitable, What, Wish, heir, judge, wish,
};
pub use model::autopilot_settings::{AutopilotSettings, Mode, VOTERS_MAX};
pub use model::certificate_authority::{
    AUTHORITY_LEFT_MIN, Authority, ImportedRoot, PendingRoot, Phase, Root, RootImportError,
};
pub use model::command::{Admission, Command, Founding, NodeStarted, Outcome, Recovery};
pub use model::conditional_change::{Change, ConditionalChange, HandOver, Successor};
pub use model::drain_state::{DRAIN_WITHIN, Drain, NodeState, Progress, Report, Requester};
pub use model::event_log::{Event, EventKind, Events, NodeLabel};
pub use model::fenced_nodes::{Fence, Fenced};
pub use model::identifiers::{PlanId, RootId, StorageId};
pub use model::join_token::{JoinToken, NewToken, Token, TokenError, TokenId, Tokens};
pub use model::machine_health::{DiskPressure, DiskUse, Unfit};
pub use model::node_record::{
    Certificate, Eligibility, Levels, NodeRecord, Profile, Replacement, STARTS_PER_MOVE, is_rolled_back,
};
pub use model::rejection::Rejection;
pub use policy::autopilot::{AutopilotAction, autopilot_action};
pub use policy::change_plan::{ChangeRequest, Plan, Tolerance};
pub use policy::check_verdict::{Check, Verdict};
pub use policy::fault_tolerance::{Presence, UNREACHABLE_AFTER, VoterCount};
pub use policy::leader_choice::{Objection, next_leader, objection};
pub use policy::leader_view::{CAUGHT_UP_LAG, LeaderView, NodeView};
pub use policy::peer_identity::{IdentityMismatch, PeerIdentity, verify_peer};
pub use state_machine::{FIRST_LINEAGE, Membership};
