//! Applies the file of `[apply]` whenever it changes. Only the leader does, because the nodes' copies of a
//! ConfigMap change at different times.

use crate::{ApplySettings, ConfigFile, resolve};
use anyhow::anyhow;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_domain::{LogTime, Secret, Span};
use quorate_gateway::admin::Admin;
use quorate_gateway::admin::internal::{ObjectsFile, report_objects_file, source_of};
use quorate_gateway::replica::Replica;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The polls to skip after a failure. The cause may pass, as a missing secret or a lost quorum does.
const POLLS_BETWEEN_RETRIES: u32 = 5;

/// Registers the gauge that is 1 while the file cannot be applied.
pub(crate) fn register_gauge(registry: &mut Registry) -> Gauge {
    let failed = Gauge::default();
    let help = "Whether this node leads and cannot apply the file of `[apply]`";
    registry.register("apply_failed", help, failed.clone());
    failed
}

/// Runs until it is dropped.
pub(crate) async fn run(
    settings: ApplySettings,
    admin: Arc<Admin>,
    replica: Arc<dyn Replica>,
    failed: Gauge,
) {
    let (mut handled, mut logged) = (None, None);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let is_leader = replica.status().leader == Some(replica.node());
        let result = if is_leader {
            let level = replica.membership().read().level();
            apply_if_changed(&settings, &admin, level, &mut handled).await.map_err(|error| error.to_string())
        } else {
            handled = None;
            Ok(())
        };
        failed.set(result.is_err().into());
        report_objects_file(&admin, result.clone().err());
        if let Err(error) = &result {
            if logged.as_ref() != Some(error) {
                tracing::error!(error, file = %settings.file.display(), "cannot apply the objects file");
            }
            tokio::time::sleep(POLL_INTERVAL * POLLS_BETWEEN_RETRIES).await;
        }
        logged = result.err();
    }
}

/// The file that this leader has last dealt with.
struct Handled {
    /// Its digest and modification time.
    version: (String, LogTime),
    /// The cluster's format level then.
    level: u32,
    /// The reference of each key's secret, with its value then.
    secrets: Vec<(String, Option<Secret<String>>)>,
}

async fn apply_if_changed(
    settings: &ApplySettings,
    admin: &Admin,
    level: u32,
    handled: &mut Option<Handled>,
) -> anyhow::Result<()> {
    let version = version(settings)?;
    let is_current = |it: &Handled| {
        (&it.version, it.level) == (&version, level)
            && it.secrets.iter().all(|(reference, value)| resolve(reference).ok() == *value)
    };
    if handled.as_ref().is_some_and(is_current) {
        return Ok(admin.renew_objects_file_entry().await?);
    }
    let applied = admin.applied_objects_files().await?;
    let was_replaced = handled.as_ref().is_some_and(|it| it.version.0 != version.0);
    let (is_new, mut secrets) = (is_new(&version, &applied, was_replaced), Vec::new());
    if is_new || applied[0].0 == version.0 {
        let text = ConfigFile::read(&settings.file)?;
        let keys = text.tables().get("keys").and_then(Value::as_array).into_iter().flatten();
        secrets.extend(
            keys.filter_map(|key| key["secret"].as_str()).map(|it| (it.to_owned(), resolve(it).ok())),
        );
        let objects = serde_json::from_value(text.objects()?)?;
        let file = ObjectsFile { source: source_of(&settings.file), objects, prune: settings.prune };
        if is_new || file.clone().has_new_secret(admin).await? {
            let warnings =
                file.apply(admin, &version.0).await.map_err(|it| anyhow!(text.locate(&it.to_string())))?;
            tracing::info!(sha256 = version.0, %warnings, "applied the objects file");
        } else {
            file.declare(admin).await?;
        }
    } else {
        tracing::warn!(
            sha256 = version.0,
            "the objects file is an earlier version: touch it to apply it again"
        );
    }
    *handled = Some(Handled { version, level, secrets });
    Ok(())
}

fn version(settings: &ApplySettings) -> std::io::Result<(String, LogTime)> {
    let modified = settings.file.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    let digest = Sha256::digest(std::fs::read(&settings.file)?);
    let digest = digest.iter().map(|byte| format!("{byte:02x}")).collect();
    Ok((digest, LogTime::default().plus(Span::of(modified))))
}

/// Returns whether a file must be applied. `applied` lists the applied files, the newest first.
///
/// Content that was applied before the latest may be an outdated copy on a new leader. It counts as a rollback
/// only if it was written after the latest was applied, or if this leader saw it replace other content. A
/// restored copy may have kept its old time.
fn is_new((digest, modified): &(String, LogTime), applied: &[(String, LogTime)], was_replaced: bool) -> bool {
    match applied.iter().position(|(known, _)| known == digest) {
        None => true,
        Some(0) => false,
        Some(_) => was_replaced || *modified > applied[0].1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rollback_is_applied_but_an_outdated_copy_is_not() {
        let file = |digest: &str, millis| (digest.to_owned(), LogTime::from_millis(millis));
        let applied = [file("b", 20), file("a", 10)];
        let files = [file("c", 5), file("b", 30), file("a", 9), file("a", 21)];
        assert_eq!(files.each_ref().map(|file| is_new(file, &applied, false)), [true, false, false, true]);
        assert_eq!(files.each_ref().map(|file| is_new(file, &applied, true)), [true, false, true, true]);
    }
}
