//! Finds the keys that a key or a person created, to say what the end of their access stops and what it does not.

use crate::responses::KeySummary;
use quorate_access::Scope;
use quorate_catalog::{ApiKey, Catalog};
use quorate_domain::{LogTime, Subject};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The keys of some creators, and those that these keys created in turn.
#[derive(Default)]
pub(crate) struct CreatedKeys {
    /// The keys with a role that end with their creator.
    pub(crate) dependent: Vec<Arc<ApiKey>>,
    /// The keys that still work: client keys, and those that an admin made.
    pub(crate) running: Vec<Arc<ApiKey>>,
}

impl CreatedKeys {
    pub(crate) fn of(catalog: &Catalog, creators: &BTreeSet<Subject>, now: LogTime) -> Self {
        let is_listed =
            |key: &ApiKey| key.spec.created_by.as_ref().is_some_and(|it| creators.contains(&it.subject()));
        let mut found = Self::default();
        for key in catalog.keys().values() {
            let Some(creator) = &key.spec.created_by else { continue };
            let parent =
                if let Subject::Key(id) = creator.subject() { catalog.keys().get(&id) } else { None };
            let is_theirs = is_listed(key)
                || parent.is_some_and(|it| {
                    catalog.creator_chain(it).any(|it| it.depends_on().is_some() && is_listed(it))
                });
            if is_theirs && key.depends_on().is_some() {
                found.dependent.push(Arc::clone(key));
            } else if is_theirs && catalog.check_usable(key, now).is_ok() {
                found.running.push(Arc::clone(key));
            }
        }
        found
    }

    /// Leaves out the keys that have moved out of a scope.
    pub(crate) fn within(mut self, catalog: &Catalog, scope: &Scope) -> Self {
        for keys in [&mut self.dependent, &mut self.running] {
            keys.retain(|key| scope.contains_owner(catalog, &key.spec.owner));
        }
        self
    }
}

pub(crate) fn summaries(keys: &[Arc<ApiKey>]) -> Vec<KeySummary> {
    let summary = |key: &Arc<ApiKey>| KeySummary {
        id: key.id.get(),
        label: key.spec.label.as_ref().map(ToString::to_string),
        role: key.role.to_string(),
        owner: (&key.spec.owner).into(),
    };
    keys.iter().map(summary).collect()
}
