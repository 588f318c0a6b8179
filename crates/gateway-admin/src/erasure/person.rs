//! Decides whom a request to erase means, and in which organisation. Pure.

use crate::error::AdminError;
use crate::logins::accounts::user_named;
use quorate_access::Rights;
use quorate_audit::Entry;
use quorate_catalog::internal::{Erasure, ErasureOrder};
use quorate_catalog::{Catalog, Owner};
use quorate_domain::{KeyId, LogTime, Name, Revision, Subject};
use quorate_input::internal::{fold_user, parse_user};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Stands for all organisations.
pub(super) const EVERYWHERE: &str = "*";
/// Stands for the keys and users outside all organisations.
pub(super) const OUTSIDE: &str = "-";

/// A user or an end user.
pub(super) struct Person {
    /// The name as records have it.
    pub(super) name: String,
    pub(super) is_end_user: bool,
    /// An organisation, [`EVERYWHERE`] or [`OUTSIDE`]. It is set by [`Self::locate`] at the latest.
    scope: Option<String>,
}

impl Person {
    /// Reads a subject. An `org_admin` can mean only their own organisation.
    pub(super) fn parse(
        catalog: &Catalog,
        rights: &Rights,
        subject: &str,
        organisation: Option<String>,
    ) -> Result<Self, AdminError> {
        let invalid =
            || AdminError::Body("subject: write user:NAME, end-user:ID or end-user:ORG/ID".to_owned());
        let (kind, rest) = subject.split_once(':').ok_or_else(invalid)?;
        let is_end_user = matches!(kind.to_ascii_lowercase().as_str(), "end-user" | "end_user");
        let (named, name) = match rest.trim().split_once('/') {
            Some((organisation, id)) if is_end_user => (Some(organisation.to_owned()), id.to_owned()),
            None if is_end_user => (None, rest.trim().to_owned()),
            _ if kind.eq_ignore_ascii_case("user") => (None, stored_name(catalog, rest.trim())?.to_string()),
            Some(_) | None => return Err(invalid()),
        };
        if name.is_empty() || name == EVERYWHERE {
            return Err(invalid());
        }
        if named.is_some() && organisation.is_some() && named != organisation {
            let problem = "organisation: differs from the part of the subject before its first slash";
            return Err(AdminError::Body(problem.to_owned()));
        }
        let mut scope = named.or(organisation);
        if !rights.scope.is_cluster() {
            let own = rights.scope.tenants().organisation.as_ref().map(Name::to_string);
            rights.check_inside(own.is_some() && (scope.is_none() || scope == own))?;
            scope = own;
        } else if is_end_user && scope.as_deref() == Some(Catalog::SHARED_END_USERS) {
            scope = Some(EVERYWHERE.to_owned());
        }
        Ok(Self { name, is_end_user, scope })
    }

    /// Chooses the organisation, given those whose records have the name. Fails if it may be another person's.
    pub(super) fn locate(
        &mut self,
        catalog: &Catalog,
        found: &BTreeSet<String>,
        log: &[Arc<Entry>],
    ) -> Result<(), AdminError> {
        if let Some(scope) = &self.scope {
            let exists = [EVERYWHERE, OUTSIDE].contains(&scope.as_str())
                || catalog.organisation(scope).is_some()
                || found.contains(scope)
                || self.home(catalog).as_ref() == Some(scope);
            return exists.ok_or_else(|| AdminError::Missing(format!("organisation {scope}")));
        }
        let mut places = found.clone();
        if !self.is_end_user {
            // The records outside all organisations are those of the user's first days, unless the name was reused.
            let is_reused = previous_deletion(catalog, &self.name, log).is_some();
            places.retain(|it| is_reused || it != OUTSIDE);
            // A user who exists outside all organisations may be another person than the one in the records.
            let exists = catalog.users().contains_key(self.name.as_str());
            places.extend(self.home(catalog).filter(|home| exists || home != OUTSIDE));
        }
        let places = Vec::from_iter(places);
        let problem = match &places[..] {
            [only] if self.is_end_user => {
                self.scope = Some(only.clone());
                return Ok(());
            }
            [] if self.is_end_user && !catalog.organisations().is_empty() => {
                "no record has this id".to_owned()
            }
            [] | [_] => {
                self.scope = Some(EVERYWHERE.to_owned());
                return Ok(());
            }
            several => format!("this name is in several organisations ({})", several.join(", ")),
        };
        Err(AdminError::Body(format!(
            "organisation: {problem}; name one, or {OUTSIDE} for outside all organisations, or {EVERYWHERE} for all"
        )))
    }

    pub(super) fn scope(&self) -> &str {
        self.scope.as_deref().unwrap_or(EVERYWHERE)
    }

    /// Returns the value of [`Erasure::organisation`].
    pub(super) fn erased_organisation(&self) -> Option<&str> {
        Some(self.scope()).filter(|it| *it != EVERYWHERE).map(|it| if it == OUTSIDE { "" } else { it })
    }

    pub(super) fn covers(&self, organisation: Option<&str>) -> bool {
        [EVERYWHERE, organisation.unwrap_or(OUTSIDE)].contains(&self.scope())
    }

    pub(super) const fn kind(&self) -> &'static str {
        if self.is_end_user { "end-user" } else { "user" }
    }

    pub(super) fn subject(&self) -> String {
        let scope = if self.is_end_user { format!("{}/", self.scope()) } else { String::new() };
        format!("{}:{scope}{}", self.kind(), self.name)
    }

    /// Returns the user, unless their name is now that of a user outside the scope.
    pub(super) fn held_user(&self, catalog: &Catalog) -> Option<Name> {
        let user = Name::parse(&self.name).ok().filter(|_| !self.is_end_user)?;
        // An organisation that was created again does not hold the users of the earlier one.
        let own = Owner { organisation: Name::parse(self.scope()).ok(), ..Owner::default() };
        let own = catalog.tenants_of(&own).lineage();
        let is_own = own.is_empty() || lineage_of(catalog, &user).is_some_and(|it| it == own);
        let is_held = self.scope() == EVERYWHERE || (is_own && self.home(catalog)? == self.scope());
        is_held.then_some(user)
    }

    /// Returns whether the catalogue has the user's name within the scope.
    pub(super) fn is_known(&self, catalog: &Catalog) -> bool {
        let has =
            |user: Name| lineage_of(catalog, &user).is_some() || catalog.access().account(&user).is_some();
        self.held_user(catalog).is_some_and(has)
    }

    /// Returns the erasures of the same name, oldest first.
    pub(super) fn earlier(&self, catalog: &Catalog) -> Vec<Arc<Erasure>> {
        let digest = catalog.name_digest()(&self.name);
        let all = catalog.erasures().iter();
        all.filter(|it| it.digest == digest && it.is_end_user == self.is_end_user).cloned().collect()
    }

    /// Returns the command. Call it before the offboarding, which takes the user out of their keys.
    pub(super) fn order(
        &self,
        catalog: &Catalog,
        label: Name,
        (mut keys, feedback): (BTreeSet<KeyId>, BTreeSet<String>),
        (log, reason): (&[Arc<Entry>], &str),
    ) -> ErasureOrder {
        let (user, mut audit_from, mut aliases) = (self.held_user(catalog), None, Vec::new());
        if let Some(user) = &user {
            // An earlier user of the name may have been another organisation's.
            let first = if self.scope() == EVERYWHERE { 0 } else { first_entry(catalog, user, log) };
            keys.extend(catalog.keys_of_user(user).map(|key| key.id));
            keys.extend(log.iter().filter(|it| it.number >= first).filter_map(|it| key_given_to(user, it)));
            let reasons = log.iter().map(|it| it.reason.as_str()).chain([reason]);
            (audit_from, aliases) = (Some(first), other_names(catalog, user, reasons));
        }
        let erasure = Erasure {
            label,
            is_end_user: self.is_end_user,
            digest: catalog.name_digest()(&self.name),
            organisation: self.erased_organisation().map(str::to_owned),
            organisation_created_at: catalog.organisation(self.scope()).map(|it| it.created_at),
            user_created_at: user.and_then(|user| catalog.user(user.as_str())).map(|it| it.created_at),
            keys,
            feedback,
            logins: BTreeSet::new(),
            before: LogTime::default(),
            revision: Revision::default(),
        };
        ErasureOrder { erasure, name: self.name.clone(), aliases, audit_from }
    }

    /// Returns the organisation that the user is in or was deleted from, or [`OUTSIDE`].
    fn home(&self, catalog: &Catalog) -> Option<String> {
        let lineage = lineage_of(catalog, &Name::parse(&self.name).ok().filter(|_| !self.is_end_user)?)?;
        let name = lineage.strip_prefix("org:").and_then(|it| it.split('#').next());
        Some(name.unwrap_or(OUTSIDE).to_owned())
    }
}

/// Returns the lineage of the organisation that a user is in or was deleted from.
fn lineage_of(catalog: &Catalog, user: &Name) -> Option<String> {
    if catalog.users().contains_key(user) {
        let owner = Owner { user: Some(user.clone()), ..Owner::default() };
        return Some(catalog.tenants_of(&owner).only_organisation().lineage());
    }
    catalog.former_organisation(&Subject::User(user.clone())).map(str::to_owned)
}

/// Finds a user by any spelling of their address, even if they are deleted.
fn stored_name(catalog: &Catalog, text: &str) -> Result<Name, AdminError> {
    let name = user_named(catalog, text)?;
    if lineage_of(catalog, &name).is_some() || catalog.access().account(&name).is_some() {
        return Ok(name);
    }
    let typed = parse_user(text).unwrap_or(name);
    let folded = fold_user(&typed);
    match &catalog.deleted_users().filter(|it| fold_user(it) == folded).collect::<Vec<_>>()[..] {
        [] => Ok(typed),
        [only] => Ok(only.clone()),
        _ => {
            Err(AdminError::Body(format!("subject: {text} fits several deleted users: write the exact name")))
        }
    }
}

/// Returns the first audit entry that may be about the latest user of a name. Imports, logins and SCIM leave no
/// entry that creates the user, so the deletion of the previous one counts too.
fn first_entry(catalog: &Catalog, user: &Name, log: &[Arc<Entry>]) -> u64 {
    let deleted = previous_deletion(catalog, user.as_str(), log);
    let created = entries_of("create", user.as_str(), log).next();
    created.max(deleted.map(|number| number + 1)).unwrap_or_default()
}

/// Returns the audit entry that deleted the user who had a name before its latest one.
fn previous_deletion(catalog: &Catalog, user: &str, log: &[Arc<Entry>]) -> Option<u64> {
    entries_of("delete", user, log).nth(usize::from(!catalog.users().contains_key(user)))
}

/// Returns the numbers of the audit entries with an action on a user, newest first.
fn entries_of(action: &str, user: &str, log: &[Arc<Entry>]) -> impl Iterator<Item = u64> {
    let changes = log.iter().rev().filter(move |it| it.change.action == action);
    changes.filter(move |it| it.change.object.strip_prefix("user ") == Some(user)).map(|it| it.number)
}

/// Returns a user's addresses at the identity provider, their plain address, and the spellings of these in
/// `reasons`, unless other users have them.
fn other_names<'a>(catalog: &Catalog, user: &Name, reasons: impl Iterator<Item = &'a str>) -> Vec<String> {
    let logins = catalog.access().login_names.iter().filter(|(_, it)| *it == user);
    let mut names: BTreeSet<_> = logins.map(|(name, _)| name.to_string()).collect();
    names.extend(catalog.link(user).and_then(|link| link.email.clone()));
    names.insert(fold_user(user));
    let addresses: Vec<_> =
        names.iter().filter(|it| it.contains('@')).map(|it| it.to_ascii_lowercase()).collect();
    for reason in reasons {
        let lower = reason.to_ascii_lowercase();
        for address in &addresses {
            names.extend(
                lower.match_indices(address.as_str()).map(|(at, it)| reason[at..at + it.len()].to_owned()),
            );
        }
    }
    names.retain(|name| name != user.as_str() && name.contains('@') && catalog.user(name).is_none());
    names.into_iter().collect()
}

fn key_given_to(user: &Name, entry: &Entry) -> Option<KeyId> {
    let id =
        entry.change.object.strip_prefix("key ").filter(|_| entry.change.after.contains(user.as_str()))?;
    let after: Value = serde_json::from_str(&entry.change.after).ok()?;
    id.parse().ok().filter(|_| after["owner"]["user"] == user.as_str()).map(KeyId::new)
}
