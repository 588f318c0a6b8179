//! Applies the edits of a node's own file, and reports how that file differs from the cluster
//! (docs/apply.md#edit-a-nodes-file).

use super::digests::KEY_SECRETS;
use super::document::Entries;
use super::file_planner::Writer;
use super::key_entry::ResolvedKey;
use super::merge::Strategy;
use super::plan::{FileDigests, Plan};
use super::responses::{Drift, DriftKind, FileDifferences, NodeDifferences};
use super::validate::with_paths;
use super::write::{self, Planner};
use crate::auth::caller::Administrator;
use crate::auth::extractors::ConsistentReader;
use crate::budgets::parse_definition::BudgetDefinition;
use crate::error::AdminError;
use crate::request::body::{JsonBody, deserialize};
use crate::responses::AppliedChange;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use futures_util::future::{BoxFuture, join_all};
use quorate_catalog::{Catalog, Change};
use quorate_domain::Amount;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The message with which another node asks for [`own_differences`].
pub const FILE_DIFFERENCES_REQUEST: &[u8] = b"file-differences";
const PEER_TIMEOUT: Duration = Duration::from_secs(1);
const DIFFERENCES_MAX: usize = 100;
const REASON: &str = "configuration file";

/// Returns keys in the terms of one cluster.
type KeysIn = Box<dyn Fn(&Catalog) -> Vec<ResolvedKey> + Send + Sync>;

/// The objects in a node's file.
#[derive(Clone)]
pub struct NodeFile {
    path: PathBuf,
    entries: Arc<Entries>,
}

/// The reason why a node's file was not applied.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The cluster rejects an entry. The text has the form `PATH: MESSAGE`.
    #[error("{0}")]
    Rejected(String),
    /// A part may have been written.
    #[error(transparent)]
    Failed(#[from] AdminError),
}

/// Returns the name by which the cluster knows a file.
#[must_use]
pub fn source_of(path: &Path) -> String {
    path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned()
}

impl NodeFile {
    /// Takes the file's objects as the body of `POST /apply`.
    ///
    /// # Errors
    /// An entry is invalid by itself.
    pub fn new(path: &Path, objects: Value) -> Result<Self, AdminError> {
        let entries = Entries::read(JsonBody::from(deserialize::<serde_json::Map<_, _>>(objects)?))?;
        Ok(Self { path: path.to_owned(), entries: Arc::new(entries) })
    }

    /// Returns where the file was read from.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Applies the edits since the node has `seen` the file, and returns what it has seen now. Without `seen`, it
    /// cannot tell an edit from an old difference, and writes nothing.
    #[inline(never)]
    pub fn apply<'a>(
        &'a self,
        admin: &'a Admin,
        seen: Option<FileDigests>,
        is_founder: bool,
    ) -> BoxFuture<'a, Result<FileDigests, FileError>> {
        Box::pin(async move {
            admin.catch_up().await?;
            let is_alone = admin.replica()?.membership().read().iter().count() == 1;
            let strategy = if is_alone { Strategy::Edits } else { Strategy::Additions };
            let (writes, mut seen) = (seen.is_some() && (is_alone || is_founder), seen.unwrap_or_default());
            let writer =
                Writer { source: source_of(&self.path), strategy, seen: seen.clone(), ..Writer::default() };
            let entries = Arc::clone(&self.entries);
            let planner: Planner = Arc::new(move |plan, replica| writer.plan(plan, replica, &entries));
            let plan =
                if writes { commit(admin, &planner).await? } else { write::plan(admin, &planner).await? };
            let lost =
                plan.drift.iter().filter(|it| it.kind != DriftKind::Dropped).filter_map(Drift::warning);
            for warning in lost.chain(plan.warnings).filter(|_| writes) {
                tracing::warn!(warning, "an edit of the configuration file needs attention");
            }
            // An entry that returns may come from an older or a half-written copy, so it never counts as new.
            // A key that has left the file loses only its secret's digest.
            for (_, fields) in seen.iter_mut().filter(|(object, _)| object.starts_with("key ")) {
                fields.retain(|pointer, _| !KEY_SECRETS.contains(&pointer.as_str()));
            }
            seen.extend(plan.digests);
            Ok(seen)
        })
    }

    /// Makes this the file whose differences the node reports, after its `notes` on the latest version.
    pub fn report_to(&self, admin: &Admin, seen: FileDigests, notes: Vec<String>) {
        let (file, source) = (self.path.display().to_string(), source_of(&self.path));
        let (entries, is_empty) = (Arc::clone(&self.entries), seen.is_empty() && notes.is_empty());
        let planner: Planner = Arc::new(move |plan, replica| {
            Writer { source: source.clone(), ..Writer::default() }.plan(plan, replica, &entries);
            // Another node's file of the same name may have more objects.
            plan.dropped.retain(|object, _| seen.contains_key(object));
        });
        *admin.file_comparison.lock() = Some(Arc::new(move |admin| {
            let (planner, file, notes) = (Arc::clone(&planner), file.clone(), notes.clone());
            Box::pin(async move {
                let plan = if is_empty { Plan::default() } else { write::plan(admin, &planner).await? };
                let mut found = describe(&plan);
                found.retain(|it| !notes.iter().any(|note| note.ends_with(it)));
                Ok((file, [notes, found].concat()))
            })
        }));
    }
}

impl fmt::Debug for NodeFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeFile").field("path", &self.path).finish_non_exhaustive()
    }
}

/// Creates what the cluster lacks, for a program that runs a node without a file.
#[inline(never)]
pub fn create_missing(
    admin: &Admin,
    objects: Vec<Change>,
    keys: KeysIn,
    budgets: Vec<BudgetDefinition>,
) -> BoxFuture<'_, Result<(), FileError>> {
    let planner: Planner = Arc::new(move |plan, replica| {
        plan.keeps_existing = true;
        plan.add_objects(with_paths(objects.clone()));
        keys(&plan.base)
            .into_iter()
            .for_each(|key| plan.add_resolved_key("keys", &replica.ledger().read(), key));
        for budget in &budgets {
            // An expired key is not created.
            if plan.trial.has_subject(&budget.spec.subject) {
                plan.add_budget("budgets", &replica.ledger().read(), budget.clone(), Amount::ZERO);
            }
        }
    });
    Box::pin(async move { commit(admin, &planner).await.map(drop) })
}

async fn commit(admin: &Admin, planner: &Planner) -> Result<Plan, FileError> {
    let mut plan = write::plan(admin, planner).await?;
    if let Some(problem) = plan.problems.first() {
        return Err(FileError::Rejected(problem.to_string()));
    }
    write::write(admin, &Administrator::of_node(&**admin.replica()?, REASON)?, planner, &mut plan).await?;
    Ok(plan)
}

/// Returns a sentence for each difference. It names fields but no values, because it goes into the log.
fn describe(plan: &Plan) -> Vec<String> {
    let deleted: BTreeSet<_> =
        plan.drift.iter().filter(|it| it.kind == DriftKind::Deleted).map(|it| &it.object).collect();
    let changes =
        plan.changes().map(AppliedChange::from).map(|AppliedChange { action, object, after, .. }| {
            let names = after.as_object().into_iter().flat_map(|it| it.keys()).map(String::as_str);
            let fields: Vec<_> = names.filter(|name| *name != "completion").collect();
            match action.as_str() {
                "create" if deleted.contains(&object) => {
                    format!("{object} was deleted in the cluster, so remove it from the file: an apply would bring it back")
                }
                "create" => format!("{object} is in the file, but not in the cluster"),
                "rotate" => format!("{object} has a new secret in the file, but the old one still works"),
                "update" if !fields.is_empty() => format!("{object} differs in {}", fields.join(", ")),
                _ => format!("the file would {action} {object}"),
            }
        });
    let dropped = plan.dropped.values().map(|shown| match shown.strip_prefix("key ") {
        Some(id) => format!("{shown} is no longer in the file, but works until `quorate key revoke {id}`"),
        None => format!("{shown} is no longer in the file, but still in the cluster"),
    });
    let problems = plan.problems.iter().map(ToString::to_string);
    let mut all: Vec<_> =
        problems.chain(changes).chain(dropped).chain(plan.warnings.iter().cloned()).collect();
    if all.len() > DIFFERENCES_MAX {
        let n_more = all.split_off(DIFFERENCES_MAX).len();
        all.push(format!("and {n_more} more"));
    }
    all
}

/// Sets the reason why this node cannot apply the file of `[apply]`, which it reports among its differences.
pub fn report_objects_file(admin: &Admin, failure: Option<String>) {
    *admin.objects_file_failure.lock() = failure;
}

/// Compares this node's file with its replica. Returns `None` if it cannot, or has no file.
pub async fn own_differences(admin: &Admin) -> Option<NodeDifferences> {
    let compare = admin.file_comparison.lock().clone()?;
    let (file, mut differences) = compare(admin).await.ok()?;
    let failure = admin.objects_file_failure.lock().clone();
    differences.extend(failure.map(|it| format!("the file of [apply] is not applied: {it}")));
    Some(NodeDifferences { node: admin.replica().ok()?.node().get(), file, differences })
}

/// `GET /file-differences`.
pub(crate) async fn differences(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<Json<FileDifferences>, AdminError> {
    let (admin, replica) = (&*admin, admin.replica()?);
    let members: Vec<_> = replica.membership().read().iter().map(|(node, _)| node).collect();
    let replies = join_all(members.iter().map(|node| async move {
        if *node == replica.node() {
            return own_differences(admin).await;
        }
        let reply = replica.call_peer(*node, FILE_DIFFERENCES_REQUEST.to_vec(), PEER_TIMEOUT).await;
        serde_json::from_slice(&reply.ok()?).ok()
    }));
    let mut response = FileDifferences::default();
    for (reply, node) in replies.await.into_iter().zip(&members) {
        match reply {
            Some(reply) if reply.differences.is_empty() => {}
            Some(reply) => response.nodes.push(reply),
            None => response.silent_nodes.push(node.get()),
        }
    }
    Ok(Json(response))
}
