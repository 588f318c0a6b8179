//! The crate's integration tests, linked into one program.

#![expect(clippy::duplicate_mod, reason = "the rules hold with direct grants and without")]

mod concurrent_spending;
mod rules;

const HAS_DIRECT_GRANTS: bool = true;

/// The same rules in a cluster whose format level has no direct grants yet.
#[path = "."]
mod before_direct_grants {
    mod rules;

    const HAS_DIRECT_GRANTS: bool = false;
}
