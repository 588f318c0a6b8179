//! The precondition of a change, for optimistic concurrency control.

use crate::{ObjectId, Rejection};
use quorate_domain::Revision;
use serde::{Deserialize, Serialize};

/// Which version of an object a change is meant for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Expected {
    /// Whatever is there, or nothing.
    #[default]
    Any,
    /// Nothing: the object is to be new.
    Absent,
    /// This version and no other.
    Revision(Revision),
}

impl Expected {
    /// Whether the version that is there is the one meant.
    pub(crate) fn check(self, object: ObjectId, actual: Option<Revision>) -> Result<(), Rejection> {
        match (self, actual) {
            (Self::Any, _) | (Self::Absent, None) => Ok(()),
            (Self::Absent, Some(_)) => Err(Rejection::AlreadyExists { object }),
            (Self::Revision(_), None) => Err(Rejection::Missing { object }),
            (Self::Revision(expected), Some(actual)) if expected == actual => Ok(()),
            (Self::Revision(expected), Some(actual)) => Err(Rejection::Changed { object, expected, actual }),
        }
    }
}
