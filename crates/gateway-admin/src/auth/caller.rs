//! The authenticated caller of a request.

use crate::error::AdminError;
use crate::state::Admin;
use http::request::Parts;
use quorate_access::Rights;
use quorate_catalog::{Actor, Catalog, Creator, KeySpec, Login, Principal, Role};
use quorate_domain::{KeyId, NodeId, Subject};
use quorate_gateway_replica::Replica;
use std::sync::Arc;

/// The header that gives the reason for a change. The reason is logged with the change.
const REASON_HEADER: &str = "x-quorate-reason";
const REASON_LENGTH_MAX: usize = 512;

/// A caller who has the route's permission. As an extractor, it accepts no query parameters.
///
/// A node whose lease has expired first checks with the cluster that the key was not revoked.
pub(crate) struct Administrator {
    /// The id of the key, or for a user that of the login.
    pub(crate) key: KeyId,
    pub(crate) principal: Principal,
    /// The login and its id, unless the request carries a key.
    pub(crate) login: Option<(KeyId, Arc<Login>)>,
    pub(crate) rights: Rights,
    /// The names of all roles that the caller can select.
    pub(crate) roles: Vec<String>,
    pub(crate) reason: Option<String>,
    /// The node that acts by itself. `key` and `principal` then name no real key.
    pub(crate) node: Option<NodeId>,
}

impl Administrator {
    /// Returns this node as a caller with the role `admin`.
    pub(crate) fn of_node(replica: &dyn Replica, reason: &str) -> Result<Self, AdminError> {
        let (catalog, key) = (replica.catalog().read(), KeyId::new(0));
        Ok(Self {
            key,
            principal: Principal::Key(key, catalog.digest("").ok_or(AdminError::NotInitialised)?),
            login: None,
            rights: Rights::new(&catalog, Role::Admin, &KeySpec::default()),
            roles: Vec::new(),
            reason: Some(reason[..reason.floor_char_boundary(REASON_LENGTH_MAX)].to_owned()),
            node: Some(replica.node()),
        })
    }

    pub(crate) fn actor(&self) -> Actor {
        self.node.map_or(Actor::Key(self.key), Actor::Node)
    }

    /// Returns what a new key notes of this caller. An admin key is not noted, because nothing depends on it.
    pub(crate) fn creator(&self, catalog: &Catalog) -> Option<Creator> {
        let is_admin_key = self.rights.role == Role::Admin && matches!(self.principal, Principal::Key(..));
        (catalog.tenancy().is_some() && !is_admin_key)
            .then(|| Creator::new(&self.principal, self.rights.role))
    }

    /// Returns the caller's name in membership events, such as `key 17`.
    pub(crate) fn name(&self) -> String {
        self.principal.to_string().replacen(':', " ", 1)
    }

    /// Fails unless the subject is within the caller's scope.
    pub(crate) fn check_scope(&self, admin: &Admin, subject: &Subject) -> Result<(), AdminError> {
        Ok(self.rights.check_scope(&admin.replica()?.catalog().read(), subject)?)
    }

    /// Fails unless the caller may change the subject's limits.
    pub(crate) fn check_below(&self, admin: &Admin, subject: &Subject) -> Result<(), AdminError> {
        Ok(self.rights.check_below(&admin.replica()?.catalog().read(), subject)?)
    }

    /// Returns the reason for a change that requires one. Fails if it is missing or blank.
    pub(crate) fn required_reason(&self) -> Result<&str, AdminError> {
        let missing = || {
            AdminError::Request(format!(
                "{REASON_HEADER} is missing: this change needs a reason (-m on the command line)"
            ))
        };
        self.reason.as_deref().filter(|reason| !reason.trim().is_empty()).ok_or_else(missing)
    }

    /// Returns the audit log's note of changes by this caller.
    pub(crate) fn note(
        &self,
        changes: impl IntoIterator<Item = quorate_audit::Change>,
    ) -> quorate_audit::Note {
        quorate_audit::Note {
            actor: self.node.map_or_else(|| self.principal.to_string(), |node| format!("node:{node}")),
            reason: self.reason.clone().unwrap_or_default(),
            changes: crate::audit_entries::summarise(changes.into_iter().collect()),
        }
    }

    /// Logs an accepted change with the caller's key id and reason.
    pub(crate) fn log_change(&self, change: &str) {
        let admin_key = self.node.is_none().then(|| self.key.get());
        tracing::info!(admin_key, reason = self.reason, change, "change accepted");
    }
}

pub(super) fn parse_reason(parts: &Parts) -> Result<Option<String>, AdminError> {
    let Some(value) = parts.headers.get(REASON_HEADER) else { return Ok(None) };
    let text = std::str::from_utf8(value.as_bytes()).ok().filter(|text| text.len() <= REASON_LENGTH_MAX);
    let invalid =
        || AdminError::Request(format!("{REASON_HEADER} must be at most {REASON_LENGTH_MAX} bytes of UTF-8"));
    text.map(|text| Some(text.to_owned())).ok_or_else(invalid)
}
