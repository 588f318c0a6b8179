//! Changes that a node makes without a caller, because a file on its machine asks for them.

use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::configuration::apply::{ApplyQuery, apply_document, declare_document};
use crate::error::AdminError;
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use futures_util::future::BoxFuture;
use quorate_catalog::{ApiKeyText, Change, KeySpec, NewKey, Role, Text};
use quorate_domain::{LogTime, Secret};
use serde_json::{Map, Value, json};

/// The audit log's object for a file that a node has applied.
const OBJECTS_FILE: &str = "objects-file";
/// The fewest newer entries at which its entry is repeated. The log holds 500 of the largest kind.
const RENEWAL_DISTANCE_MIN: usize = 200;

/// The file of `[apply]`.
#[derive(Clone)]
pub struct ObjectsFile {
    /// The name by which the cluster knows the file.
    pub source: String,
    /// The body of `POST /apply`.
    pub objects: Map<String, Value>,
    /// Whether the objects that it does not list are deleted.
    pub prune: bool,
}

impl ObjectsFile {
    /// Applies the file like [`Admin::apply_objects_file`].
    #[inline(never)]
    pub fn apply<'a>(self, admin: &'a Admin, digest: &'a str) -> BoxFuture<'a, Result<Value, AdminError>> {
        Box::pin(async move {
            let caller = Administrator::of_node(&**admin.replica()?, "the objects file changed")?;
            let query = ApplyQuery { prune: self.prune, ..ApplyQuery::default() };
            let response = apply_document(admin, &caller, self.source, query, self.objects.into()).await?;
            let applied = action("apply", OBJECTS_FILE, &json!({ "sha256": digest }));
            admin.commit_note(caller.note([applied]), CONSENSUS_TIMEOUT).await?;
            Ok(response.warnings.into())
        })
    }

    /// Returns whether a key has a secret that the cluster lacks, although it has applied the file.
    #[inline(never)]
    pub fn has_new_secret(mut self, admin: &Admin) -> BoxFuture<'_, Result<bool, AdminError>> {
        let is_new = |key: &Value| {
            let catalog = admin.replica().ok()?.catalog().read();
            Some(catalog.key(catalog.identify(key["secret"].as_str()?.trim())?.0).is_none())
        };
        let mut keys = self.objects.get("keys").and_then(Value::as_array).into_iter().flatten();
        if !keys.any(|key| is_new(key) == Some(true)) {
            return Box::pin(std::future::ready(Ok(false)));
        }
        // A key that has expired is never created, so only the plan can tell.
        self.objects.retain(|table, _| table == "keys");
        Box::pin(async move {
            let caller = Administrator::of_node(&**admin.replica()?, "")?;
            // Otherwise an older release has applied the file, and the new secret would become a second key.
            let is_remembered = self.is_remembered(admin)?;
            let query = ApplyQuery { dry_run: true, ..ApplyQuery::default() };
            let plan = apply_document(admin, &caller, self.source, query, self.objects.into()).await?;
            let mut of_keys = plan.changes.iter().filter(|it| it.object.starts_with("key "));
            match of_keys.find(|it| ["create", "rotate"].contains(&it.action.as_str())) {
                Some(change) if !is_remembered => Err(AdminError::Unsafe(format!(
                    "{} has a new secret: add the `id` of the key whose secret it replaces to the file",
                    change.object
                ))),
                change => Ok(change.is_some()),
            }
        })
    }

    /// Makes the cluster remember the fields of the file, if it was applied before an upgrade was finalized.
    /// Otherwise its first edit could neither drop a field nor rotate a key.
    #[inline(never)]
    pub fn declare(self, admin: &Admin) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move {
            if self.is_remembered(admin)? {
                return Ok(());
            }
            let caller = Administrator::of_node(&**admin.replica()?, "")?;
            declare_document(admin, &caller, self.source, self.objects.into()).await
        })
    }

    fn is_remembered(&self, admin: &Admin) -> Result<bool, AdminError> {
        let catalog = admin.replica()?.catalog().read();
        Ok(catalog.declarations().values().flatten().any(|it| it.source == self.source))
    }
}

impl Admin {
    /// Applies the objects of a file as `POST /apply` does, and notes the file's digest in the audit log.
    /// Returns the warnings.
    ///
    /// # Errors
    /// The objects are invalid, or the cluster cannot store them now.
    pub async fn apply_objects_file(
        &self,
        objects: Map<String, Value>,
        digest: &str,
        prune: bool,
    ) -> Result<Value, AdminError> {
        ObjectsFile { source: String::new(), objects, prune }.apply(self, digest).await
    }

    /// Returns the digests of the applied files that the audit log still has, with their times, newest first.
    ///
    /// # Errors
    /// This node cannot catch up with the cluster.
    pub async fn applied_objects_files(&self) -> Result<Vec<(String, LogTime)>, AdminError> {
        self.catch_up().await?;
        let Some(log) = self.replica()?.audit_log() else { return Ok(Vec::new()) };
        let log = log.read();
        let applied = log.entries().filter(|entry| entry.change.object == OBJECTS_FILE);
        let digest = |after| Some(serde_json::from_str::<Value>(after).ok()?["sha256"].as_str()?.to_owned());
        let mut files: Vec<_> =
            applied.filter_map(|entry| Some((digest(&entry.change.after)?, entry.at))).collect();
        // A renewed entry does not change the time at which its file was applied.
        files.dedup_by(|renewed, first| renewed.0 == first.0);
        files.reverse();
        Ok(files)
    }

    /// Repeats the latest file's entry once it is in the older half of a long audit log. If the log dropped it,
    /// the next leader would apply the unchanged file again, and undo later changes.
    ///
    /// # Errors
    /// The cluster cannot store the entry now.
    pub async fn renew_objects_file_entry(&self) -> Result<(), AdminError> {
        let replica = self.replica()?;
        let outdated = replica.audit_log().and_then(|log| {
            let log = log.read();
            let mut entries = log.entries().rev().enumerate();
            let (newer, entry) = entries.find(|(_, entry)| entry.change.object == OBJECTS_FILE)?;
            (newer > entries.count().max(RENEWAL_DISTANCE_MIN)).then(|| entry.change.clone())
        });
        let Some(change) = outdated else { return Ok(()) };
        let caller = Administrator::of_node(&**replica, "the objects file is unchanged")?;
        let change = quorate_audit::Change { action: "keep".to_owned(), ..change };
        self.commit_note(caller.note([change]), CONSENSUS_TIMEOUT).await
    }

    /// Makes `secret` an admin key, for an operator who has lost all others. It is safe to repeat.
    ///
    /// # Errors
    /// The secret is not the text of a key, or the cluster cannot store it now.
    pub async fn create_recovery_key(&self, secret: &Secret<String>, reason: &str) -> Result<(), AdminError> {
        self.catch_up().await?;
        let replica = self.replica()?;
        let id =
            ApiKeyText::parse_id(secret.expose()).map_err(|error| AdminError::Body(error.to_string()))?;
        let digest = replica.catalog().read().digest(secret.expose()).ok_or(AdminError::NotInitialised)?;
        if replica.catalog().read().key(id).is_some() {
            return Ok(());
        }
        let caller = Administrator::of_node(&**replica, reason)?;
        let spec = KeySpec { label: Text::parse("recovered").ok(), ..KeySpec::default() };
        let change = Change::CreateKey(NewKey { id, role: Role::Admin, spec, digest });
        self.commit_catalog(&caller, vec![change]).await.map(drop)
    }
}
