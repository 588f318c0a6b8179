//! The state in the form that snapshots and backups store.

use super::json_sections::{
    StoredAgentLogins, StoredErasures, StoredFiles, StoredLearning, StoredMcp, StoredOptions, StoredPrices,
    StoredReceivers, StoredServices, StoredTenancy,
};
use super::leader_history::LeaderHistory;
use super::log_digest::Fingerprint;
use super::retry_dedup::Dedup;
use super::snapshot_sections::{SectionWriter, Sections};
use crate::codec::{self, CodecError, Kind, LogIdV1, Part};
use quorate_alerts::internal::SelfService;
use quorate_alerts::{Alerts, Conditions};
use quorate_audit::AuditLog;
use quorate_catalog::internal::{FileState, LEVEL_OPTIONS};
use quorate_catalog::stored::{LEVEL_JSON, LEVEL_TENANCY};
use quorate_catalog::{AccessTables, Catalog};
use quorate_domain::LogTime;
use quorate_idempotency::Records;
use quorate_ledger::{Ledger, PackedBudgets};
use quorate_membership::Membership;
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::Arc;

/// A copy of the whole state at one index, as a snapshot stores it. The derived layout is that of levels 1
/// and 2, and must never change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SnapshotState {
    pub(crate) time: LogTime,
    pub(super) applied: Option<LogIdV1>,
    pub(super) history: Fingerprint,
    pub(super) leads: LeaderHistory,
    pub(crate) members: Membership,
    pub(super) dedup: Dedup,
    pub(crate) catalog: Catalog,
    pub(super) ledger: Ledger,
    pub(super) idempotency: Records,
    /// Empty below level 3.
    #[serde(skip)]
    pub(super) audit: AuditLog,
    /// Empty below level 3.
    #[serde(skip)]
    pub(super) alerts: Alerts,
}

impl SnapshotState {
    /// Returns the record kind to store this as. At each level, it is one that the releases of that level can
    /// read.
    pub(crate) const fn kind(&self) -> Kind {
        match self.members.level() {
            ..LEVEL_JSON => Kind::State,
            LEVEL_JSON => Kind::StateV2,
            LEVEL_TENANCY => Kind::StateV3,
            LEVEL_OPTIONS.. => Kind::StateV4,
        }
    }

    /// Encodes the state for a backup.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.write(&mut bytes)
            .expect("a vector accepts every write, and the state is smaller than its limit");
        bytes
    }

    /// Writes the same bytes as [`Self::encode`], without holding them in memory.
    pub(crate) fn write(&self, out: &mut dyn io::Write) -> io::Result<()> {
        if self.kind() == Kind::State {
            return codec::write_record(Kind::State, &[Part::new(self)], out);
        }
        self.sections().write(self.kind(), out)
    }

    fn sections(&self) -> SectionWriter<'_> {
        let Self {
            time,
            applied,
            history,
            leads,
            members,
            dedup,
            catalog,
            ledger,
            idempotency,
            audit,
            alerts,
        } = self;
        let mut sections = SectionWriter::default();
        sections.put("progress", (time, applied, history, leads));
        sections.put("members", members);
        sections.put("dedup", dedup);
        sections.put("catalog", catalog);
        put_ledger(&mut sections, ledger);
        sections.put("idempotency", idempotency);
        if !audit.is_empty() {
            sections.put("audit", audit);
        }
        if !alerts.is_empty() {
            sections.put("alerts", alerts);
        }
        if *alerts.conditions() != Conditions::default() {
            sections.put("alert_conditions", alerts.conditions());
        }
        if !alerts.soft_budget_zones().is_empty() {
            sections.put("soft_budget_zones", alerts.soft_budget_zones());
        }
        if *alerts.self_service() != SelfService::default() {
            sections.put("self_service", alerts.self_service());
        }
        if !alerts.self_service().parts.is_empty() {
            sections.put("increase_parts", &alerts.self_service().parts);
        }
        put_catalog_tables(&mut sections, catalog);
        if !idempotency.tenants().is_empty() {
            sections.put("idempotency_tenants", idempotency.tenants());
        }
        sections
    }

    /// Decodes the stored form of any level.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let Some(kind) =
            [Kind::StateV2, Kind::StateV3, Kind::StateV4].into_iter().find(|kind| kind.is_of(bytes))
        else {
            return codec::decode(Kind::State, bytes);
        };
        let mut sections = Sections::decode(kind, bytes)?;
        let (time, applied, history, leads) = sections.require("progress")?;
        let StoredServices(services) = sections.take("service_options")?.unwrap_or_default();
        let (catalog, ledger): (Catalog, Ledger) = sections.require_both(["catalog", "ledger"])?;
        let mut frozen = Self {
            time,
            applied,
            history,
            leads,
            members: sections.require("members")?,
            dedup: sections.require("dedup")?,
            catalog: catalog
                .with_receivers(sections.take("receivers")?.map(|StoredReceivers(it)| it).unwrap_or_default())
                .with_mcp_tables(sections.take("mcp")?.map(|StoredMcp(it)| it).unwrap_or_default())
                .with_learning(sections.take("learning")?.map(StoredLearning::into_table).unwrap_or_default())
                .with_learning_details(
                    sections.take("learning_details")?.map(StoredLearning::into_table).unwrap_or_default(),
                )
                .with_options(
                    sections.take::<StoredOptions>("options")?.unwrap_or_default().0.into_iter().collect(),
                )
                .with_object_options(services.into_iter().collect())
                .with_file_state(sections.take("files")?.map(|StoredFiles(it)| it).unwrap_or_default())
                .with_prices(sections.take("prices")?.map(|StoredPrices(it)| it).unwrap_or_default())
                .with_children(sections.take("child_keys")?.unwrap_or_default())
                .with_erasures(sections.take::<StoredErasures>("erasures")?.unwrap_or_default().0)
                .with_agent_logins(sections.take::<StoredAgentLogins>("agent_logins")?.unwrap_or_default().0)
                .with_content_tables(sections.take("content")?.unwrap_or_default())
                .with_access_tables(sections.take("access")?.unwrap_or_default())
                .with_tenancy_tables(sections.take("tenancy")?.map(|StoredTenancy(tables)| tables)),
            ledger: ledger
                .with_increases(sections.take("increases")?.unwrap_or_default())
                .with_end_user_shares(sections.take("end_user_shares")?.unwrap_or_default())
                .with_direct_grants(sections.take("direct_grants")?.unwrap_or_default())
                .with_packed_budgets(sections.take("packed_budgets")?.unwrap_or_default())
                .with_jobs(sections.take("jobs")?.unwrap_or_default()),
            idempotency: sections
                .require::<Records>("idempotency")?
                .with_tenants(sections.take("idempotency_tenants")?.unwrap_or_default()),
            audit: sections.take("audit")?.unwrap_or_default(),
            alerts: sections.take::<Alerts>("alerts")?.unwrap_or_default().with_level_4(
                sections.take("alert_conditions")?.unwrap_or_default(),
                sections.take("soft_budget_zones")?.unwrap_or_default(),
            ),
        };
        *frozen.alerts.self_service_mut() = sections.take("self_service")?.unwrap_or_default();
        frozen.alerts.self_service_mut().parts = sections.take("increase_parts")?.unwrap_or_default();
        if frozen.members.level() >= LEVEL_OPTIONS {
            let tables = sections.take("session_tables")?.unwrap_or_default();
            frozen.ledger = frozen.ledger.with_session_tables(tables);
        }
        sections.finish()?;
        Ok(frozen)
    }
}

fn put_catalog_tables<'a>(sections: &mut SectionWriter<'a>, catalog: &'a Catalog) {
    if !catalog.receivers().is_empty() {
        sections.put("receivers", StoredReceivers(catalog.receivers().clone()));
    }
    if !catalog.mcp_servers().is_empty() {
        sections.put("mcp", StoredMcp(catalog.mcp().clone()));
    }
    if !catalog.learning().is_empty() {
        sections.put("learning", StoredLearning::of(catalog.learning()));
    }
    if !catalog.learning_details().is_empty() {
        sections.put("learning_details", StoredLearning::of(catalog.learning_details()));
    }
    if !catalog.options().is_empty() {
        sections.put("options", StoredOptions(catalog.options().clone().into_iter().collect()));
    }
    if !catalog.object_options().is_empty() {
        sections
            .put("service_options", StoredServices(catalog.object_options().clone().into_iter().collect()));
    }
    if !catalog.content_tables().is_empty() {
        sections.put("content", catalog.content_tables());
    }
    if *catalog.access() != AccessTables::default() {
        sections.put("access", catalog.access());
    }
    if let Some(tables) = catalog.tenancy() {
        sections.put("tenancy", StoredTenancy(tables.clone()));
    }
    if *catalog.file_state() != FileState::default() {
        sections.put("files", StoredFiles(catalog.file_state().clone()));
    }
    if !catalog.children().is_empty() {
        sections.put("child_keys", catalog.children());
    }
    if !catalog.erasures().is_empty() {
        sections.put("erasures", StoredErasures(Arc::clone(catalog.erasures())));
    }
    if !catalog.prices().is_unused() {
        sections.put("prices", StoredPrices(Arc::clone(catalog.prices())));
    }
    if !catalog.agent_logins().is_empty() {
        sections.put("agent_logins", StoredAgentLogins(catalog.agent_logins().clone()));
    }
}

fn put_ledger<'a>(sections: &mut SectionWriter<'a>, ledger: &'a Ledger) {
    sections.put("ledger", ledger);
    if !ledger.increases().is_empty() {
        sections.put("increases", ledger.increases());
    }
    if !ledger.end_user_shares().is_empty() {
        sections.put("end_user_shares", ledger.end_user_shares());
    }
    if let Some(jobs) = ledger.stored_jobs() {
        sections.put("jobs", jobs);
    }
    if let Some(tables) = ledger.session_tables() {
        sections.put("session_tables", tables);
    }
    if ledger.direct_grants().n_applied() > 0 {
        sections.put("direct_grants", ledger.direct_grants());
    }
    // A child key's budget is packed even before the first direct grant.
    if ledger.direct_grants().n_applied() > 0 || *ledger.packed_budgets() != PackedBudgets::default() {
        sections.put("packed_budgets", ledger.packed_budgets());
    }
}
