//! All mutations, by the part of the program that they are wrong about.

mod buckets;
mod consensus;
mod direct_grants;
mod jobs;
mod journal;
mod outages;
mod real_process_faults;
mod rounds;
mod sessions;
mod spending;
mod tally;
mod windows;

use super::mutation::Mutation;

/// What no ideal log shows: how nodes agree, and what they say before their disks hold it.
pub(super) fn of_the_cluster() -> impl Iterator<Item = &'static Mutation> {
    [consensus::MUTATIONS, jobs::OF_THE_CLUSTER, outages::MUTATIONS, rounds::OF_THE_CLUSTER]
        .into_iter()
        .flatten()
}

/// The seeds that last caught the cluster's mutations. A stale entry only costs a search.
const SEEDS: &[(&str, u64)] = &[
    ("entries-told-unsynced", 0),
    ("vote-answered-unsynced", 180),
    ("no-operation-id", 7),
    ("snapshot-name-unsynced", 0),
    ("snapshot-not-in-memory", 0),
    ("read-not-confirmed", 1),
    ("lease-not-confirmed", 40),
    ("lease-from-later", 11),
    ("watermark-unsynced", 38),
    ("job-sent-unconfirmed", 22),
    ("no-wait-for-lease", 0),
    ("no-wait-for-grant", 0),
    ("stale-lease-after-wait", 1),
    ("stale-key-after-wait", 6),
    ("unused-grant-hidden", 0),
];

/// The same for the protocol's mutations that the usual search is too short for.
const RARE_SEEDS: &[(&str, u64)] = &[("late-answer-revives-a-window", 4816)];

/// Returns the seed to try first on a mutation.
pub(super) fn recorded_seed(mutation: &Mutation) -> Option<u64> {
    SEEDS.iter().chain(RARE_SEEDS).find(|(name, _)| *name == mutation.name).map(|(_, seed)| *seed)
}

/// All there are.
pub(super) fn all() -> impl Iterator<Item = &'static Mutation> {
    of_the_protocol().chain(of_the_cluster()).chain(real_process_faults::MUTATIONS)
}

/// Wrong versions of the quota protocol.
pub(super) fn of_the_protocol() -> impl Iterator<Item = &'static Mutation> {
    [
        rounds::MUTATIONS,
        sessions::MUTATIONS,
        spending::MUTATIONS,
        journal::MUTATIONS,
        tally::MUTATIONS,
        buckets::MUTATIONS,
        windows::MUTATIONS,
        jobs::MUTATIONS,
        direct_grants::MUTATIONS,
    ]
    .into_iter()
    .flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::Path;

    #[test]
    fn every_mutation_still_fits_the_sources() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for mutation in all() {
            for edit in mutation.edits {
                let text = fs::read_to_string(root.join(edit.file)).expect("a file that is there");
                match edit.apply(&text) {
                    Ok(wrong) => assert_ne!(wrong, text, "{} changes nothing", mutation.name),
                    Err(error) => panic!("{}: {error}", mutation.name),
                }
            }
        }
    }

    #[test]
    fn every_mutation_of_the_cluster_has_a_recorded_seed() {
        let recorded: Vec<_> = SEEDS.iter().map(|(name, _)| *name).collect();
        assert_eq!(recorded, of_the_cluster().map(|mutation| mutation.name).collect::<Vec<_>>());
    }

    #[test]
    fn every_mutation_has_a_name_of_its_own() {
        let names: BTreeSet<_> = all().map(|mutation| mutation.name).collect();
        assert_eq!(names.len(), all().count());
    }
}
