//! The workspaces in which mutated programs are built.

/// Some programs of this repository, and how to build them quickly again and again.
#[derive(Debug)]
pub(crate) struct Recipe {
    /// Of the folder that has copy and build.
    pub(crate) name: &'static str,
    /// The package that is copied with all that it uses, or `None` for the whole workspace.
    pub(crate) package: Option<&'static str>,
    /// The options that select what Cargo builds.
    pub(crate) targets: &'static [&'static str],
    /// A profile of cargo's.
    pub(crate) profile: &'static str,
    /// Profiles in place of the program's.
    pub(crate) own_profiles: Option<&'static str>,
    /// What the compiler is told beside.
    pub(crate) flags: &'static str,
}

/// Everything that runs whole nodes, simulated or real.
///
/// It reuses the build of `make gate-binaries`. With fewer packages or programs, Cargo would configure some
/// dependencies differently and compile nearly everything again.
pub(crate) const NODES: Recipe = Recipe {
    name: "nodes",
    package: None,
    // `--examples` turns on the features of development dependencies, as the gate's `--tests` does.
    targets: &["--workspace", "--bins", "--examples"],
    profile: "gate",
    own_profiles: None,
    // Seeds Tokio's random numbers.
    flags: "--cfg tokio_unstable",
};
