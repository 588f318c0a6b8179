//! Who reads what a client said in the words of another API, and what becomes of that which the reader does not know.

use crate::chat::request::rewrite::OutputLimitField;
use crate::wire::object_reader::Taken;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use serde_json::value::RawValue;
use std::collections::BTreeSet;

/// Who is to read a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reader {
    /// This gateway, which also knows what other dialects have and OpenAI's lacks.
    Gateway,
    /// A provider of OpenAI's dialect, which knows this field as the limit of an answer.
    OpenAi(OutputLimitField),
}

/// What a client said, in OpenAI's words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Heard {
    pub(crate) body: Bytes,
    /// What its reader has no word for, and only hints at how to answer.
    pub(crate) ignored: Vec<String>,
}

/// What a reader has no word for.
#[derive(Debug)]
pub(crate) struct Ignored {
    pub(crate) reader: Reader,
    fields: BTreeSet<&'static str>,
}

impl Reader {
    pub(crate) const fn ignoring(self) -> Ignored {
        Ignored { reader: self, fields: BTreeSet::new() }
    }

    pub(crate) const fn limit_field(self) -> OutputLimitField {
        match self {
            Self::Gateway => OutputLimitField::MaxTokens,
            Self::OpenAi(field) => field,
        }
    }
}

impl Ignored {
    /// A hint that only this gateway hears.
    pub(crate) fn unless_heard<'a>(
        &mut self,
        field: &'static str,
        value: Option<&'a RawValue>,
    ) -> Option<&'a RawValue> {
        match self.reader {
            Reader::Gateway => value,
            Reader::OpenAi(_) => {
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
    pub(crate) fn extras(
        &mut self,
        rest: &Taken<'_>,
        without_a_price: &[&'static str],
    ) -> Result<Vec<String>, Untranslatable> {
        let mut extras = rest.left().filter(|field| !without_a_price.contains(field));
        let is_left = |field: &&&'static str| rest.left().any(|left| left == **field);
        self.fields.extend(without_a_price.iter().filter(is_left));
        match self.reader {
            Reader::Gateway => Ok(extras.map(str::to_owned).collect()),
            Reader::OpenAi(_) if extras.next().is_some() => {
                Err(Untranslatable::Unsupported { field: "an extension of the client's API" })
            }
            Reader::OpenAi(_) => Ok(Vec::new()),
        }
    }

    /// The names of all that was ignored.
    pub(crate) fn named(self) -> Vec<String> {
        self.fields.into_iter().map(str::to_owned).collect()
    }
}
