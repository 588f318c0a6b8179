//! What a request says of whose budgets it spends, besides whose key it carries.

use crate::{ApiKey, Catalog, KeySpec};
use quorate_domain::{EndUserId, Name, Subject, Tags};
use std::collections::BTreeSet;

/// What a request says of whose budgets it spends. It can only put the request under further budgets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The route it asks for.
    pub route: Name,
    /// Tags it gives itself.
    pub tags: Tags,
    /// The end user it is for.
    pub end_user: EndUser,
}

/// Whom a request says it is for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndUser {
    /// It does not say.
    Unsaid,
    /// It says something that is no end user's id.
    Unusable,
    /// This one.
    Is(EndUserId),
}

impl Claim {
    /// The first tag that a request with this key may not give itself: it would spend what is others'.
    #[must_use]
    pub fn forbidden_tag(&self, key: &KeySpec) -> Option<&Name> {
        self.tags.iter().find(|tag| !key.request_tags.contains(tag) && !key.tags.contains(tag))
    }
}

/// Returns whether an organisation can have end users. With a slash in its name, its subjects would be ambiguous.
pub(crate) fn has_end_users(organisation: &Name) -> bool {
    !organisation.as_str().contains('/')
}

impl Catalog {
    /// The tags of the key and those of the request, each once; whoever gives them, in one order: requests that take the same
    /// budgets in different orders would wait for each other.
    pub(crate) fn tags_of(key: &KeySpec, claim: &Claim) -> impl Iterator<Item = Subject> {
        let tags: BTreeSet<Name> = key.tags.iter().chain(claim.tags.iter()).cloned().collect();
        tags.into_iter().map(Subject::Tag)
    }

    /// The organisation whose end users requests with this key are for.
    #[must_use]
    pub fn serves_end_users_of<'a>(&'a self, key: &'a ApiKey) -> Option<&'a Name> {
        let organisation = self.organisations_of(&key.spec.owner).next();
        organisation.filter(|name| has_end_users(name))
    }

    /// Returns the team and the organisation whose budgets a key spends.
    #[must_use]
    pub fn team_and_organisation<'a>(&'a self, key: &'a ApiKey) -> (Option<&'a Name>, Option<&'a Name>) {
        (self.team_of(&key.spec.owner), self.organisations_of(&key.spec.owner).next())
    }
}
