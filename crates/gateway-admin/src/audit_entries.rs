//! Describes catalogue changes for the audit log, by the fields that they change. Pure.

use quorate_audit::Change as Described;
use quorate_catalog::internal::{AgentLoginEdit, DetailChange, DetailEdit, ExtraChanges, PriceEdit, Spec};
use quorate_catalog::learning::LearningEdit;
use quorate_catalog::{
    AccessChange, Catalog, Change, Expected, GuardrailSpec, KeySpec, McpEdit, McpServerSpec, ModelSpec,
    NewKey, OrganisationSpec, PromptEdit, PromptSpec, ProviderSpec, ReceiverSpec, RouteSpec, TeamSpec, Text,
    UserSpec,
};
use quorate_domain::{Name, Subject};
use serde::Serialize;
use serde_json::{Map, Value, json};

/// A larger value is replaced by a remark, so that one change cannot push the others out of the log.
const VALUE_BYTES_MAX: usize = 8 << 10;
const BULK_MIN: usize = 50;
/// The start of the reason of the entries that replace a model.
pub(crate) const REPLACEMENT_REASON_START: &str = "replacement of model ";

/// The fields of an object, or `None` if it does not exist.
pub(crate) type Fields = Option<Map<String, Value>>;

/// Describes the step from `before` to `after`. Returns `None` if nothing changes.
pub(crate) fn difference(object: String, before: Fields, after: Fields) -> Option<Described> {
    let is_changed = |name: &str, before: &Map<_, _>, after: &Map<_, _>| before.get(name) != after.get(name);
    difference_by(object, before, after, is_changed)
}

fn difference_by(
    object: String,
    mut before: Fields,
    mut after: Fields,
    is_changed: impl Fn(&str, &Map<String, Value>, &Map<String, Value>) -> bool,
) -> Option<Described> {
    let action = match (&mut before, &mut after) {
        (None, None) => return None,
        (None, Some(_)) => "create",
        (Some(_), None) => "delete",
        (Some(old), Some(new)) => {
            let changed: Vec<_> =
                old.keys().chain(new.keys()).filter(|name| is_changed(name, old, new)).cloned().collect();
            let only_changed = |all: &Map<_, _>| {
                changed.iter().map(|it| (it.clone(), all.get(it).cloned().unwrap_or_default())).collect()
            };
            (*old, *new) = (only_changed(old), only_changed(new));
            (!changed.is_empty()).then_some("update")?
        }
    };
    let text = |fields: Fields| {
        let is_shown = |(_, value): &(String, Value)| action == "update" || !value.is_null();
        fields
            .map(|fields| to_text(&Value::Object(fields.into_iter().filter(is_shown).collect())))
            .unwrap_or_default()
    };
    Some(Described { action: action.to_owned(), object, before: text(before), after: text(after) })
}

/// Folds a bulk creation of keys, users or budgets into one entry each, so that an import does not empty the log.
pub(crate) fn summarise(mut changes: Vec<Described>) -> Vec<Described> {
    for kind in ["key", "user", "budget"] {
        let is_new =
            |change: &Described| change.action == "create" && change.object.split(' ').next() == Some(kind);
        if changes.iter().filter(|change| is_new(change)).count() > BULK_MIN {
            let new: Vec<_> = changes.extract_if(.., |change| is_new(change)).collect();
            let range = json!({ "first": new[0].object, "last": new[new.len() - 1].object });
            changes.push(action("create", format!("{} {kind}s", new.len()), &range));
        }
    }
    changes
}

/// Describes an action that has no state before it.
pub(crate) fn action(action: &str, object: impl Into<String>, details: &Value) -> Described {
    let after = if details.is_null() { String::new() } else { to_text(details) };
    Described { action: action.to_owned(), object: object.into(), before: String::new(), after }
}

fn to_text(value: &Value) -> String {
    let text = value.to_string();
    if text.len() <= VALUE_BYTES_MAX { text } else { json!({ "omitted_bytes": text.len() }).to_string() }
}

pub(crate) fn fields(value: &impl Serialize) -> Fields {
    serde_json::from_value(serde_json::to_value(value).ok()?).ok()
}

/// Describes a change of a user. Of one that stands for an end user, it hides the id and the alias.
fn user(catalog: &Catalog, name: &Name, new: Option<&UserSpec>) -> Option<Described> {
    let specs = [catalog.users().get(name).map(|old| &old.spec), new];
    let [before, after] = specs.map(|spec| {
        let mut spec = spec?.clone();
        if spec.organisation.as_ref().is_some_and(|it| it.as_str() == Catalog::SHARED_END_USERS) {
            for text in [&mut spec.description, &mut spec.display_name] {
                *text = text.take().and(Text::parse("***").ok());
            }
        }
        fields(&spec)
    });
    let [old, new] = specs.map(|spec| spec.and_then(fields).unwrap_or_default());
    difference_by(format!("user {name}"), before, after, |field, _, _| old.get(field) != new.get(field))
}

/// Describes a change without knowing the version that it replaces.
pub(crate) fn unpinned_change(change: &Change, extra: &ExtraChanges) -> Described {
    match catalog_change(&Catalog::default(), change, extra) {
        Some(described) if described.action == "create" => {
            Described { action: "write".to_owned(), ..described }
        }
        Some(described) => described,
        None => action("delete", change.to_string().trim_start_matches("delete "), &Value::Null),
    }
}

/// Describes all changes of a command that have an effect.
pub(crate) fn catalog_changes(catalog: &Catalog, changes: &[Change], extra: &ExtraChanges) -> Vec<Described> {
    let of_objects = changes.iter().filter_map(|change| catalog_change(catalog, change, extra));
    of_objects
        .chain(cluster_change(catalog, extra))
        .chain(extra.prices.as_ref().filter(|edit| !edit.is_part).and_then(|edit| price_edit(catalog, edit)))
        .chain(extra.learning.as_deref().and_then(uploaded_examples))
        .chain(extra.agent_login.as_ref().and_then(|(id, edit)| agent_login_edit(catalog, *id, edit)))
        .collect()
}

/// Describes a file of examples when it takes effect.
fn uploaded_examples(DetailChange { route, edit, .. }: &DetailChange) -> Option<Described> {
    let takes_effect = matches!(edit, DetailEdit::Cover { upload: Some(_), .. });
    takes_effect.then(|| action("upload examples of", format!("route {route}"), &Value::Null))
}

/// Describes the start or the end of an agent's login. Its refreshes would fill the audit log.
fn agent_login_edit(
    catalog: &Catalog,
    id: quorate_domain::KeyId,
    edit: &AgentLoginEdit,
) -> Option<Described> {
    let login = match edit {
        AgentLoginEdit::Start(login) => &**login,
        AgentLoginEdit::End => catalog.agent_logins().get(id)?,
        AgentLoginEdit::Exchange { .. } => return None,
    };
    let details = json!({ "user": login.user, "client": login.client.name });
    Some(action(edit.action(), format!("agent-login {id}"), &details))
}

/// Describes an edit of the model catalogue, unless it only stages entries or notes the time of a load.
fn price_edit(catalog: &Catalog, last_part: &PriceEdit) -> Option<Described> {
    let edit = last_part.after(catalog.prices().staged.clone());
    let details = json!({
        "source": edit.source,
        "entries_changed": edit.entries.len(),
        "entries_waiting": edit.pending.values().flatten().count(),
        "first_entries": Vec::from_iter(edit.entries.keys().take(BULK_MIN)),
        "models": Vec::from_iter(edit.models.keys().take(BULK_MIN)),
    });
    (edit.entries.len() + edit.pending.len() > 0).then(|| action(&edit.action, "prices", &details))
}

/// Describes the change of the cluster's options, if there is one.
pub(crate) fn cluster_change(catalog: &Catalog, extra: &ExtraChanges) -> Option<Described> {
    with_options(
        catalog,
        extra,
        &Subject::Cluster,
        "cluster".to_owned(),
        [Some(Map::new()), Some(Map::new())],
    )
}

/// Describes the step between two versions of an object, with its options among its fields.
fn with_options(
    catalog: &Catalog,
    extra: &ExtraChanges,
    subject: &Subject,
    object: String,
    [before, after]: [Fields; 2],
) -> Option<Described> {
    let old = catalog.options_of(subject);
    let new = extra.options.get(subject).unwrap_or(&old);
    let [before, after] = [(before, &old), (after, new)]
        .map(|(spec, options)| serde_json::from_value(options.added_to(spec?.into())).ok());
    difference(object, before, after)
}

/// Describes a put or a deletion. It shows masked fields and options, but compares their real values.
fn named<S: Spec>(
    catalog: &Catalog,
    extra: &ExtraChanges,
    name: &Name,
    new: Option<&S>,
) -> Option<Described> {
    let (old, unchanged) = (S::table(catalog).get(name).map(|old| &old.spec), ExtraChanges::default());
    let unmasked = new.and_then(|new| new.with_secrets_of(old));
    let render = |spec: &S, extra: &ExtraChanges| -> Fields {
        S::add_options(name, catalog, extra, crate::json_response::to_json(spec))
            .as_object_mut()
            .map(std::mem::take)
    };
    let versions = [(old, &unchanged), (unmasked.as_ref().or(new), extra)];
    let [real_old, real_new] =
        versions.map(|(spec, extra)| spec.and_then(|it| render(it, extra)).unwrap_or_default());
    let [before, after] = versions.map(|(spec, extra)| render(&spec?.masked(), extra));
    let object = S::id(name.clone()).to_string();
    difference_by(object, before, after, |field, _, _| real_old.get(field) != real_new.get(field))
}

/// Describes a change against the catalogue that it will be applied to. Returns `None` if it changes nothing.
pub(crate) fn catalog_change(catalog: &Catalog, change: &Change, extra: &ExtraChanges) -> Option<Described> {
    let key = |id| catalog.key(id);
    match change {
        Change::PutProvider { spec, .. } => named(catalog, extra, &spec.name, Some(spec)),
        Change::DeleteProvider { name, .. } => named::<ProviderSpec>(catalog, extra, name, None),
        Change::PutModel { spec, .. } => named(catalog, extra, &spec.name, Some(spec)),
        Change::DeleteModel { name, .. } => named::<ModelSpec>(catalog, extra, name, None),
        Change::PutRoute { spec, .. } => named(catalog, extra, &spec.name, Some(spec)),
        Change::DeleteRoute { name, .. } => named::<RouteSpec>(catalog, extra, name, None),
        Change::PutOrganisation { spec, .. } => named(catalog, extra, &spec.name, Some(spec)),
        Change::DeleteOrganisation { name, .. } => named::<OrganisationSpec>(catalog, extra, name, None),
        Change::PutTeam { spec, .. } => named(catalog, extra, &spec.name, Some(spec)),
        Change::DeleteTeam { name, .. } => named::<TeamSpec>(catalog, extra, name, None),
        Change::PutUser { spec, .. } => user(catalog, &spec.name, Some(spec)),
        Change::DeleteUser { name, .. } => user(catalog, name, None),
        Change::CreateKey(NewKey { id, role, spec, .. }) => {
            let mut new = key_fields(spec)?;
            new.insert("role".to_owned(), json!(role));
            with_options(catalog, extra, &Subject::Key(*id), format!("key {id}"), [None, Some(new)])
        }
        Change::UpdateKey { id, spec, .. } => {
            let versions = [key(*id).and_then(|old| key_fields(&old.spec)), key_fields(spec)];
            with_options(catalog, extra, &Subject::Key(*id), format!("key {id}"), versions)
        }
        Change::RotateKey { id, overlap, .. } => {
            Some(action("rotate", format!("key {id}"), &json!({ "overlap_ms": overlap })))
        }
        Change::RevokeKey { id, .. } => (!key(*id).is_some_and(|old| old.is_revoked()))
            .then(|| action("revoke", format!("key {id}"), &Value::Null)),
        Change::PutGuardrail { spec, .. } => named(catalog, extra, &spec.name, Some(spec)),
        Change::DeleteGuardrail { name, .. } => named::<GuardrailSpec>(catalog, extra, name, None),
        Change::PutReceiver { spec, .. } => named(catalog, extra, &spec.name, Some(spec)),
        Change::DeleteReceiver { name, .. } => named::<ReceiverSpec>(catalog, extra, name, None),
        Change::PutMcpServer { spec, .. } => named(catalog, extra, &spec.name, Some(spec)),
        Change::DeleteMcpServer { name, .. } => named::<McpServerSpec>(catalog, extra, name, None),
        Change::EditMcpServer { name, edit } => Some(mcp_edit(name, edit)),
        Change::EditLearning { route, edit, .. } => learning_edit(route, edit),
        Change::EditPrompt { name, edit, .. } => prompt(catalog, name, Some(edit)),
        Change::DeletePrompt { name, .. } => prompt(catalog, name, None),
        Change::Access(change) => access(catalog, change),
        Change::PurgeCache { target } => {
            let object = target.as_ref().map_or_else(|| "cache".to_owned(), |it| format!("cache of {it}"));
            Some(action("purge", object, &Value::Null))
        }
    }
}

/// Leaves out the examples and the weights.
fn learning_edit(route: &Name, edit: &LearningEdit) -> Option<Described> {
    let details = match edit {
        LearningEdit::Report(_) | LearningEdit::Upload { is_first: false, .. } => return None,
        LearningEdit::Publish { router, .. } => json!({ "examples": router.inputs.examples }),
        LearningEdit::RollBack(version) => json!({ "version": version }),
        LearningEdit::Upload { .. } | LearningEdit::Retreat => Value::Null,
    };
    Some(action(edit.action(), format!("route {route}"), &details))
}

/// Leaves out digests, and the personal data of profiles.
fn access(catalog: &Catalog, change: &AccessChange) -> Option<Described> {
    let details = match change {
        AccessChange::Enrol { login_name, user, .. }
            if catalog.access().login_names.get(login_name) == Some(user) =>
        {
            return None;
        }
        AccessChange::Enrol { login_name, home, .. } => {
            json!({ "login_name": login_name, "team": home.team, "organisation": home.organisation })
        }
        AccessChange::EditGroup { group, removed, .. } => {
            json!({ "name": group.name, "added": group.members, "removed": removed })
        }
        AccessChange::CreateTokenKey(_, key) => json!({ "owner": key.spec.owner, "label": key.spec.label }),
        AccessChange::Link { user, link, .. } => {
            let person = link.as_ref().map(|it| &it.person);
            (catalog.link(user).map(|it| &it.person) != person).then(|| json!(person))?
        }
        AccessChange::Move { home, .. } => json!({ "team": home.team, "organisation": home.organisation }),
        AccessChange::Invite(it) => {
            let expires_at = crate::json_response::time(it.expires_at);
            json!({ "user": it.user, "team": it.team, "role": it.key.role, "expires_at": expires_at })
        }
        AccessChange::PutProfile { .. }
        | AccessChange::AcceptInvitation(_)
        | AccessChange::WithdrawInvitation(_)
        | AccessChange::SetCreator(..)
        | AccessChange::DeleteProfile(_)
        | AccessChange::SetActive(..)
        | AccessChange::DeleteGroup(_)
        | AccessChange::LogIn(..)
        | AccessChange::LogOut(_)
        | AccessChange::SetDisabled { .. }
        | AccessChange::RequireEncryption(_) => Value::Null,
    };
    let (verb, object) = change.describe();
    Some(action(verb, object, &details))
}

/// Returns the audit log's note of changes that a node makes for an actor.
#[must_use]
pub fn audit_note(catalog: &Catalog, actor: String, changes: &[Change]) -> quorate_audit::Note {
    let changes = catalog_changes(catalog, changes, &ExtraChanges::default());
    quorate_audit::Note { actor, reason: String::new(), changes }
}

/// Lists each version and label as a field. Versions never change, so their text is left to the catalogue.
fn prompt(catalog: &Catalog, name: &Name, edit: Option<&PromptEdit>) -> Option<Described> {
    let outline = |spec: &PromptSpec| {
        let versions = spec.versions.keys().map(|number| (format!("versions.{number}"), json!(true)));
        let labels =
            spec.labels.iter().map(|(name, label)| (format!("labels.{name}"), json!(label.versions)));
        versions.chain(labels).chain([("description".to_owned(), json!(spec.description))]).collect()
    };
    let (object, old) = (format!("prompt {name}"), catalog.prompts().get(name).map(|old| &old.spec));
    let base = || old.cloned().unwrap_or_else(|| PromptSpec::empty(name.clone()));
    match edit.map(|edit| base().edited(edit.clone())).transpose() {
        Ok(new) => difference(object, old.map(outline), new.as_ref().map(outline)),
        // The edit may be valid against a version that this catalogue does not have.
        Err(_) => Some(action("write", object, &json!(edit))),
    }
}

pub(crate) fn key_fields(spec: &KeySpec) -> Fields {
    let mut all = fields(spec)?;
    all.remove("disabled_by");
    all.remove("created_by");
    all.insert("expires_at".to_owned(), json!(spec.expires_at.map(crate::json_response::time)));
    Some(all)
}

fn mcp_edit(name: &Name, edit: &McpEdit) -> Described {
    let details = match edit {
        McpEdit::ObserveTools(tools) => json!({ "tools": tools.keys().collect::<Vec<_>>() }),
        McpEdit::ApproveTools(digests) => json!({ "tools": digests }),
        McpEdit::PutGrant { key, .. } | McpEdit::ClaimRefresh(key, _) | McpEdit::DeleteGrant(key, _) => {
            json!({ "key": key })
        }
        McpEdit::SetDataKey { .. } => Value::Null,
    };
    action(edit.action(), format!("mcp-server {name}"), &details)
}

/// Makes an unconditional write apply only to the version that this node has. Returns `false` if the write names
/// another version, which this node may not have applied yet.
pub(crate) fn pin_to_current(catalog: &Catalog, change: &mut Change) -> bool {
    let Some((expected, current)) = change.preconditions(catalog) else { return true };
    if *expected == Expected::Any {
        *expected = current;
    }
    *expected == current
}
