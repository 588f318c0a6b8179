//! Looks up the user behind a login, a person or a SCIM id, and the earlier holders of a reused name.

use crate::{Catalog, Link, OlderData, Person};
use quorate_domain::{LogTime, Name, Subject};

impl Catalog {
    /// Returns the user for a name at the identity provider. That user may not exist yet.
    #[must_use]
    pub fn user_for_login<'a>(&'a self, login_name: &'a Name) -> &'a Name {
        let exact = || self.users.contains_key(login_name).then_some(login_name);
        let in_any_case =
            || self.users.keys().find(|user| user.as_str().eq_ignore_ascii_case(login_name.as_str()));
        self.access.login_names.get(login_name).or_else(exact).or_else(in_any_case).unwrap_or(login_name)
    }

    /// Returns the person behind a user.
    #[must_use]
    pub fn link(&self, user: &Name) -> Option<&Link> {
        self.tenancy.as_ref()?.links.get(user).map(|link| &**link)
    }

    /// Returns every user that is linked to a person.
    pub fn links(&self) -> impl Iterator<Item = (&Name, &Link)> {
        self.tenancy.iter().flat_map(|tables| &tables.links).map(|(user, link)| (user, &**link))
    }

    /// Returns the user that a person is linked to.
    #[must_use]
    pub fn user_of_person(&self, person: &Person) -> Option<&Name> {
        self.tenancy.as_ref()?.people.get(&person.key())
    }

    /// Returns the user whose SCIM profile has this `externalId`, or had it when it was deleted.
    #[must_use]
    pub fn user_of_external_id(&self, id: &str) -> Option<&Name> {
        self.tenancy.as_ref()?.external_ids.get(&id.trim().to_ascii_lowercase())
    }

    /// Returns whether SCIM has given a user an `externalId`.
    #[must_use]
    pub fn has_external_id(&self, user: &Name) -> bool {
        self.tenancy.iter().flat_map(|tables| tables.external_ids.values()).any(|it| it == user)
    }

    /// Returns the lineage of the organisation that a deleted subject was in. It is empty for one that was in
    /// none.
    #[must_use]
    pub fn former_organisation(&self, subject: &Subject) -> Option<&str> {
        self.tenancy.as_ref()?.former_organisations.get(&subject.to_string()).map(String::as_str)
    }

    /// Returns how much of the data from before level 4 belongs to the tenant that was created at this time.
    #[must_use]
    pub fn older_data_of(&self, tenant: &Subject, created_at: LogTime) -> OlderData {
        match &self.tenancy {
            Some(tables) if created_at > tables.since => OlderData::None,
            Some(tables) if tables.reused_names.contains(&tenant.to_string()) => OlderData::AfterCreation,
            Some(_) | None => OlderData::All,
        }
    }
}
