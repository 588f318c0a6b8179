//! Reads the user and the groups from a token's claims, and finds their roles.

use crate::error::{SsoError, refused};
use crate::settings::Settings;
use quorate_access::{RoleMapping, mappings_of};
use quorate_catalog::{AccessChange, Catalog, Change, Owner};
use quorate_domain::{Name, NameError};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// A user whom the provider vouches for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The user's name at the provider, as [`login_name`] writes it.
    pub login_name: Name,
    /// Those of the user's groups that have a role.
    pub groups: BTreeSet<String>,
}

/// Converts a name at the provider: ASCII letters to lower case, and a byte that names cannot have to `:` and its hex code.
///
/// # Errors
/// The result is empty or too long.
pub fn login_name(text: &str) -> Result<Name, NameError> {
    let convert = |byte: u8| match byte.to_ascii_lowercase() {
        byte if byte.is_ascii_alphanumeric() || b"._@+-".contains(&byte) => char::from(byte).to_string(),
        byte => format!(":{byte:02x}"),
    };
    let name: String = text.trim_ascii().bytes().map(convert).collect();
    // A name begins with a letter or digit. No other result has two colons in a row.
    Name::parse(&if name.starts_with(|first: char| !first.is_ascii_alphanumeric()) {
        format!("u::{name}")
    } else {
        name
    })
}

/// Returns the names under which a SCIM user logs in: the `userName`, and then the primary or first email address.
///
/// The address counts only if tokens name users by it. Otherwise its owner may be free to change it.
#[must_use]
pub fn login_names(profile: &Map<String, Value>, settings: Option<&Settings>) -> Vec<Name> {
    let uses_email = settings.is_none_or(|it| it.user_claims.iter().any(|claim| claim == "email"));
    let emails = profile.get("emails").and_then(Value::as_array).filter(|_| uses_email).into_iter().flatten();
    let email = emails.min_by_key(|email| email["primary"] != true).map(|email| &email["value"]);
    let mut names: Vec<_> = profile
        .get("userName")
        .into_iter()
        .chain(email)
        .map_while(|it| login_name(it.as_str()?).ok())
        .collect();
    names.dedup();
    names
}

/// Returns a claim by its name, or else by a path with dots, such as `realm_access.roles`.
pub(crate) fn claim<'a>(claims: &'a Value, name: &str) -> Option<&'a Value> {
    claims.get(name).or_else(|| name.split('.').try_fold(claims, |value, key| value.get(key)))
}

impl Identity {
    pub(crate) fn read(claims: &Value, settings: &Settings) -> Result<Self, SsoError> {
        let found = settings.user_claims.iter().find_map(|name| Some((name, claim(claims, name)?.as_str()?)));
        let Some((name, user)) = found else {
            return refused(format!("the token has no claim {}", settings.user_claims.join(" or ")));
        };
        if name == "email" && (claims["email_verified"] == false || claims["email_verified"] == "false") {
            return refused("the token's email address is not verified");
        }
        let listed = claim(claims, &settings.groups_claim).unwrap_or(&Value::Null);
        let groups = listed
            .as_array()
            .map_or(std::slice::from_ref(listed), Vec::as_slice)
            .iter()
            .filter_map(Value::as_str);
        Ok(Self {
            login_name: login_name(user)
                .or_else(|_| refused(format!("the token's claim {name} is empty or too long")))?,
            groups: groups
                .filter(|group| settings.roles.iter().any(|it| it.is_for(group)))
                .map(str::to_owned)
                .collect(),
        })
    }

    /// Returns the user and the mappings that apply, of which there is at least one.
    ///
    /// # Errors
    /// The user is deactivated or renamed, or has no role.
    pub fn resolve<'a>(
        &self,
        catalog: &Catalog,
        settings: &'a Settings,
    ) -> Result<(Name, Vec<&'a RoleMapping>), SsoError> {
        let user = catalog.user_for_login(&self.login_name);
        let profile = catalog.access().account(user).and_then(|account| account.profile.as_ref());
        if profile.is_some_and(|profile| !login_names(profile, Some(settings)).contains(&self.login_name)) {
            return refused(format!("{} is the former name of a renamed account", self.login_name));
        }
        match mappings_of(&settings.roles, catalog, user, &self.groups) {
            _ if catalog.access().is_deactivated(user) => {
                refused(format!("the account {user} is deactivated"))
            }
            none if none.is_empty() => refused(format!("{user} is in no group that sso.roles gives a role")),
            mappings => Ok((user.clone(), mappings)),
        }
    }

    /// Returns the change that creates the user, in the first team of the mappings that exists.
    #[must_use]
    pub fn enrolment(&self, catalog: &Catalog, user: &Name, mappings: &[&RoleMapping]) -> Change {
        let team =
            mappings.iter().find_map(|it| it.team.clone().filter(|team| catalog.teams().contains_key(team)));
        let is_known = |name: &Name| team.is_none() && catalog.organisations().contains_key(name);
        let organisation = mappings.iter().find_map(|it| it.organisation.clone().filter(is_known));
        let home = Owner { organisation, team, user: None };
        AccessChange::Enrol { login_name: self.login_name.clone(), user: user.clone(), home }.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_people_get_different_names() {
        let names = [" Ann@Example.com", "o'brien@x.ie", "o:27brien@x.ie", "auth0|17", "_svc", "Émile"];
        let expected = [
            "ann@example.com",
            "o:27brien@x.ie",
            "o:3a27brien@x.ie",
            "auth0:7c17",
            "u::_svc",
            "u:::c3:89mile",
        ];
        assert_eq!(names.map(|name| login_name(name).unwrap().to_string()), expected);
        assert!(login_name(" ").is_err() && login_name(&"a".repeat(129)).is_err());
    }
}
