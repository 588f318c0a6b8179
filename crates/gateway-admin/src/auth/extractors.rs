//! Extractors that authenticate an admin and parse the query. Each endpoint takes the one that fits it.

use super::caller::Administrator;
use crate::error::AdminError;
use crate::request::page::Page;
use crate::request::precondition::Precondition;
use crate::request::query::{self, Consistency, NoQuery, PlanQuery, ReadQuery, RevisionQuery};
use crate::state::Admin;
use axum::extract::FromRequestParts;
use http::request::Parts;
use quorate_domain::NodeId;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::sync::Arc;

/// An admin authenticated against this node's possibly stale keys, for endpoints that must work without a
/// quorum.
pub(crate) struct LocalAdmin(pub(crate) Administrator);

/// An admin who changes an object, with the revision that the change requires.
pub(crate) struct ConditionalWriter {
    pub(crate) caller: Administrator,
    pub(crate) precondition: Precondition,
}

/// An admin who plans or applies a membership change.
pub(crate) struct PlanRequest {
    pub(crate) caller: Administrator,
    pub(crate) is_dry_run: bool,
    /// The membership revision of the plan that the admin reviewed.
    pub(crate) expected_revision: Option<u64>,
    /// The resulting voters of the plan that the admin reviewed.
    pub(crate) expected_voters: Option<BTreeSet<NodeId>>,
}

/// An admin who reads. Extraction waits until this replica has caught up, unless the query has
/// `consistency=local`.
pub(crate) struct ConsistentReader(pub(crate) Administrator);

/// The same for a list, with its page and the endpoint's own filters.
pub(crate) struct Listing<F = NoQuery> {
    pub(crate) caller: Administrator,
    pub(crate) page: Page,
    pub(crate) filter: F,
}

/// The page of a list that works without a quorum.
pub(crate) struct LocalListing(pub(crate) Page);

impl FromRequestParts<Arc<Admin>> for Administrator {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, AdminError> {
        let caller = admin.authenticate_fresh(parts).await?;
        query::read::<NoQuery>(parts)?;
        Ok(caller)
    }
}

impl FromRequestParts<Arc<Admin>> for LocalAdmin {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, AdminError> {
        let caller = admin.authenticate_local(parts).await?;
        if parts.method.is_safe() {
            query::read::<ReadQuery>(parts)?;
        } else {
            query::read::<NoQuery>(parts)?;
        }
        Ok(Self(caller))
    }
}

impl FromRequestParts<Arc<Admin>> for ConditionalWriter {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, AdminError> {
        let caller = admin.authenticate_fresh(parts).await?;
        let RevisionQuery { expected_revision } = query::read(parts)?;
        Ok(Self { caller, precondition: Precondition::parse(&parts.headers, expected_revision.as_deref())? })
    }
}

impl FromRequestParts<Arc<Admin>> for PlanRequest {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, AdminError> {
        let caller = admin.authenticate_fresh(parts).await?;
        let PlanQuery { dry_run, expected_revision, expected_voters } = query::read(parts)?;
        let expected_voters = expected_voters.as_deref().map(parse_node_ids).transpose()?;
        Ok(Self { caller, is_dry_run: dry_run, expected_revision, expected_voters })
    }
}

fn parse_node_ids(ids: &str) -> Result<BTreeSet<NodeId>, AdminError> {
    let ids = ids.split(',').map(|id| id.parse().map(NodeId::new));
    ids.collect::<Result<_, _>>().map_err(|_| {
        AdminError::Request("expected_voters: expected comma-separated node ids, such as 1,2,4".to_owned())
    })
}

impl FromRequestParts<Arc<Admin>> for ConsistentReader {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, AdminError> {
        let ReadQuery { consistency } = query::read(parts)?;
        reader(admin, parts, consistency).await.map(Self)
    }
}

impl<F: DeserializeOwned + Send> FromRequestParts<Arc<Admin>> for Listing<F> {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, AdminError> {
        let (ReadQuery { consistency }, page, filter) = query::read_listing(parts)?;
        Ok(Self { caller: reader(admin, parts, consistency).await?, page, filter })
    }
}

impl FromRequestParts<Arc<Admin>> for LocalListing {
    type Rejection = AdminError;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, AdminError> {
        admin.authenticate_local(parts).await?;
        query::read_listing(parts).map(|(_, page, NoQuery {})| Self(page))
    }
}

/// Catches up unless the client asked for a local read. Authenticates afterwards, because that may apply a revocation.
async fn reader(
    admin: &Admin,
    parts: &Parts,
    consistency: Option<Consistency>,
) -> Result<Administrator, AdminError> {
    if consistency.is_none() {
        admin.catch_up().await?;
    }
    admin.authenticate_local(parts).await
}
