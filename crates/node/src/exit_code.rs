//! The exit codes of a node, which tell scripts and supervisors whether a restart can help.
//!
//! The command's help is generated from this table, and a test compares it with `docs/errors/README.md`.

/// The cause of a node's abnormal exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitCode {
    /// Any failure not listed below, such as a failed disk write. A restart may help.
    Internal,
    /// The disk has too little free space to start.
    DiskFull,
    /// The data directory is corrupt, or was restored from an old copy.
    Damaged,
    /// The node belongs to another cluster, or to one that was recovered without it.
    OtherCluster,
    /// The node was removed from the cluster.
    Removed,
    /// The binary does not support the cluster's format level.
    Level,
    /// The node's clock differs too much from the cluster's.
    Clock,
    /// Another process runs with a copy of the data directory.
    Cloned,
    /// The configuration, the data directory or the join token cannot be used.
    Configuration,
    /// Another member has the node's name or address.
    NameTaken,
}

impl ExitCode {
    /// All exit codes, in ascending order.
    pub const ALL: [Self; 10] = [
        Self::Internal,
        Self::DiskFull,
        Self::Damaged,
        Self::OtherCluster,
        Self::Removed,
        Self::Level,
        Self::Clock,
        Self::Cloned,
        Self::Configuration,
        Self::NameTaken,
    ];

    /// Returns the process's exit status. It follows `sysexits.h` where that has a matching code.
    #[must_use]
    pub const fn number(self) -> u8 {
        match self {
            Self::Internal => 70,
            Self::DiskFull => 71,
            Self::Damaged => 72,
            Self::OtherCluster => 73,
            Self::Removed => 74,
            Self::Level => 75,
            Self::Clock => 76,
            Self::Cloned => 77,
            Self::Configuration => 78,
            Self::NameTaken => 79,
        }
    }

    /// Returns a one-line description.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::Internal => "a node stopped because of a fault",
            Self::DiskFull => "the disk of a node is full",
            Self::Damaged => "the data directory of a node is damaged, or was restored from an old copy",
            Self::OtherCluster => {
                "a node belongs to another cluster, or to one that was recovered without it"
            }
            Self::Removed => "a node was removed from the cluster",
            Self::Level => "a node's binary does not support the cluster's format level",
            Self::Clock => "the clock of a node is off by too much",
            Self::Cloned => "another process runs with a node's data directory or with a copy of it",
            Self::Configuration => {
                "the configuration, the data directory or the token of a node cannot be used"
            }
            Self::NameTaken => "another member has a node's name or address",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_of_errors_has_each_exit_code_and_no_other() {
        let page = include_str!("../../../docs/errors/README.md");
        let section = page.split("## Exit codes of a node").nth(1).unwrap().split("\n## ").next().unwrap();
        let rows: Vec<_> = section.lines().filter(|line| line.starts_with("| 7")).collect();
        let wanted = ExitCode::ALL.map(|code| format!("| {} | {} |", code.number(), code.description()));
        assert_eq!(rows.len(), wanted.len());
        for (row, wanted) in rows.iter().zip(wanted) {
            assert!(row.starts_with(&wanted), "{row} does not begin with {wanted}");
        }
    }

    #[test]
    fn numbers_rise_and_none_is_there_twice() {
        assert!(ExitCode::ALL.map(ExitCode::number).is_sorted_by(|one, other| one < other));
    }
}
