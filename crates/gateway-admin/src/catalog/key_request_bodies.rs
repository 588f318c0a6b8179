//! The request bodies that create, update and rotate a key.

use crate::allowed_models::{AllKeyword, AllowedModelsInput};
use crate::budgets::parse_definition::NewBudget;
use crate::error::AdminError;
use crate::request::body::{JsonBody, deserialize};
use quorate_catalog::internal::{QuorumMode, add_options_to_schema};
use quorate_catalog::{
    AllowedModels, BoundPolicy, EndUserPolicy, KeyClass, KeySpec, McpAccess, OnRevocation, Owner, Role, Text,
    WithoutQuorum,
};
use quorate_domain::{AddressRange, LogTime, Name, Span, Tags};
use quorate_input::time;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;

/// The settings that a request gives a key.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
struct KeySettings {
    label: Option<Text>,
    owner: Owner,
    allowed_models: AllowedModelsInput,
    /// The expiry time, in RFC 3339.
    expires_at: Option<String>,
    /// The expiry relative to now. Excludes `expires_at`.
    expires_in_ms: Option<Span>,
    #[schemars(with = "QuorumMode")]
    without_quorum: WithoutQuorum,
    on_revocation: OnRevocation,
    tags: Tags,
    request_tags: Tags,
    end_user: EndUserPolicy,
    passthrough: BTreeSet<Name>,
    region: Option<Name>,
    zero_retention: bool,
    bounds: BoundPolicy,
    record_bodies: bool,
    guardrails: BTreeSet<Name>,
    read_bodies: bool,
    /// The client addresses from which the key works. If there are none, it works from all.
    allowed_addresses: BTreeSet<AddressRange>,
    /// The only MCP servers and tools that the key may use, as `SERVER` or `SERVER/TOOL`. By default it gets those
    /// of its team and organisation. See `docs/mcp.md#access`.
    mcp: Option<McpAccess>,
    /// The priority at a provider's limits: `interactive` or `background`. See `docs/routing.md#background-keys`.
    class: KeyClass,
}

/// The body of a key update.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(transform = add_options_to_schema)]
pub(crate) struct KeyInput {
    #[serde(flatten)]
    settings: KeySettings,
    /// Ignored, so that a key which was read can be written back.
    #[serde(rename = "created_by")]
    _created_by: Option<String>,
    /// Ignored likewise.
    #[serde(rename = "stopped_by")]
    _stopped_by: Option<String>,
}

/// The body of a key creation.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(transform = add_options_to_schema)]
pub(crate) struct NewKeyInput {
    role: Role,
    #[serde(flatten)]
    settings: KeySettings,
    /// The key's own budgets. They are stored first, so that the key is never usable without them.
    budgets: Vec<NewBudget>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct RotateRequest {
    pub(super) overlap_ms: Span,
}

/// By default, the old secret stops working at once.
impl Default for RotateRequest {
    fn default() -> Self {
        Self { overlap_ms: Span::from_millis(0) }
    }
}

impl KeySettings {
    fn into_spec(self, now: LogTime) -> Result<KeySpec, AdminError> {
        let allowed_models = match self.allowed_models {
            AllowedModelsInput::Keyword(AllKeyword::All) => AllowedModels::All,
            AllowedModelsInput::Only(routes) => {
                AllowedModels::Only(routes.into_iter().map(|it| it.0).collect())
            }
        };
        let expires_at = match (self.expires_at, self.expires_in_ms) {
            (None, None) => None,
            (None, Some(span)) => Some(now.plus(span)),
            (Some(at), None) => Some(parse_expiry(&at).map_err(AdminError::Body)?),
            (Some(_), Some(_)) => {
                return Err(AdminError::Body("give expires_at or expires_in_ms, not both".to_owned()));
            }
        };
        Ok(KeySpec {
            label: self.label,
            owner: self.owner,
            allowed_models,
            expires_at,
            without_quorum: self.without_quorum,
            on_revocation: self.on_revocation,
            tags: self.tags,
            request_tags: self.request_tags,
            end_user: self.end_user,
            passthrough: self.passthrough,
            region: self.region,
            zero_retention: self.zero_retention,
            bounds: self.bounds,
            record_bodies: self.record_bodies,
            guardrails: self.guardrails,
            read_bodies: self.read_bodies,
            disabled_by: None,
            allowed_addresses: self.allowed_addresses,
            mcp: self.mcp,
            class: self.class,
            created_by: None,
        })
    }
}

impl KeyInput {
    /// Reads a body whose options have been taken out.
    pub(super) fn read(body: JsonBody, now: LogTime) -> Result<KeySpec, AdminError> {
        let input = read_flattened::<Self>(body, &["created_by", "stopped_by"], |it| &mut it.settings)?;
        input.settings.into_spec(now)
    }
}

impl NewKeyInput {
    /// Reads a body whose options have been taken out.
    pub(super) fn read(body: JsonBody, now: LogTime) -> Result<(Role, KeySpec, Vec<NewBudget>), AdminError> {
        let input = read_flattened::<Self>(body, &["role", "budgets"], |it| &mut it.settings)?;
        Ok((input.role, input.settings.into_spec(now)?, input.budgets))
    }
}

/// Reads the settings apart from the body's own fields, because serde names no paths in a flattened struct.
fn read_flattened<T: DeserializeOwned + JsonSchema>(
    body: JsonBody,
    own_fields: &[&str],
    settings_of: fn(&mut T) -> &mut KeySettings,
) -> Result<T, AdminError> {
    let mut settings = body.normalized::<T>()?;
    let own = own_fields.iter().filter_map(|name| settings.as_object_mut()?.remove_entry(*name)).collect();
    let mut input: T = deserialize(Value::Object(own))?;
    *settings_of(&mut input) = deserialize(settings)?;
    Ok(input)
}

/// A key that expires on a date is valid for all of that day, in UTC.
pub(crate) fn parse_expiry(text: &str) -> Result<LogTime, String> {
    time::absolute(text, time::End::To).map_err(|cause| format!("expires_at: {cause}"))
}
