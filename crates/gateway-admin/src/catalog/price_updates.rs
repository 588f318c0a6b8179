//! Completes written objects before they are proposed: models from the model catalogue, and encrypted secrets.

use crate::auth::caller::Administrator;
use crate::catalog::validate_receiver::validate_receiver;
use crate::error::AdminError;
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use quorate_catalog::Change;
use quorate_catalog::internal::ExtraChanges;
use quorate_domain::Revision;

pub(crate) async fn complete_and_commit(
    admin: &Admin,
    caller: &Administrator,
    changes: Vec<Change>,
    extra: &ExtraChanges,
) -> Result<Revision, AdminError> {
    for change in &changes {
        let Change::PutReceiver { spec, .. } = change else { continue };
        admin.catch_up().await?;
        // The rights come first, because the other errors describe the stored receiver.
        caller.rights.check_change(&admin.replica()?.catalog().read(), change)?;
        validate_receiver(admin, spec, "").await?;
        if spec.kind == quorate_catalog::ReceiverKind::Email {
            admin
                .replica()?
                .catalog()
                .read()
                .mail_server(spec)
                .map_err(|it| AdminError::Body(it.to_owned()))?;
        }
    }
    admin.commit_extended(caller, complete(admin, changes, extra).await?, extra).await
}

/// Compiles the guardrails among the changes, encrypts credentials, completes the models, and adds those that routes imply.
pub(crate) async fn complete(
    admin: &Admin,
    changes: Vec<Change>,
    extra: &ExtraChanges,
) -> Result<Vec<Change>, AdminError> {
    let mut changes = validate_guardrails(changes).await?;
    if changes.iter().any(|change| {
        matches!(
            change,
            Change::PutProvider { .. } | Change::PutReceiver { .. } | Change::PutMcpServer { .. }
        )
    }) {
        admin.catch_up().await?;
        admin.security.keyring.encrypt_changes(&admin.replica()?.catalog().read(), &mut changes)?;
    }
    if !changes.iter().any(|change| matches!(change, Change::PutModel { .. } | Change::PutRoute { .. })) {
        return Ok(changes);
    }
    let replica = admin.replica()?;
    // The provider may have been written through another node a moment ago.
    replica.read_barrier(CONSENSUS_TIMEOUT).await?;
    let level = replica.membership().read().level();
    let changes = quorate_prices::internal::prepare_with(&replica.catalog().read(), &changes, extra, level);
    changes.map_err(|error| AdminError::Body(error.to_string()))
}

/// Compiling patterns can take too long for a thread that also serves requests.
async fn validate_guardrails(changes: Vec<Change>) -> Result<Vec<Change>, AdminError> {
    if !changes.iter().any(|change| matches!(change, Change::PutGuardrail { .. })) {
        return Ok(changes);
    }
    let validated = tokio::task::spawn_blocking(move || {
        for change in &changes {
            if let Change::PutGuardrail { spec, .. } = change {
                quorate_guardrails::validate(spec).map_err(AdminError::Body)?;
            }
        }
        Ok(changes)
    });
    validated.await.map_err(|error| AdminError::Failed(error.to_string()))?
}
