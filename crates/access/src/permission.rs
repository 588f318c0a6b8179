//! The permissions, and the roles that have each.

use quorate_catalog::Role;

/// What a route of the admin API requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// See one's own rights, and log out.
    Identify,
    /// Read tenants, keys, budgets, spend, records and alerts within the scope, and the routes.
    ReadUsage,
    /// Read the bodies of requests and responses within the scope.
    ReadBodies,
    /// Create and change keys within the scope.
    WriteKeys,
    /// Change the teams, users and budgets below the scope.
    WriteTenants,
    /// Read the cluster's state, its configuration and the audit log.
    ReadCluster,
    /// Drain, replace and upgrade nodes.
    Operate,
    /// Change providers, models, routes, guardrails and prompts.
    Configure,
    /// Take snapshots, admit nodes and rotate cluster keys. Each reveals all secrets.
    ManageSecrets,
    /// Create and deactivate accounts.
    Provision,
}

impl Permission {
    /// Every permission.
    pub const ALL: [Self; 10] = [
        Self::Identify,
        Self::ReadUsage,
        Self::ReadBodies,
        Self::WriteKeys,
        Self::WriteTenants,
        Self::ReadCluster,
        Self::Operate,
        Self::Configure,
        Self::ManageSecrets,
        Self::Provision,
    ];

    /// Returns its name in the API.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.row().0
    }

    pub(crate) fn belongs_to(self, role: Role) -> bool {
        self.row().1.contains(&role)
    }

    const fn row(self) -> (&'static str, &'static [Role]) {
        use Role::{Admin, Member, Operator, OrgAdmin, Scim, TeamAdmin, Viewer};
        match self {
            Self::Identify => ("identify", &[Admin, Operator, Viewer, OrgAdmin, TeamAdmin, Member, Scim]),
            Self::ReadUsage => ("read_usage", &[Admin, Operator, Viewer, OrgAdmin, TeamAdmin, Member]),
            Self::ReadBodies => ("read_bodies", &[Admin]),
            Self::WriteKeys => ("write_keys", &[Admin, OrgAdmin, TeamAdmin, Member]),
            Self::WriteTenants => ("write_tenants", &[Admin, OrgAdmin, TeamAdmin]),
            Self::ReadCluster => ("read_cluster", &[Admin, Operator, Viewer]),
            Self::Operate => ("operate", &[Admin, Operator]),
            Self::Configure => ("configure", &[Admin]),
            Self::ManageSecrets => ("manage_secrets", &[Admin]),
            Self::Provision => ("provision", &[Admin, Scim]),
        }
    }
}
