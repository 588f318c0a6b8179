//! The precondition of a change, for optimistic concurrency control.

use crate::{ObjectId, Rejection};
use quorate_domain::Revision;
use serde::{Deserialize, Serialize};

/// The version of an object that a change requires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Expected {
    /// Any version. The object may also be missing.
    #[default]
    Any,
    /// The object must not exist.
    Absent,
    /// Exactly this revision.
    Revision(Revision),
}

impl Expected {
    /// Checks that the object's `actual` revision meets this precondition.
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
