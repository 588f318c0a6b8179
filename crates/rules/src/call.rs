//! Describes a call: who makes it, why, where it goes and what it carries.

use crate::table::Purpose;
use quorate_catalog::{ApiKey, Attribution, GuardrailSpec, ModelRequirements, ModelSpec};
use quorate_domain::Name;
use std::net::IpAddr;
use std::sync::Arc;

/// A call that the gateway is about to make.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    /// The reason for it.
    pub purpose: Purpose,
    /// The client on whose behalf it is made.
    pub caller: Caller<'a>,
    /// Its receiver.
    pub to: Destination<'a>,
    /// What the gateway knows of its body.
    pub content: &'a Content,
}

/// A client, and what its request adds to the rules of its key.
#[derive(Clone, Copy, Debug)]
pub struct Caller<'a> {
    /// The current version of its key.
    pub key: &'a ApiKey,
    /// Its address, after any trusted proxies.
    pub address: Option<IpAddr>,
    /// The request's tags and end user.
    pub attribution: &'a Attribution,
    /// The region that the request asks for.
    pub region: Option<&'a Name>,
    /// Whether the request asks for zero retention.
    pub zero_retention: bool,
    /// The guardrails that the request asks for. They are read only for a purpose that guardrails refuse.
    pub guardrails: &'a [String],
}

/// The receiver of a call.
#[derive(Clone, Copy, Debug)]
pub enum Destination<'a> {
    /// The route for this model name, which has yet to choose a target.
    Route(&'a str),
    /// The model that serves a client who asked for this name.
    Model(&'a str, &'a ModelSpec),
    /// The service of an external guardrail.
    Service(&'a GuardrailSpec),
    /// A receiver that no route has chosen.
    Direct(&'a DirectTarget),
}

/// A receiver that the client has chosen.
#[derive(Clone, Debug)]
pub enum DirectTarget {
    /// A provider's files and batches, and the model that the client names for them.
    Storage(Name, Option<String>),
    /// A provider's whole account, through passthrough.
    Account(Name),
    /// An MCP server, and the tool to run there.
    Server(Name, Option<Arc<str>>),
}

/// What the gateway knows of a body.
#[derive(Clone, Debug)]
pub enum Content {
    /// The gateway cannot read it.
    Opaque,
    /// It names no model, and guardrails screen it before it is sent.
    Screened,
    /// The gateway has decoded it.
    Decoded {
        /// The provider's names of the models that it asks for, apart from one that a route has chosen.
        models: Vec<String>,
        /// Whether it lets the provider act. This is read only for a purpose that side effects refuse.
        has_side_effects: bool,
    },
}

/// The permission to keep a caller's content after its request. Every store of content takes one.
#[derive(Clone, Copy, Debug)]
pub struct StorePermit(());

impl Content {
    /// A body that asks for nothing but a response, or no body.
    pub const PLAIN: &'static Self = &Self::Decoded { models: Vec::new(), has_side_effects: false };
}

impl<'a> Caller<'a> {
    /// Returns the regions and the retention that a receiver must declare.
    #[must_use]
    #[inline]
    pub fn needs(&self) -> ModelRequirements<'a> {
        ModelRequirements {
            regions: [self.key.spec.region.as_ref(), self.region],
            zero_retention: self.store_permit().is_none(),
            ..ModelRequirements::default()
        }
    }

    /// Returns a permit, unless the key or the request asks for zero retention.
    #[must_use]
    #[inline]
    pub fn store_permit(&self) -> Option<StorePermit> {
        StorePermit::of_key(self.key).filter(|_| !self.zero_retention)
    }
}

impl StorePermit {
    /// Returns the permit for a request that cannot ask for zero retention itself.
    #[must_use]
    #[inline]
    pub fn of_key(key: &ApiKey) -> Option<Self> {
        (!key.spec.zero_retention).then_some(Self(()))
    }
}
