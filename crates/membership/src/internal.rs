//! The items that only Quorate's other crates use. They are unstable: any release may change them.

pub use crate::policy::leader_placement::{Advantage, better_leader};
pub use crate::policy::peer_polls::{Condition, Latency, POLL_INTERVAL, PeerPolls};
pub use crate::policy::readiness::{Readiness, readiness};
