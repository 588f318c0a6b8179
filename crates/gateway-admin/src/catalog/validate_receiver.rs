//! The checks of an alert receiver that need its plain secrets or DNS, and so cannot run in the catalogue.

use crate::error::AdminError;
use crate::state::Admin;
use quorate_catalog::ReceiverSpec;

/// Checks a receiver before its secrets are encrypted. An error begins with `path` and the field.
pub(crate) async fn validate_receiver(
    admin: &Admin,
    spec: &ReceiverSpec,
    path: &str,
) -> Result<(), AdminError> {
    let invalid = |problem: String| AdminError::Body(format!("{path}{problem}"));
    spec.check().map_err(invalid)?;
    // The node would decrypt any ciphertext, such as a provider's from a backup, and send it to the team.
    if let Some((field, _)) = spec.credentials().find(|(_, it)| it.encryption_key().is_some()) {
        return Err(invalid(format!("{field}: give the value, not a ciphertext")));
    }
    let before = admin.replica()?.catalog().read().receivers().get(&spec.name).cloned();
    let before = before.as_ref().map(|it| &it.spec);
    let spec = spec.clone().unmasked(before).map_err(invalid)?;
    if before == Some(&spec) {
        return Ok(());
    }
    admin.alert_sender()?.check(&spec).await.map_err(invalid)
}
