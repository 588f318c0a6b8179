//! The V1 layouts of organisations and teams. Only `from_v1` changes when a spec gains a field.

use super::{Layout, stored_spec};
use crate::{OrganisationSpec, TeamSpec, Text};
use quorate_domain::Name;
use std::collections::BTreeSet;

stored_spec!(OrganisationSpec);
stored_spec!(TeamSpec);

impl Layout for OrganisationSpec {
    type First = String;
    type Rest = Option<Text>;

    fn marker() -> String {
        String::new()
    }

    fn to_v1(&self) -> Option<(String, Self::Rest)> {
        Some((self.name.as_str().to_owned(), self.description.clone()))
    }

    fn from_v1(name: String, description: Self::Rest) -> Option<Self> {
        Some(Self { name: Name::parse(&name).ok()?, description, guardrails: BTreeSet::new() })
    }
}

impl Layout for TeamSpec {
    type First = String;
    type Rest = (Option<Name>, Option<Text>);

    fn marker() -> String {
        String::new()
    }

    fn to_v1(&self) -> Option<(String, Self::Rest)> {
        Some((self.name.as_str().to_owned(), (self.organisation.clone(), self.description.clone())))
    }

    fn from_v1(name: String, (organisation, description): Self::Rest) -> Option<Self> {
        Some(Self { name: Name::parse(&name).ok()?, organisation, description, guardrails: BTreeSet::new() })
    }
}
