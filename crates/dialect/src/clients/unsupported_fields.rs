//! Records what a client's request has and the internal format lacks.
//!
//! A hint is dropped and named. Anything else leaves the request to providers of the client's own API.

use crate::chat::request::builder::{Part, RequestBuilder, Tool};
use crate::chat::request::decode_tools::WebSearch;
use crate::wire::object_reader::ObjectReader;
use quorate_raw_json::RawValue;
use std::collections::BTreeSet;

/// A client's request, converted to the internal format.
pub(crate) struct DecodedRequest<'a> {
    pub(crate) builder: RequestBuilder<'a>,
    pub(crate) losses: Losses,
    /// Whether the request has a web search tool.
    pub(crate) has_web_search: bool,
}

/// What a translation of the request would lose, by the client's names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Losses {
    /// The hints that were dropped.
    pub(crate) ignored: BTreeSet<String>,
    /// The first field without which the request would mean something else.
    pub(crate) unsupported: Option<&'static str>,
}

impl Losses {
    /// Records a hint as ignored if it is present.
    pub(crate) fn ignore_if(&mut self, is_present: bool, field: &str) {
        self.ignored.extend(is_present.then(|| field.to_owned()));
    }

    /// Records a field as unsupported if it is present.
    pub(crate) fn reject_if(&mut self, is_present: bool, field: &'static str) {
        self.unsupported = self.unsupported.or(is_present.then_some(field));
    }

    /// Keeps content of an unknown type as it is, so that the gateway still counts it.
    pub(crate) fn native_part<'a>(&mut self, raw: &'a RawValue, field: &'static str) -> Part<'a> {
        self.reject_if(true, field);
        Part::Native(raw)
    }

    /// Records the fields that no decoder read. Those that are not `essential` are hints.
    pub(crate) fn add_remaining(&mut self, rest: &ObjectReader<'_>, essential: &[&'static str]) {
        for name in rest.remaining() {
            match essential.iter().find(|field| **field == name) {
                Some(field) => self.reject_if(true, field),
                None => self.ignore_if(true, name),
            }
        }
    }

    /// Finishes the decoding.
    pub(crate) fn finish(self, builder: RequestBuilder<'_>) -> DecodedRequest<'_> {
        let has_web_search = builder.tools.iter().any(|tool| matches!(tool, Tool::WebSearch { .. }));
        DecodedRequest { builder, losses: self, has_web_search }
    }
}

/// The tools of a request, sorted by who runs them.
#[derive(Default)]
pub(crate) struct ToolList<'a> {
    pub(crate) functions: Vec<Tool<'a>>,
    pub(crate) web_search: Option<WebSearch<'a>>,
    /// Whether the request forces the web search. Not every provider can, so the model is left to choose it.
    is_search_forced: bool,
    /// Hosted tools that the model can do without, with their types.
    pub(crate) optional: Vec<(String, &'a RawValue)>,
    /// Tools that only the client's own API has.
    pub(crate) native: Vec<&'a RawValue>,
}

impl<'a> ToolList<'a> {
    /// Keeps only the web search, for a request that forces it. Returns whether there is one.
    pub(crate) fn force_web_search(&mut self) -> bool {
        self.functions.clear();
        self.is_search_forced = self.web_search.is_some();
        self.is_search_forced
    }

    /// Returns the internal tools. A hosted tool is merely offered if the request has others, and is dropped.
    pub(crate) fn finish(mut self, losses: &mut Losses) -> Vec<Tool<'a>> {
        for (kind, raw) in self.optional {
            if self.functions.is_empty() && self.web_search.is_none() {
                self.native.push(raw);
            } else {
                losses.ignored.insert(format!("tools.{kind}"));
            }
        }
        losses.ignore_if(self.is_search_forced, "tool_choice");
        losses.reject_if(!self.native.is_empty(), "tools");
        self.functions.extend(self.web_search.map(Tool::web_search));
        self.functions.extend(self.native.into_iter().map(Tool::Native));
        self.functions
    }
}
