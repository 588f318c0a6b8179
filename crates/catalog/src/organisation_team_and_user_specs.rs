//! Tenants: organisations, their teams, and users.

use crate::options_as_fields::add_options_to_schema;
use crate::{McpAccess, Multiplier, Object, ObjectId, Owner, Rejection, Role, Text, guardrail};
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A stored organisation.
pub type Organisation = Object<OrganisationSpec>;
/// A stored team.
pub type Team = Object<TeamSpec>;
/// A stored user.
pub type User = Object<UserSpec>;

/// Declares the spec of a tenant: its name, its own fields, and then the fields that all tenants have.
macro_rules! tenant_spec {
    ($(#[$attribute:meta])* $spec:ident { $($(#[$field_attribute:meta])* $field:ident: $type:ty,)* }) => {
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        $(#[$attribute])*
        #[serde(deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
        pub struct $spec {
            /// The name by which other objects refer to it.
            pub name: Name,
            $($(#[$field_attribute])* pub $field: $type,)*
            /// The name that is shown to people. It may contain any printable characters.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub display_name: Option<Text>,
            /// The only routes that the tenant's keys may use. By default, they may use all routes.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
            #[schemars(with = "Option<Vec<quorate_domain::RouteName>>")]
            pub allowed_models: Option<BTreeSet<Name>>,
            /// Whether the tenant's keys, logins and JWTs are rejected. The default is `false`. See
            /// `docs/tenants.md#limit-a-tenant`.
            #[serde(default, skip_serializing_if = "std::ops::Not::not")]
            pub disabled: bool,
            /// The scoped role that disabled the tenant, and that may enable it again. The server sets this,
            /// and omits it if an admin disabled the tenant.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub disabled_by: Option<Role>,
        }

        impl $spec {
            /// Returns a spec that has nothing but a name.
            #[must_use]
            pub fn named(name: Name) -> Self {
                let (display_name, allowed_models, disabled, disabled_by) = Default::default();
                Self { name, $($field: Default::default(),)* display_name, allowed_models, disabled, disabled_by }
            }

            /// Returns the role that disabled the tenant, if it is disabled.
            #[must_use]
            pub fn disabling_role(&self) -> Option<Role> {
                self.disabled.then(|| self.disabled_by.unwrap_or(Role::Admin))
            }

            pub(crate) const fn has_tenancy_fields(&self) -> bool {
                self.display_name.is_some()
                    || self.allowed_models.is_some()
                    || self.disabled
                    || self.disabled_by.is_some()
            }

            fn routes(&self) -> impl Iterator<Item = ObjectId> + '_ {
                self.allowed_models.iter().flatten().cloned().map(ObjectId::Route)
            }
        }
    };
}

tenant_spec! {
    /// An organisation is the outermost tenant. It contains teams, users and keys.
    #[schemars(rename = "OrganisationSpec", transform = add_options_to_schema)]
    OrganisationSpec {
        /// Free text about the organisation.
        #[serde(default)]
        description: Option<Text>,
        /// The guardrails that screen the requests of all the organisation's keys. See `docs/guardrails.md`.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        guardrails: BTreeSet<Name>,
        /// The factor, at least 1, by which reports multiply its cost for chargeback, such as `"1.15"`. Budgets
        /// count the cost. Only an admin can change it. See `docs/charging.md#discounts-and-mark-ups`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        markup: Option<Multiplier>,
        /// The only MCP servers and tools that its keys may use, as `SERVER` or `SERVER/TOOL`. Keys without a
        /// list of their own get all of these. See `docs/mcp.md#access`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        mcp: Option<McpAccess>,
    }
}

tenant_spec! {
    /// A team is a tenant that contains users and keys.
    #[schemars(rename = "TeamSpec", transform = add_options_to_schema)]
    TeamSpec {
        /// The organisation that the team belongs to.
        #[serde(default)]
        organisation: Option<Name>,
        /// Free text about the team.
        #[serde(default)]
        description: Option<Text>,
        /// The guardrails that screen the requests of all the team's keys. See `docs/guardrails.md`.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        guardrails: BTreeSet<Name>,
        /// The factor, at least 1, by which reports multiply its cost for chargeback, such as `"1.15"`. It replaces
        /// the organisation's. Budgets
        /// count the cost. Only an admin can change it. See `docs/charging.md#discounts-and-mark-ups`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        markup: Option<Multiplier>,
        /// The only MCP servers and tools that its keys may use, as `SERVER` or `SERVER/TOOL`. Keys without a
        /// list of their own get all of these. See `docs/mcp.md#access`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        mcp: Option<McpAccess>,
    }
}

tenant_spec! {
    /// A user is a tenant that owns keys.
    #[schemars(rename = "UserSpec")]
    UserSpec {
        /// The organisation that the user belongs to. For a user in a team, it must be the team's
        /// organisation.
        #[serde(default)]
        organisation: Option<Name>,
        /// The team that the user belongs to.
        #[serde(default)]
        team: Option<Name>,
        /// Free text about the user.
        #[serde(default)]
        description: Option<Text>,
    }
}

impl OrganisationSpec {
    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        guardrail::references(&self.guardrails)
            .chain(self.routes())
            .chain(McpAccess::references(self.mcp.as_ref()))
    }
}

impl TeamSpec {
    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        let organisation = self.organisation.iter().cloned().map(ObjectId::Organisation);
        organisation
            .chain(guardrail::references(&self.guardrails))
            .chain(self.routes())
            .chain(McpAccess::references(self.mcp.as_ref()))
    }
}

impl UserSpec {
    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        let organisation = self.organisation.iter().cloned().map(ObjectId::Organisation);
        organisation.chain(self.team.iter().cloned().map(ObjectId::Team)).chain(self.routes())
    }

    /// Returns the team and the organisation that the user names.
    #[must_use]
    pub fn parents(&self) -> Owner {
        Owner { organisation: self.organisation.clone(), team: self.team.clone(), user: None }
    }
}

/// Rejects a mark-up such as 0.15 or 15, which is more likely a percentage than a factor.
pub(crate) fn check_markup(markup: Option<Multiplier>, object: ObjectId) -> Result<(), Rejection> {
    if markup.is_some_and(|markup| !(Multiplier::ONE..=Multiplier::FACTOR_MAX).contains(&markup)) {
        let problem = "markup is a factor from 1 to 4; write \"1.15\" to add 15 %".to_owned();
        return Err(Rejection::Invalid { object, problem });
    }
    Ok(())
}
