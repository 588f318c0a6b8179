//! The health of a node's disk and clock, which affects whether it should lead
//! (docs/adr/0027-machine-faults.md).

use serde::{Deserialize, Serialize};
use std::fmt;

/// The reason why a node should not lead while another one can.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unfit {
    /// Its disk is almost full.
    Disk,
    /// A recent write to its disk took seconds.
    Stall,
    /// Its clock differs from the majority's.
    Clock,
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Disk => "its disk is almost full",
            Self::Stall => "its disk is slow: a write took seconds",
            Self::Clock => "its clock differs from the majority's",
        })
    }
}

/// The level of space pressure on the file system that holds the data directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskPressure {
    /// There is enough free space.
    #[default]
    Ample,
    /// An operator should free some space.
    Filling,
    /// The log is kept as short as possible.
    Scarce,
    /// Changes by operators are rejected.
    ReadOnly,
}

/// The usage of the file system that holds the data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskUse {
    /// The used part, in thousandths.
    pub used_permille: u16,
    /// The resulting pressure level.
    pub fill: DiskPressure,
}
