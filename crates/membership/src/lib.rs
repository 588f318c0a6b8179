//! Who belongs to the cluster, what each node is for, who votes, and who may come in: the table of nodes, seats, join tokens, the
//! certificate authority.
//!
//! Pure: commands in, outcomes out; no I/O, no clock, no randomness. A refusal is an outcome. Start with [`Membership`]
//! and [`Command`]; `autopilot` says who should vote, `plan` what a change would do, `strength` how many may fail; `card` says which node a peer may take for which (docs/adr/0023-identity-and-trust.md).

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
pub use policy::change_plan::{Plan, PlanRequest, Tolerance};
pub use policy::check_verdict::{Check, Verdict};
pub use policy::fault_tolerance::{Presence, UNREACHABLE_AFTER, VoterCount};
pub use policy::leader_choice::{Objection, next_leader, objection};
pub use policy::leader_view::{CAUGHT_UP_LAG, LeaderView, NodeView};
pub use policy::peer_identity::{IdentityMismatch, PeerIdentity, verify_peer};
pub use state_machine::{FIRST_LINEAGE, Membership};
