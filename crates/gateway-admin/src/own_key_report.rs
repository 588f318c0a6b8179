//! What the holder of a client key may know of it: the body of `GET /v1/key`.

use crate::budgets::report_json::holder_json;
use crate::json_response;
use crate::records::restrict_queries_to_tenant;
use crate::records::spend_table::spend_of;
use quorate_catalog::{ApiKey, Attribution, EndUser, Owner};
use quorate_domain::{Clock, KeyId, MonoTime, Name, Period, Subject, Window};
use quorate_gateway_replica::Replica;
use quorate_records::{ClusterRecords, Field, Filter, SpendQuery, Tenant, Text, TimeRange};
use serde_json::{Value, json};
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

const SPEND_KEPT: Duration = Duration::from_secs(2);
const SPEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Reports on keys for their holders.
#[derive(Default)]
pub struct KeyReports {
    records: OnceLock<Arc<ClusterRecords>>,
    /// Recent results. The lock also limits clients to one query of the cluster at a time.
    spend: tokio::sync::Mutex<HashMap<KeyId, (MonoTime, Value)>>,
}

impl KeyReports {
    /// Adds spend to the reports. Later calls have no effect.
    pub fn attach_records(&self, records: Arc<ClusterRecords>) {
        self.records.get_or_init(|| records);
    }

    /// Returns a key's settings, its models and tools, every limit that applies to it, and its spend in this month.
    pub async fn render(&self, replica: &dyn Replica, clock: &dyn Clock, key: &ApiKey) -> Value {
        let mut filter = Filter(vec![(Field::Key, vec![Text::copy(&key.id.to_string())])]);
        {
            // What a key spent in another organisation stays there.
            let catalog = replica.catalog().read();
            let organisation = catalog.complete_owner(&key.spec.owner).organisation;
            let owner = Owner {
                organisation: organisation.filter(|_| catalog.tenancy().is_some()),
                ..Owner::default()
            };
            restrict_queries_to_tenant::tenants(&catalog, &owner)
                .for_each(|it| filter.keep_to(Tenant { is_optional: true, ..it }));
        }
        let spend = tokio::time::timeout(2 * SPEND_TIMEOUT, self.spend(key.id, filter, clock))
            .await
            .unwrap_or_default();
        let catalog = replica.catalog().read();
        let is_allowed = |route: &&Name| catalog.allows_route(key, route.as_str());
        let models: Vec<_> = catalog.routes().keys().filter(is_allowed).cloned().collect();
        let owner = catalog.complete_owner(&key.spec.owner);
        let claim =
            |route| Attribution { route, tags: key.spec.request_tags.clone(), end_user: EndUser::Unsaid };
        let mcp = catalog.mcp_access(key);
        let servers = mcp.servers().filter_map(|(server, _)| Name::parse(&format!("mcp:{server}")).ok());
        let routes = models.iter().cloned().chain(servers);
        let subjects = routes.flat_map(|route| catalog.subjects_of(key, &claim(route)));
        // The cluster's budget would show what other tenants spend.
        let subjects = subjects.filter(|subject| *subject != Subject::Cluster);
        let subjects: BTreeSet<_> = subjects.chain([Subject::Key(key.id)]).collect();
        drop(catalog);
        let ledger = replica.ledger().read();
        let reports = subjects
            .iter()
            .flat_map(|subject| ledger.budgets_of(subject))
            .filter_map(|id| ledger.report(*id));
        json!({
            "id": key.id,
            "label": key.spec.label,
            "owner": owner,
            "expires_at": key.spec.expires_at.map(json_response::time),
            "models": models,
            "mcp": mcp,
            "limits": reports.map(|report| holder_json(&report)).collect::<Value>(),
            "spend": spend,
        })
    }

    async fn spend(&self, key: KeyId, filter: Filter, clock: &dyn Clock) -> Value {
        let Some(records) = self.records.get() else { return Value::Null };
        let mut recent = self.spend.lock().await;
        recent.retain(|_, (at, _)| clock.mono().since(*at) < SPEND_KEPT);
        if let Some((_, spend)) = recent.get(&key) {
            return spend.clone();
        }
        let month = Window::containing(Period::Month, clock.wall());
        let range = TimeRange { from: month.id.start(), to: month.end.unwrap_or(clock.wall()) };
        let report = records
            .report(
                &SpendQuery { filter, range, group_by: Vec::new(), interval: None, starts: Vec::new() },
                SPEND_TIMEOUT,
            )
            .await;
        let mut spend = json!(spend_of(&report.value.total));
        (spend["from"], spend["partial"]) =
            (json!(json_response::time(range.from)), json!(!report.missing.is_empty()));
        recent.insert(key, (clock.mono(), spend.clone()));
        spend
    }
}
