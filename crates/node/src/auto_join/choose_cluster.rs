//! Decides from the seeds' responses what a starting node does. Pure.

use super::messages::Status;
use quorate_domain::ClusterId;
use quorate_membership::StorageId;
use std::collections::BTreeSet;

/// The response from one address of a seed, or the reason why there is none.
#[derive(Clone, Debug)]
pub(super) struct Probe {
    /// The seed as the configuration has it.
    pub(super) seed: String,
    pub(super) address: String,
    pub(super) status: Result<Status, String>,
}

/// The next step of a node without a cluster.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Choice {
    /// Ask the members at these addresses for a join token.
    Join(Vec<String>),
    /// Found a cluster, because this many nodes are empty.
    Found { nodes: usize },
    /// Ask again later, for this reason.
    Wait(String),
}

/// Chooses for the empty node with the data directory `own`. `probes` is in the order of the seeds.
///
/// Only the first seed founds a cluster, so two nodes never do. It does so only if every seed responds and has
/// never met a member, because a silent seed may have the data of an existing cluster.
pub(super) fn choose(own: StorageId, probes: &[Probe]) -> Choice {
    let members = || probes.iter().filter_map(|probe| Some((probe, member(probe)?.0)));
    let clusters: BTreeSet<_> = members().map(|(_, cluster)| cluster).collect();
    if clusters.len() > 1 {
        let list = members().map(|(probe, cluster)| format!("{} in {:016x}", probe.address, cluster.get()));
        let list = list.collect::<Vec<_>>().join(", ");
        return Choice::Wait(format!("the seeds belong to different clusters ({list}): stop the wrong ones"));
    }
    if !clusters.is_empty() {
        return Choice::Join(members().map(|(probe, _)| probe.address.clone()).collect());
    }
    if let Some((probe, cause)) = probes.iter().find_map(|probe| Some((probe, probe.status.as_ref().err()?)))
    {
        return Choice::Wait(format!(
            "no member responds, and a new cluster needs all seeds: {} fails: {cause}",
            probe.seed
        ));
    }
    if probes.iter().any(|probe| matches!(probe.status, Ok(Status::Empty { has_met_member: true, .. }))) {
        let reason = "the seeds had a cluster, but are all empty: restore a snapshot (docs/backup.md), or run \
                      `quorate cluster init` to start anew";
        return Choice::Wait(reason.to_owned());
    }
    let first = probes.first().map_or("", |probe| &probe.seed);
    let is_own = |probe: &Probe| matches!(probe.status, Ok(Status::Empty { storage, .. }) if storage == own);
    if !probes.is_empty() && probes.iter().filter(|probe| probe.seed == first).all(is_own) {
        let storages = probes.iter().filter_map(|probe| match probe.status {
            Ok(Status::Empty { storage, .. }) => Some(storage),
            Ok(Status::Member { .. }) | Err(_) => None,
        });
        return Choice::Found { nodes: storages.collect::<BTreeSet<_>>().len() };
    }
    Choice::Wait(format!("the first seed, {first}, founds the cluster if it is the address of one node"))
}

/// Returns whether a member says that the caller's directory was removed. A directory that a forced recovery
/// left behind does not count, because it may have the only copy of some writes.
pub(super) fn was_removed(own: Option<(ClusterId, u32)>, probes: &[Probe]) -> bool {
    probes.iter().any(|probe| {
        matches!(probe.status, Ok(Status::Member { cluster, lineage, has_removed_caller: true, .. })
            if own.is_none_or(|own| own == (cluster, lineage)))
    })
}

/// Returns the cluster of the seeds if that is not `own`. One foreign seed is not enough, because that seed
/// may be the one with the wrong directory.
pub(super) fn other_cluster(own: ClusterId, probes: &[Probe]) -> Option<ClusterId> {
    let members: BTreeSet<_> = probes.iter().filter_map(member).collect();
    let is_foreign = members.len() > 1 && members.iter().all(|(cluster, _)| *cluster != own);
    members.first().filter(|_| is_foreign).map(|(cluster, _)| *cluster)
}

/// Keeps the members other than the node with the directory `own`.
pub(super) fn other_members(own: StorageId, mut probes: Vec<Probe>) -> Vec<Probe> {
    probes.retain(|probe| member(probe).is_some_and(|(_, storage)| storage != own));
    probes
}

pub(super) fn has_member_of(cluster: ClusterId, probes: &[Probe]) -> bool {
    probes.iter().filter_map(member).any(|(found, _)| found == cluster)
}

const fn member(probe: &Probe) -> Option<(ClusterId, StorageId)> {
    match probe.status {
        Ok(Status::Member { cluster, storage, .. }) => Some((cluster, storage)),
        Ok(Status::Empty { .. }) | Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds one probe per letter: `e`mpty, `h`as met a member, `-` for silent, or in cluster `a` or `b`.
    fn probes(letters: &str) -> Vec<Probe> {
        let probe = |(number, letter): (u64, char)| {
            let storage = StorageId::new(number);
            let status = match letter {
                'e' | 'h' => Ok(Status::Empty { storage, has_met_member: letter == 'h' }),
                '-' => Err("refused".to_owned()),
                _ => Ok(Status::Member {
                    cluster: ClusterId::new(letter.into()),
                    lineage: 1,
                    storage,
                    has_removed_caller: true,
                }),
            };
            Probe { seed: number.to_string(), address: number.to_string(), status }
        };
        (0..).zip(letters.chars()).map(probe).collect()
    }

    #[test]
    fn of_all_states_of_three_seeds_only_the_first_of_three_empty_ones_founds() {
        let mut founders = Vec::new();
        for state in 0..125 {
            let letters = [1, 5, 25].map(|place| ['e', 'h', '-', 'a', 'b'][state / place % 5]);
            let letters = String::from_iter(letters);
            for own in 0..4 {
                match choose(StorageId::new(own), &probes(&letters)) {
                    Choice::Found { nodes } => founders.push((letters.clone(), own, nodes)),
                    Choice::Join(_) => assert_ne!(letters.contains('a'), letters.contains('b'), "{letters}"),
                    Choice::Wait(_) => assert_eq!(letters.contains('a'), letters.contains('b'), "{letters}"),
                }
            }
        }
        assert_eq!(founders, [("eee".to_owned(), 0, 3)]);
    }

    #[test]
    fn a_first_seed_that_names_several_nodes_founds_nothing() {
        let mut probes = probes("ee");
        probes[1].seed = probes[0].seed.clone();
        assert!(matches!(choose(StorageId::new(0), &probes), Choice::Wait(_)));
    }

    #[test]
    fn a_directory_is_foreign_only_if_two_seeds_disagree_with_it_and_none_agrees() {
        let [a, b] = ['a', 'b'].map(|letter| ClusterId::new(letter.into()));
        assert_eq!(other_cluster(a, &probes("-bb")), Some(b));
        for letters in ["-b-", "abb", "-ee"] {
            assert_eq!(other_cluster(a, &probes(letters)), None, "{letters}");
        }
    }

    #[test]
    fn only_its_own_cluster_and_lineage_can_declare_a_directory_removed() {
        let [a, b] = ['a', 'b'].map(|letter| ClusterId::new(letter.into()));
        let removed = [(a, 1), (a, 0), (b, 1)].map(|own| was_removed(Some(own), &probes("-a")));
        assert_eq!(removed, [true, false, false]);
    }
}
