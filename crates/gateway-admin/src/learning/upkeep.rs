//! The leader's work for learned routes: it watches for drift, fits new routers, and alerts after a retreat.

use super::route_snapshot::{Occasion, RouteSnapshot};
use crate::auth::caller::Administrator;
use crate::error::AdminError;
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use quorate_alerts::Incident;
use quorate_audit::Note;
use quorate_catalog::internal::LEVEL_OPTIONS;
use quorate_catalog::learning::{LearningEdit, RetreatCause};
use quorate_catalog::{Actor, Apply, Catalog, Command};
use quorate_domain::{LogTime, Span};
use quorate_routing::learned::has_drifted;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);
/// A retreat is reported for at least this long, so that a route that recovers at once still alerts.
const ALERT_MIN: Span = Span::from_millis(300_000);

impl Admin {
    /// Keeps the routers of learned routes current whenever this node leads, until the future is dropped.
    pub async fn maintain_learned_routes(self: Arc<Self>) {
        let mut checked = Vec::new();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let Ok(replica) = self.replica() else { continue };
            let mut routes = RouteSnapshot::all(&replica.catalog().read());
            if !routes.is_empty() && replica.status().leader != Some(replica.node()) {
                routes.clear();
            }
            let earlier = std::mem::take(&mut checked);
            for route in routes {
                match if earlier.contains(&route) { Ok(()) } else { self.maintain(&route).await } {
                    Ok(()) => checked.push(route),
                    Err(error) => {
                        tracing::warn!(%error, route = %route.route.spec.name, "cannot update a router");
                    }
                }
            }
        }
    }

    async fn maintain(&self, route: &RouteSnapshot) -> Result<(), AdminError> {
        let replica = self.replica()?;
        if route.compute(|route| has_drifted(&route.state.examples)).await? {
            let caller = Administrator::of_node(&**replica, describe(RetreatCause::Drift))?;
            return self.commit_catalog(&caller, vec![route.change(LearningEdit::Retreat)]).await.map(drop);
        }
        let has_details = self.require_level(LEVEL_OPTIONS).is_ok();
        let fitted = route.compute(move |route| {
            let lacks_coverage = has_details && route.coverage().is_none() && !route.state.is_pinned;
            route.training().ok().filter(|training| lacks_coverage || training.is_due())?;
            route.fit(Occasion::Upkeep, has_details).ok()
        });
        let Some((change, extra)) = fitted.await? else { return Ok(()) };
        // New versions would crowd out the audit log. A rejection means that the state has changed, and so is
        // checked again.
        let command =
            Command::Apply(Apply { actor: Actor::Node(replica.node()), reason: None, changes: vec![change] });
        replica.propose_extended_catalog(command, extra, Note::default(), CONSENSUS_TIMEOUT).await?;
        Ok(())
    }
}

/// Returns an incident for each route that has retreated and has no router yet, or whose samples keep failing.
pub(crate) fn incidents(catalog: &Catalog, now: LogTime) -> Vec<Incident> {
    let retreated = |RouteSnapshot { route, state, .. }: &RouteSnapshot| {
        let retreat = state.retreat.filter(|it| state.active.is_none() || now.since(it.at) < ALERT_MIN)?;
        let (name, cause) = (&route.spec.name, describe(retreat.cause));
        Some(Incident {
            kind: "route_retreated",
            subject: format!("learning:{name}"),
            message: format!("route {name} went back to its dearest target and learns anew, because {cause}"),
        })
    };
    let failing = |snapshot: &RouteSnapshot| {
        let (name, cause) = (&snapshot.route.spec.name, snapshot.lasting_failure()?);
        let message = format!("the quality of route {name} is not checked, because {cause}");
        Some(Incident { kind: "samples_failing", subject: format!("learning:{name}"), message })
    };
    RouteSnapshot::all(catalog)
        .iter()
        .flat_map(|route| [retreated(route), failing(route)])
        .flatten()
        .collect()
}

pub(super) const fn describe(cause: RetreatCause) -> &'static str {
    match cause {
        RetreatCause::Drift => "its samples scored below its quality floor",
        RetreatCause::TargetsChanged => "its targets have changed",
    }
}
