//! The flags for the options that keys, teams, organisations and the cluster share.

use crate::support::crud_subcommands::FieldMap;
use clap::Args;

#[derive(Args)]
pub(crate) struct OptionFlags {
    /// What searches, code, image tools and documents reserve on a budget.
    ///
    /// With `estimate`, a budget can be exceeded, and only an admin can set it. `-` unsets the mode. The nearest
    /// value of key, team, organisation and cluster applies, or else `strict`. See `docs/bounds.md`.
    #[arg(long, value_name = "MODE", value_parser = ["strict", "estimate", "-"], ignore_case = true)]
    #[arg(help_heading = "Cost bounds")]
    bounds_mode: Option<String>,
}

impl OptionFlags {
    pub(crate) fn given(&self) -> FieldMap {
        FieldMap::default().nested("bounds", FieldMap::default().with("mode", self.bounds_mode.clone()))
    }
}
