//! Optimistic concurrency control: the revision that a change requires.

use crate::error::AdminError;
use http::{HeaderMap, header};
use quorate_domain::Revision;

/// The revision that a change requires: `If-Match: "12"`, `If-None-Match: *` or `?expected_revision=12`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Precondition {
    None,
    Absent,
    Revision(Revision),
}

impl Precondition {
    /// Parses the precondition from the headers or the query. More than one is ambiguous and is rejected.
    pub(crate) fn parse(headers: &HeaderMap, query_revision: Option<&str>) -> Result<Self, AdminError> {
        let (if_none_match, if_match) =
            (header_text(headers, &header::IF_NONE_MATCH)?, header_text(headers, &header::IF_MATCH)?);
        match (if_none_match, if_match, query_revision) {
            (None, None, None) => Ok(Self::None),
            (Some("*"), None, None) => Ok(Self::Absent),
            (None, Some(tag), None) => parse_revision(tag.trim_matches('"')),
            (None, None, Some(number)) => parse_revision(number),
            (Some(_), None, None) => Err(AdminError::Request("If-None-Match must be *".to_owned())),
            (Some(_), _, _) | (_, Some(_), Some(_)) => {
                let message = "give only one of If-Match, If-None-Match and expected_revision";
                Err(AdminError::Request(message.to_owned()))
            }
        }
    }
}

fn parse_revision(number: &str) -> Result<Precondition, AdminError> {
    let invalid = || {
        AdminError::Request(format!(
            "{number:?} is not a revision: give the number from the object's `revision` field"
        ))
    };
    number.parse().map(|number| Precondition::Revision(Revision::new(number))).map_err(|_| invalid())
}

fn header_text<'a>(headers: &'a HeaderMap, name: &header::HeaderName) -> Result<Option<&'a str>, AdminError> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    value
        .to_str()
        .map(|text| Some(text.trim()))
        .map_err(|_| AdminError::Request(format!("header {name} must be printable ASCII")))
}

impl From<Precondition> for quorate_catalog::Expected {
    fn from(precondition: Precondition) -> Self {
        match precondition {
            Precondition::None => Self::Any,
            Precondition::Absent => Self::Absent,
            Precondition::Revision(revision) => Self::Revision(revision),
        }
    }
}

impl From<Precondition> for quorate_ledger::Expected {
    fn from(precondition: Precondition) -> Self {
        match precondition {
            Precondition::None => Self::Any,
            Precondition::Absent => Self::Absent,
            Precondition::Revision(revision) => Self::Revision(revision),
        }
    }
}
