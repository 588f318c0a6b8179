//! The time zones that budgets follow.
//!
//! The rules arrive as tables in commands. A lookup in the local database could give replicas different
//! windows (I9).

use crate::{Kind, Rejection};
use quorate_domain::{LogTime, TimeZone, UtcOffset, Window, ZoneName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The stored time zones. None is ever removed, because only a few hundred exist.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TimeZones(BTreeMap<ZoneName, TimeZone>);

impl TimeZones {
    /// Stores a zone's rules if they are newer, so that a node with an older database changes nothing.
    pub(crate) fn put(&mut self, zone: TimeZone) {
        if self.0.get(&zone.name).is_none_or(|known| zone.is_newer_than(known)) {
            self.0.insert(zone.name.clone(), zone);
        }
    }

    pub(crate) fn get(&self, name: &ZoneName) -> Option<&TimeZone> {
        self.0.get(name)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &TimeZone> {
        self.0.values()
    }

    /// Rejects a kind whose time zone is not stored.
    pub(crate) fn check(&self, kind: &Kind) -> Result<(), Rejection> {
        match kind.zone() {
            Some(name) if !self.0.contains_key(name) => Err(Rejection::UnknownTimeZone(name.clone())),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the window that contains `at`.
    pub(crate) fn window(&self, kind: &Kind, at: LogTime) -> Window {
        match kind {
            Kind::Lifetime | Kind::Bucket(_) => Window::LIFETIME,
            Kind::Fixed(period) => Window::containing(*period, at),
            Kind::Local(calendar) => calendar.window(&self.zone(calendar.zone()).offsets, at),
        }
    }

    /// Returns the offset of local time from UTC at `at`.
    pub(crate) fn offset(&self, kind: &Kind, at: LogTime) -> UtcOffset {
        match kind {
            Kind::Lifetime | Kind::Fixed(_) | Kind::Bucket(_) => UtcOffset::ZERO,
            Kind::Local(calendar) => self.zone(calendar.zone()).offsets.at(at),
        }
    }

    fn zone(&self, name: &ZoneName) -> &TimeZone {
        self.0.get(name).expect("a budget is stored only if its zone is there, and no zone is removed")
    }
}
