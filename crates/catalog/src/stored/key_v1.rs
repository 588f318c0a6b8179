//! The V1 layout of a key's settings. Only `from_v1` changes when the spec gains a field.

use super::{Layout, frozen_enum, stored_spec};
use crate::{
    AllowedModels, BoundPolicy, EndUserPolicy, KeyClass, KeySpec, OnRevocation, Owner, Text, WithoutQuorum,
};
use quorate_domain::{LogTime, Name, Tags};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

stored_spec!(KeySpec);
frozen_enum!(OnRevocationV1 = OnRevocation { FinishStreams, CutStreams });
frozen_enum!(EndUserPolicyV1 = EndUserPolicy { Optional, Required });

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct KeySpecV1 {
    owner: Owner,
    allowed_models: AllowedModels,
    expires_at: Option<LogTime>,
    without_quorum: WithoutQuorum,
    on_revocation: OnRevocationV1,
    tags: Tags,
    request_tags: Tags,
    end_user: EndUserPolicyV1,
    passthrough: BTreeSet<Name>,
    region: Option<Name>,
    zero_retention: bool,
}

impl Layout for KeySpec {
    type First = Option<String>;
    type Rest = KeySpecV1;

    fn marker() -> Option<String> {
        Some(String::new())
    }

    fn to_v1(&self) -> Option<(Option<String>, KeySpecV1)> {
        let rest = KeySpecV1 {
            owner: self.owner.clone(),
            allowed_models: self.allowed_models.clone(),
            expires_at: self.expires_at,
            without_quorum: self.without_quorum,
            on_revocation: OnRevocationV1::of(self.on_revocation)?,
            tags: self.tags.clone(),
            request_tags: self.request_tags.clone(),
            end_user: EndUserPolicyV1::of(self.end_user)?,
            passthrough: self.passthrough.clone(),
            region: self.region.clone(),
            zero_retention: self.zero_retention,
        };
        Some((self.label.clone().map(String::from), rest))
    }

    fn from_v1(label: Option<String>, v1: KeySpecV1) -> Option<Self> {
        Some(Self {
            label: label.map(Text::try_from).transpose().ok()?,
            owner: v1.owner,
            allowed_models: v1.allowed_models,
            expires_at: v1.expires_at,
            without_quorum: v1.without_quorum,
            on_revocation: v1.on_revocation.into(),
            tags: v1.tags,
            request_tags: v1.request_tags,
            end_user: v1.end_user.into(),
            passthrough: v1.passthrough,
            region: v1.region,
            zero_retention: v1.zero_retention,
            bounds: BoundPolicy::default(),
            record_bodies: false,
            guardrails: BTreeSet::new(),
            read_bodies: false,
            disabled_by: None,
            allowed_addresses: BTreeSet::new(),
            created_by: None,
            mcp: None,
            class: KeyClass::Interactive,
        })
    }

    fn needs_tenancy(&self) -> bool {
        !self.allowed_addresses.is_empty()
            || self.created_by.is_some()
            || self.mcp.is_some()
            || !self.class.is_interactive()
            || matches!(&self.allowed_models, AllowedModels::Only(routes) if routes.iter().any(Name::is_for_routes_only))
    }
}
