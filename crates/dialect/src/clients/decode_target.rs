//! The target for which a client's request is decoded, and the handling of fields that the target lacks.
//!
//! The target is either the gateway itself or a provider of OpenAI's dialect.

use crate::chat::request::rewrite::OutputLimitField;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use serde_json::value::RawValue;
use std::collections::BTreeSet;

/// Who is to read a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DecodeTarget {
    /// This gateway, which also knows what other dialects have and OpenAI's lacks.
    Gateway,
    /// A provider of OpenAI's dialect, which knows this field as the limit of an answer.
    OpenAi(OutputLimitField),
}

/// What a client said, in OpenAI's words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DecodedRequest {
    pub(crate) body: Bytes,
    /// What its reader has no word for, and only hints at how to answer.
    pub(crate) ignored: Vec<String>,
}

/// What a reader has no word for.
#[derive(Debug)]
pub(crate) struct IgnoredFields {
    pub(crate) reader: DecodeTarget,
    fields: BTreeSet<&'static str>,
}

impl DecodeTarget {
    pub(crate) const fn ignored_fields(self) -> IgnoredFields {
        IgnoredFields { reader: self, fields: BTreeSet::new() }
    }

    pub(crate) const fn limit_field(self) -> OutputLimitField {
        match self {
            Self::Gateway => OutputLimitField::MaxTokens,
            Self::OpenAi(field) => field,
        }
    }
}

impl IgnoredFields {
    /// A hint that only this gateway hears.
    pub(crate) fn keep_for_gateway<'a>(
        &mut self,
        field: &'static str,
        value: Option<&'a RawValue>,
    ) -> Option<&'a RawValue> {
        match self.reader {
            DecodeTarget::Gateway => value,
            DecodeTarget::OpenAi(_) => {
                self.fields.extend(value.map(|_| field));
                None
            }
        }
    }

    /// A hint that nobody here has a word for.
    pub(crate) fn add_if(&mut self, is_said: bool, field: &'static str) {
        self.fields.extend(is_said.then_some(field));
    }

    /// What is left of a request but hints without a price: nobody has bounded what it costs.
    ///
    /// # Errors
    /// The reader has no word for it, and the answer would be another one.
    pub(crate) fn unknown_fields(
        &mut self,
        rest: &ObjectReader<'_>,
        without_a_price: &[&'static str],
    ) -> Result<Vec<String>, Untranslatable> {
        let mut extras = rest.remaining().filter(|field| !without_a_price.contains(field));
        let is_left = |field: &&&'static str| rest.remaining().any(|left| left == **field);
        self.fields.extend(without_a_price.iter().filter(is_left));
        match self.reader {
            DecodeTarget::Gateway => Ok(extras.map(str::to_owned).collect()),
            DecodeTarget::OpenAi(_) if extras.next().is_some() => {
                Err(Untranslatable::Unsupported { field: "an extension of the client's API" })
            }
            DecodeTarget::OpenAi(_) => Ok(Vec::new()),
        }
    }

    /// The names of all that was ignored.
    pub(crate) fn into_names(self) -> Vec<String> {
        self.fields.into_iter().map(str::to_owned).collect()
    }
}
