//! The table of vendors: each one's address, its dialect and where it differs from that dialect.
//!
//! A row states what the vendor's own documentation says. Anything that could not be looked up follows the
//! dialect.

pub(crate) mod billing_rules;
pub(crate) mod differences;
mod hosted;
mod self_hosted;

use crate::api::dialect::Dialect;
use crate::api::operation::Operation;
use differences::{FieldDifference, PathStyle};

/// Somebody who serves models, or a program that does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vendor {
    /// What operators call it.
    pub name: &'static str,
    /// Where it is reached. What stands in braces is for the operator to say.
    pub address: &'static str,
    /// The wire format it speaks there.
    pub dialect: Dialect,
    /// Where it takes requests, below its address.
    pub paths: PathStyle,
    /// The header that carries a credential, and what stands before it, where they are not the dialect's.
    pub credential: Option<(&'static str, &'static str)>,
    /// What it is known to do. Others are asked of it as well: it may have learned them since.
    pub operations: &'static [Operation],
    /// Whether it has OpenAI's Responses API, and keeps responses, so that its clients can speak that to it themselves.
    pub has_responses: bool,
    /// Where its requests are not those of the dialect.
    pub differences: &'static [FieldDifference],
    /// Whether it stops working, and bills no more, when a stream is left.
    pub stops_when_left: bool,
    /// What else an operator should know; empty for nothing.
    pub remark: &'static str,
    /// The vendor's own page that says so.
    pub page: &'static str,
}

/// A vendor that is in everything as OpenAI's dialect has it. Rows say what is different.
const LIKE_OPENAI: Vendor = Vendor {
    name: "",
    address: "",
    dialect: Dialect::OpenAi,
    paths: PathStyle::OfDialect,
    credential: None,
    operations: &[Operation::Chat, Operation::Embeddings],
    has_responses: false,
    differences: &[],
    stops_when_left: false,
    remark: "",
    page: "",
};

/// The older name of the limit is the only one that many vendors have. A limit they do not know might not be obeyed.
const LEGACY_MAX_TOKENS: FieldDifference = FieldDifference::Calls("max_completion_tokens", "max_tokens");

impl Vendor {
    /// Every vendor: services by their names, then programs for machines of one's own.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        hosted::HOSTED.iter().chain(self_hosted::SELF_HOSTED)
    }

    /// The vendor of this name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        Self::all().find(|vendor| vendor.name == name)
    }

    /// Where it is reached, unless the operator has to say it.
    #[must_use]
    pub fn base_url(&self) -> Option<&'static str> {
        (!self.address.contains('{')).then_some(self.address)
    }
}
