//! The options that the configuration file declares, which the released [`crate::InitialState`] lacks.

use crate::config::file_format::Config;
use crate::config::secret_reference;
use quorate_catalog::internal::{ExtraChanges, ListedOptions, OptionTable, Options, options_subject};
use quorate_catalog::{Catalog, Change};
use quorate_domain::Subject;
use quorate_gateway::admin::KeyEntry;

/// The options that the founding node gives to the cluster, and to the objects that it creates.
#[derive(Clone, Debug, Default)]
pub struct InitialOptions {
    named: OptionTable,
    /// The keys, with their secrets resolved. The id of an imported key depends on the cluster.
    keys: Vec<(KeyEntry, Options)>,
}

impl InitialOptions {
    /// Pairs the options that are set with their objects.
    pub(crate) fn new(config: &Config, cluster: Options, listed: ListedOptions) -> Self {
        let organisations = config.organisations.iter().map(|it| Subject::Organisation(it.name.clone()));
        let teams = config.teams.iter().map(|it| Subject::Team(it.name.clone()));
        let named = organisations.zip(listed.organisations).chain(teams.zip(listed.teams));
        let named = named.chain([(Subject::Cluster, cluster)]).filter(|(_, it)| !it.is_empty()).collect();
        let mut keys: Vec<_> =
            config.keys.iter().cloned().zip(listed.keys).filter(|(_, it)| !it.is_empty()).collect();
        for (entry, _) in &mut keys {
            // The validation of the file reports a secret that cannot be resolved.
            if let Ok(secret) = secret_reference::resolve(&entry.secret) {
                entry.secret.clone_from(secret.expose());
            }
        }
        Self { named, keys }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.named.is_empty() && self.keys.is_empty()
    }

    /// Returns the options of the objects that `creations` create, and the cluster's if it has none.
    pub(crate) fn missing_in(&self, catalog: &Catalog, creations: &[Change]) -> ExtraChanges {
        let mut declared = self.named.clone();
        for (entry, options) in &self.keys {
            declared.extend(entry.resolve(catalog).map(|key| (Subject::Key(key.id), options.clone())));
        }
        let cluster = Some(Subject::Cluster).filter(|it| catalog.options_of(it).is_empty());
        let subjects = creations.iter().filter_map(options_subject).chain(cluster);
        subjects.filter_map(|subject| declared.remove_entry(&subject)).into()
    }
}
