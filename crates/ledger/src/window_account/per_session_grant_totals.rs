//! One session's grants, spending and returns in one window.

use quorate_domain::{Amount, PlaceId, Round};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One session's totals in one window. The amounts only rise (I4).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holding {
    /// The amount granted to the session.
    pub granted: Amount,
    /// The amount reported as spent.
    pub used: Amount,
    /// The amount returned to the pool.
    pub returned: Amount,
    /// The amount billed above reservations.
    pub overrun: Amount,
    /// The latest recall round that the session has acknowledged. It shows whether the session knows of the
    /// current recall.
    pub heard: Round,
    /// The queued requests that were served, with their amounts. An entry stays until the session stops
    /// listing the request.
    pub served: BTreeMap<PlaceId, Amount>,
}

impl Holding {
    /// Returns the amount granted and neither reported as spent nor returned. It counts against the limit
    /// (I3), and falls to zero once the session has reported and returned everything (I5).
    #[must_use]
    pub fn outstanding(&self) -> Amount {
        self.kept().saturating_sub(self.used)
    }

    /// Returns the amount granted and not returned, which the holding takes out of the pool.
    pub(crate) fn kept(&self) -> Amount {
        self.granted.saturating_sub(self.returned)
    }

    pub(crate) fn is_consistent(&self) -> bool {
        self.used.checked_add(self.returned).is_some_and(|gone| gone <= self.granted)
    }

    /// Returns whether the holding records nothing at all.
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
