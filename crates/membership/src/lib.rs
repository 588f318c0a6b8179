//! Who belongs to the cluster, what each node is for, who votes, and who may come in: the table of nodes, seats, join tokens, the
//! certificate authority.
//!
//! Pure: commands in, outcomes out; no I/O, no clock, no randomness. A refusal is an outcome. Start with [`Membership`]
//! and [`Command`]; `autopilot` says who should vote, `plan` what a change would do, `strength` how many may fail; `card` says which node a peer may take for which (docs/adr/0023-identity-and-trust.md).

mod model;
mod policy;
mod state_machine;

pub use model::certificate_authority::{
    AUTHORITY_LEFT_MIN, Authority, BroughtRoot, Certificate, Next, Phase, Root, RootId, Unsuitable,
};
pub use model::command::{
    Admission, Command, Founding, Introduction, NewToken, Outcome, Recovery, Rejection,
};
pub use model::conditional_change::{Change, Order, Successor};
pub use model::drain_state::{By, DRAIN_WITHIN, Drain, Progress, Report, Standing};
pub use model::event_log::{Event, Events, Named, What};
pub use model::fenced_nodes::{Fence, Fenced, PlanId};
pub use model::join_token::{JoinToken, Token, TokenError, TokenId, Tokens};
pub use model::machine_health::{DiskUse, Fill, Unfit};
pub use model::node_record::{Levels, NodeRecord, Profile, Replacement, StorageId};
pub use policy::autopilot::{AutopilotSettings, CAUGHT_UP, Mode, Seen, Sight, VOTERS_MAX, Wish, wish};
pub use policy::change_plan::{Ask, Check, Plan, Tolerance, Verdict};
pub use policy::fault_tolerance::{Presence, SILENT, Strength};
pub use policy::leader_choice::{HandOver, Objection, heir, objection};
pub use policy::peer_identity::{Card, MOVED, Mismatch, is_rolled_back, judge};
pub use policy::voter_selection::Ballot;
pub use state_machine::{FIRST_LINEAGE, Membership};
