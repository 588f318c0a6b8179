//! Which of the two simulators is held against mutations, and what of the program it needs.

use super::catalogue;
use super::mutant_build_workspaces::{NODES, Recipe};
use super::mutation::Mutation;

/// A simulator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Engine {
    /// Ledger and wallets over an ideal log.
    Protocol,
    /// Whole nodes on simulated machines (docs/adr/0020-cluster-simulation.md).
    Cluster,
}

impl Engine {
    /// Every mutation that it must find.
    pub(super) fn mutations(self) -> Vec<&'static Mutation> {
        match self {
            Self::Protocol => catalogue::of_the_protocol().collect(),
            Self::Cluster => catalogue::of_the_cluster().collect(),
        }
    }

    /// What is built of a wrong version, and how.
    pub(super) const fn recipe(self) -> &'static Recipe {
        match self {
            Self::Protocol => &Recipe {
                name: "protocol",
                package: Some("quorate-simulator"),
                targets: &["--package", "quorate-simulator"],
                profile: "release",
                // Quick to build and quick enough to run.
                own_profiles: Some(
                    "[release]\nopt-level = 2\nlto = false\ncodegen-units = 16\nincremental = true\npanic = \"abort\"",
                ),
                flags: "",
            },
            Self::Cluster => &NODES,
        }
    }

    /// Returns the name of the simulator's binary.
    pub(super) const fn program(self) -> &'static str {
        match self {
            Self::Protocol => "quorate-simulator",
            Self::Cluster => "quorate-cluster-simulator",
        }
    }

    /// So many seeds a mutation has to be caught within.
    pub(super) const fn seeds(self) -> u64 {
        match self {
            Self::Protocol => 4_000,
            Self::Cluster => 600,
        }
    }
}
