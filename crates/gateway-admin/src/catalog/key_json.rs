//! Renders keys, without their secrets or digests.

use crate::allowed_models::allowed_models_json;
use crate::catalog::key_request_bodies::KeyInput;
use crate::json_response;
use crate::responses::{KeyMetadata, Stored};
use quorate_access::Rights;
use quorate_catalog::internal::LEVEL_OPTIONS;
use quorate_catalog::{ApiKey, Catalog, KeySpec, KeyState, Owner, Role};
use quorate_domain::{LogTime, Name, Subject};
use serde_json::{Map, Value, json};

pub(crate) type Key = Stored<KeyInput, KeyMetadata>;

/// The restrictions that a new key takes from its creator's, unless the request gives them.
const INHERITED: [&str; 13] = [
    "owner",
    "allowed_models",
    "allowed_addresses",
    "on_revocation",
    "tags",
    "end_user",
    "region",
    "zero_retention",
    "bounds",
    "record_bodies",
    "guardrails",
    "mcp",
    "class",
];

/// The fields of a rendered key that an update cannot change.
pub(super) const READ_ONLY: [&str; 9] = [
    "revision",
    "id",
    "role",
    "state",
    "disabled_by",
    "old_secret_valid_until",
    "revoked_at",
    "created_at",
    "updated_at",
];

/// The fields with the modes that a client key sets or inherits. An update ignores them.
pub(super) const EFFECTIVE_MODES: [&str; 2] = ["effective_bounds_mode", "effective_without_quorum"];

pub(super) fn render(key: &ApiKey, catalog: &Catalog, level: u32, now: LogTime) -> Key {
    let (state, until, revoked_at) = state(key, catalog, now);
    let mut object = catalog.options_of(&Subject::Key(key.id)).added_to(settings(&key.spec));
    if let Value::Object(fields) = &mut object {
        // It is part of the metadata.
        fields.remove("disabled_by");
    }
    let references = [
        ("created_by", key.spec.created_by.as_ref().map(|it| it.subject())),
        ("stopped_by", catalog.stopped_by(key, now).filter(|_| state == "disabled")),
    ];
    for (name, subject) in references.into_iter().filter_map(|(name, subject)| Some((name, subject?))) {
        object[name] = json!(subject.to_string());
    }
    let mut metadata = KeyMetadata {
        id: key.id.get(),
        role: key.role.to_string(),
        state: state.to_owned(),
        old_secret_valid_until: until.map(json_response::time),
        revoked_at: revoked_at.map(json_response::time),
        versioned: json_response::versioned(key.revision, key.created_at, key.updated_at),
        disabled_by: key.spec.disabled_by.map(|role| role.to_string()),
        ..KeyMetadata::default()
    };
    // Below that level, the key may be written back to an older node, which rejects the field.
    if level >= LEVEL_OPTIONS && key.role == Role::Client && !key.is_revoked() {
        metadata.effective_bounds_mode = json!(catalog.bound_mode(key)).as_str().map(str::to_owned);
        metadata.effective_without_quorum = json!(catalog.without_quorum(key)).as_str().map(str::to_owned);
    }
    Key::new(object, metadata)
}

/// Returns what a search for keys looks at.
pub(super) fn search_text(key: &ApiKey, catalog: &Catalog, now: LogTime) -> String {
    let Owner { organisation, team, user } = &key.spec.owner;
    let mut text = format!(
        "{} {} {} {}",
        key.id,
        key.role,
        state(key, catalog, now).0,
        key.spec.label.as_ref().map_or("", |it| it.as_str())
    );
    let mut add = |kind: &str, name: Option<&Name>| {
        text.extend(name.into_iter().flat_map(|name| [kind, name.as_str()]));
    };
    [(" org:", organisation), (" team:", team), (" user:", user)]
        .into_iter()
        .for_each(|(kind, name)| add(kind, name.as_ref()));
    key.spec.tags.iter().for_each(|tag| add(" tag:", Some(tag)));
    text
}

/// Returns the defaults of the keys that a caller creates.
pub(super) fn inherited_fields(rights: &Rights) -> Map<String, Value> {
    let mut own = settings(&rights.ceiling);
    own["owner"]["user"] = json!(rights.scope.tenants().user);
    INHERITED
        .into_iter()
        .filter(|_| rights.role != Role::Admin)
        .map(|name| (name.to_owned(), own[name].take()))
        .collect()
}

/// Returns the state's name, the end of the old secret, and the time of the revocation.
fn state(key: &ApiKey, catalog: &Catalog, now: LogTime) -> (&'static str, Option<LogTime>, Option<LogTime>) {
    match key.state {
        KeyState::Revoked { at } => ("revoked", None, Some(at)),
        KeyState::Active | KeyState::Rotating { .. } if key.has_expired_at(now) => ("expired", None, None),
        KeyState::Active | KeyState::Rotating { .. } if catalog.check_usable(key, now).is_err() => {
            ("disabled", None, None)
        }
        KeyState::Rotating { until, .. } if now < until => ("rotating", Some(until), None),
        KeyState::Active | KeyState::Rotating { .. } => ("active", None, None),
    }
}

pub(crate) fn settings(spec: &KeySpec) -> Value {
    let mut object = json_response::to_json(&KeySpec { created_by: None, ..spec.clone() });
    object["allowed_models"] = allowed_models_json(&spec.allowed_models);
    object["expires_at"] = json!(spec.expires_at.map(json_response::time));
    // The stored form leaves these out at their defaults.
    (object["bounds"], object["record_bodies"], object["guardrails"]) =
        (json!(spec.bounds), json!(spec.record_bodies), json!(spec.guardrails));
    object["allowed_addresses"] = json!(spec.allowed_addresses);
    object["class"] = json!(spec.class);
    object
}
