//! Moves a receiver's position in the list of alerts, in the log entry that changes the receiver.

use quorate_alerts::Alerts;
use quorate_catalog::{Catalog, Change, Command};
use quorate_domain::Name;

/// The effect of a catalogue command on positions.
#[derive(Default)]
pub(super) struct PositionChanges {
    /// The receivers that are new or select other alerts. They must not be flooded with earlier ones.
    started: Vec<Name>,
    deleted: Vec<Name>,
}

impl PositionChanges {
    /// Compares a command with the catalogue before it.
    pub(super) fn of(catalog: &Catalog, command: &Command) -> Self {
        let mut changes = Self::default();
        let Command::Apply(apply) = command else { return changes };
        for change in &apply.changes {
            if let Change::PutReceiver { spec, .. } = change {
                let old = catalog.receivers().get(&spec.name).map(|it| (&it.spec.team, &it.spec.only));
                changes.started.extend((old != Some((&spec.team, &spec.only))).then(|| spec.name.clone()));
            } else if let Change::DeleteReceiver { name, .. } = change {
                changes.deleted.push(name.clone());
            }
        }
        changes
    }

    pub(super) fn apply(&self, alerts: &mut Alerts) {
        self.deleted.iter().for_each(|name| alerts.forget_receiver(name));
        self.started.iter().for_each(|name| alerts.skip_backlog(name));
    }
}
