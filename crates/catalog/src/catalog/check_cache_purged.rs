//! Decides whether a purge has invalidated a cached response.

use crate::{ApiKey, Catalog, ObjectId};
use quorate_domain::{KeyId, Name, Revision};
use serde::{Deserialize, Serialize};

/// The request that produced a cached response. A later purge of its route, its key or any owner invalidates
/// the response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CacheOrigin {
    revision: Revision,
    #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    route: Name,
    key: KeyId,
    user: Option<Name>,
    team: Option<Name>,
    organisation: Option<Name>,
}

impl Catalog {
    /// Describes a request of this key to this route, as of now.
    #[must_use]
    pub fn cache_origin(&self, key: &ApiKey, route: &Name) -> CacheOrigin {
        let (team, organisation) = self.team_and_organisation(key);
        CacheOrigin {
            revision: self.revision,
            route: route.clone(),
            key: key.id,
            user: key.spec.owner.user.clone(),
            team: team.cloned(),
            organisation: organisation.cloned(),
        }
    }

    /// Returns whether a purge has invalidated the responses of this origin.
    #[must_use]
    pub fn is_purged(&self, origin: &CacheOrigin) -> bool {
        if self.last_purge() <= origin.revision {
            return false;
        }
        let CacheOrigin { revision, route, key, user, team, organisation } = origin.clone();
        let targets = [
            None,
            Some(ObjectId::Route(route)),
            Some(ObjectId::Key(key)),
            user.map(ObjectId::User),
            team.map(ObjectId::Team),
            organisation.map(ObjectId::Organisation),
        ];
        targets.iter().any(|target| self.content.purges.get(target).is_some_and(|at| *at > revision))
    }

    /// Returns the revision of the latest purge.
    #[must_use]
    pub const fn last_purge(&self) -> Revision {
        self.content.last_purge
    }
}
