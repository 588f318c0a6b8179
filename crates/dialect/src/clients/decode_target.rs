//! The target for which a client's request is decoded, and the handling of fields that the target lacks.
//!
//! The target is either the gateway itself or a provider of OpenAI's dialect.

use crate::chat::request::splice_model_and_limit::OutputLimitField;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use serde_json::value::RawValue;
use std::collections::BTreeSet;

/// The consumer of a decoded request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DecodeTarget {
    /// The gateway, which also understands features that only other dialects have.
    Gateway,
    /// A provider of OpenAI's dialect, with the field that it uses for the output limit.
    OpenAi(OutputLimitField),
}

/// A client's request, converted to OpenAI's chat format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DecodedRequest {
    pub(crate) body: Bytes,
    /// The names of the optional hints that were dropped because the target does not support them.
    pub(crate) ignored: Vec<String>,
}

/// The fields dropped so far because the target does not support them.
#[derive(Debug)]
pub(crate) struct IgnoredFields {
    pub(crate) target: DecodeTarget,
    fields: BTreeSet<&'static str>,
}

impl DecodeTarget {
    pub(crate) const fn ignored_fields(self) -> IgnoredFields {
        IgnoredFields { target: self, fields: BTreeSet::new() }
    }

    pub(crate) const fn limit_field(self) -> OutputLimitField {
        match self {
            Self::Gateway => OutputLimitField::MaxTokens,
            Self::OpenAi(field) => field,
        }
    }
}

impl IgnoredFields {
    /// Returns `value` if the target is the gateway. Otherwise drops it and records `field` as ignored.
    pub(crate) fn keep_for_gateway<'a>(
        &mut self,
        field: &'static str,
        value: Option<&'a RawValue>,
    ) -> Option<&'a RawValue> {
        match self.target {
            DecodeTarget::Gateway => value,
            DecodeTarget::OpenAi(_) => {
                self.fields.extend(value.map(|_| field));
                None
            }
        }
    }

    /// Records `field` as ignored if it is present.
    pub(crate) fn add_if(&mut self, is_present: bool, field: &'static str) {
        self.fields.extend(is_present.then_some(field));
    }

    /// Returns the remaining fields, whose cost has no known bound. Those in `free_fields` are recorded as
    /// ignored instead.
    ///
    /// # Errors
    /// The target is a provider and such a field remains. Dropping it could change the response.
    pub(crate) fn unknown_fields(
        &mut self,
        rest: &ObjectReader<'_>,
        free_fields: &[&'static str],
    ) -> Result<Vec<String>, Untranslatable> {
        let mut extras = rest.remaining().filter(|field| !free_fields.contains(field));
        let is_remaining = |field: &&&'static str| rest.remaining().any(|name| name == **field);
        self.fields.extend(free_fields.iter().filter(is_remaining));
        match self.target {
            DecodeTarget::Gateway => Ok(extras.map(str::to_owned).collect()),
            DecodeTarget::OpenAi(_) if extras.next().is_some() => {
                Err(Untranslatable::Unsupported { field: "an extension of the client's API" })
            }
            DecodeTarget::OpenAi(_) => Ok(Vec::new()),
        }
    }

    /// Returns the names of all ignored fields.
    pub(crate) fn into_names(self) -> Vec<String> {
        self.fields.into_iter().map(str::to_owned).collect()
    }
}
