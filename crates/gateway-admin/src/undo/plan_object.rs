//! Plans the opposite of a change to a named object, a key or the cluster's settings. Pure.

use super::history::History;
use super::recorded::{NO_SETTING, Target};
use super::refusal::Refusal;
use crate::audit_entries::{fields, key_fields, pin_to_current};
use crate::catalog::key_request_bodies::parse_expiry;
use crate::catalog::kinds::Kind;
use crate::configuration::plan::try_changes;
use crate::error::AdminError;
use crate::request::body::deserialize;
use quorate_access::Rights;
use quorate_catalog::internal::{ExtraChanges, OptionKind, Options, Spec};
use quorate_catalog::{
    AccessChange, ApiKey, Catalog, Change, Expected, KeySpec, ModelSpec, PromptEdit, Role,
};
use quorate_domain::{LogTime, Name, Subject};
use serde_json::{Value, json};

/// Returns the changes that undo the entry, authorised and tied to the versions in `catalog`.
pub(super) fn plan(
    catalog: &Catalog,
    rights: &Rights,
    history: &History<'_>,
) -> Result<(Vec<Change>, ExtraChanges), Refusal> {
    let (mut change, extra) = match &history.change.target {
        Target::Named(kind, name) => named(catalog, history, kind, name)?,
        Target::Key(id) => {
            let key = catalog.key(*id).filter(|it| !it.is_revoked()).ok_or_else(|| history.changed())?;
            match history.change.action {
                "update" => key_settings(catalog, history, &key)?,
                _ => (key_switch(history, &key, rights.role)?, ExtraChanges::default()),
            }
        }
        Target::Cluster => {
            let current = fields(&catalog.options_of(&Subject::Cluster));
            let options: Options = deserialize(history.restore(current)?.unwrap_or_default().into())?;
            return Ok((Vec::new(), ExtraChanges::from([(Subject::Cluster, options)])));
        }
        Target::Budget(_) | Target::SoftBudget(_) | Target::Other => {
            return Err(Refusal::Irreversible(history.entry.number, NO_SETTING));
        }
    };
    pin_to_current(catalog, &mut change);
    if rights.role != Role::Admin {
        rights.sign(catalog, &mut change);
    }
    rights.check_change(catalog, &change).map_err(AdminError::from)?;
    rights.check_extra_changes(catalog, &catalog.effective_changes(&extra)).map_err(AdminError::from)?;
    Ok((vec![change], extra))
}

/// Applies changes to a copy of the catalogue, and returns a warning for each effect that no undo takes back.
pub(super) fn side_effects(
    trial: &mut Catalog,
    changes: Vec<Change>,
    extra: ExtraChanges,
    now: LogTime,
) -> Result<Vec<String>, AdminError> {
    let n_revoked = |catalog: &Catalog| catalog.keys().values().filter(|it| it.is_revoked()).count();
    let n_before = n_revoked(trial);
    let transfers = try_changes(trial, changes, extra, now).map_err(AdminError::Catalog)?;
    let effects = [
        (
            n_revoked(trial) > n_before,
            "the move revokes the keys that the user's present admins created, permanently",
        ),
        (!transfers.is_empty(), "the change of organisation restarts or deletes the budgets of what moves"),
    ];
    Ok(effects.into_iter().filter(|(happens, _)| *happens).map(|(_, text)| text.to_owned()).collect())
}

/// Returns what the undo leaves behind, and which files would make the change again.
pub(super) fn warnings(catalog: &Catalog, history: &History<'_>) -> Vec<String> {
    let change = &history.change;
    let remark = match (change.action, change.kind()) {
        ("delete", "mcp-server") => {
            Some("the approvals of its tools and the logins of its users do not come back")
        }
        ("update", "prompt") if change.after.len() > 1 => {
            Some("the added version stays, and is still the latest")
        }
        _ => None,
    };
    let is_changed = |pointer: &String| match (change.action, pointer.split('/').nth(1).unwrap_or_default()) {
        ("update", field) => change.after.contains_key(field),
        ("disable" | "enable", field) => field == "disabled",
        (action, _) => action == "create",
    };
    let files = catalog.declarations().get(&history.entry.change.object).into_iter().flatten();
    let files = files.filter(|it| it.is_listed && it.fields.keys().any(is_changed)).map(|it| {
        format!(
            "the file {} manages this, so its next apply overwrites the undo unless they agree",
            it.source
        )
    });
    files.chain(remark.map(str::to_owned)).collect()
}

fn named(
    catalog: &Catalog,
    history: &History<'_>,
    kind: &Kind,
    name: &Name,
) -> Result<(Change, ExtraChanges), Refusal> {
    if kind.name == "prompt" {
        return Ok((prompt(catalog, history, name)?, ExtraChanges::default()));
    }
    // The log has a model as it is stored, with the prices that a file leaves out.
    let is_model = kind.name == "model";
    let current = if is_model {
        let with_options =
            |spec| ModelSpec::add_options(name, catalog, &ExtraChanges::default(), json!(spec));
        catalog.models().get(name).and_then(|it| fields(&with_options(&it.spec)))
    } else {
        (kind.entry)(catalog, name.as_str()).and_then(|it| fields(&it))
    };
    let change = match history.restore(current)? {
        None => (kind.delete)(name.clone()),
        Some(old) if is_model => {
            let mut old = Value::from(old);
            let services =
                [(ModelSpec::id(name.clone()), deserialize(OptionKind::MODEL.take(&mut old))?)].into();
            let change = Change::PutModel { expected: Expected::Any, spec: deserialize(old)? };
            return Ok((change, ExtraChanges { services, ..ExtraChanges::default() }));
        }
        Some(old) => return Ok((kind.read)(old.into())?),
    };
    Ok((change, ExtraChanges::default()))
}

fn prompt(catalog: &Catalog, history: &History<'_>, name: &Name) -> Result<Change, Refusal> {
    let spec = &catalog.prompts().get(name).ok_or_else(|| history.changed())?.spec;
    let (name, expected) = (name.clone(), Expected::Any);
    let Some((label, old)) = history.change.moved_label() else {
        // The entry created the prompt. The text of a later version could not be restored.
        return if spec.latest() == 1 {
            Ok(Change::DeletePrompt { expected, name })
        } else {
            Err(history.changed())
        };
    };
    let current = json!(spec.labels.get(&label).map(|it| &it.versions));
    if history.change.after.get(&format!("labels.{label}")) != Some(&current) {
        return Err(history.changed());
    }
    let edit = match serde_json::from_value(old.clone()) {
        Ok(Some(versions)) => PromptEdit::Label(label, versions),
        Ok(None) => PromptEdit::DeleteLabel(label),
        Err(error) => return Err(AdminError::Failed(error.to_string()).into()),
    };
    Ok(Change::EditPrompt { expected, name, edit })
}

fn key_settings(
    catalog: &Catalog,
    history: &History<'_>,
    key: &ApiKey,
) -> Result<(Change, ExtraChanges), Refusal> {
    let subject = Subject::Key(key.id);
    let current =
        key_fields(&key.spec).and_then(|it| fields(&catalog.options_of(&subject).added_to(it.into())));
    let mut old = Value::from(history.restore(current)?.unwrap_or_default());
    let options: Options = deserialize(Options::take_from_key(&mut old))?;
    let expiry = old["expires_at"].take();
    let expires_at = if history.change.before.contains_key("expires_at") {
        expiry.as_str().map(parse_expiry).transpose().map_err(AdminError::Body)?
    } else {
        key.spec.expires_at
    };
    let spec = KeySpec { expires_at, ..deserialize(old)? };
    Ok((
        Change::UpdateKey { id: key.id, expected: Expected::Any, spec },
        ExtraChanges::from([(subject, options)]),
    ))
}

fn key_switch(history: &History<'_>, key: &ApiKey, role: Role) -> Result<Change, Refusal> {
    let action = history.change.action;
    let has_disabled = action == "disable";
    if key.spec.disabled_by.is_some() != has_disabled {
        return Err(history.changed());
    }
    // A repeated call gets an entry too.
    let previous = history.previous(|it| matches!(it.action, "disable" | "enable"));
    if let Some(first) = previous.filter(|it| it.change.action == action) {
        return Err(Refusal::Conflict(format!(
            "entry {} had already {action}d key {}",
            first.number, key.id
        )));
    }
    Ok(AccessChange::SetDisabled { id: key.id, expected: Expected::Any, by: (!has_disabled).then_some(role) }
        .into())
}
