//! Rules, the requests that they are applied to, and their rejections.

use super::api_and_vendor_enums::Vendor;
use super::model_family::Model;
use serde::Serialize;
use serde_json::Value;
use std::fmt::{self, Display};

/// A constraint that a vendor enforces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Rule {
    /// A stable name, such as `claude.sampling`.
    pub id: &'static str,
    /// A URL, an SDK type, or a test whose exchange with the vendor the pydantic-ai project has recorded.
    pub source: &'static str,
    /// The vendor's error message, with placeholders.
    pub wording: &'static str,
    /// The `code` in an error of OpenAI's shape.
    pub code: Option<&'static str>,
}

/// A vendor's reason to reject a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Rejection {
    /// The [`Rule::id`].
    pub rule: &'static str,
    /// The [`Rule::source`].
    pub source: &'static str,
    /// The vendor's error message.
    pub message: String,
    /// The [`Rule::code`].
    pub code: Option<&'static str>,
}

impl Display for Rejection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {} ({})", self.rule, self.message, self.source)
    }
}

impl std::error::Error for Rejection {}

pub(super) type Checked = Result<(), Rejection>;

impl Rule {
    /// Rejects the request unless `holds`. The `values` replace each `{}` of the wording in order.
    pub(super) fn require(&self, holds: bool, values: &[&dyn Display]) -> Checked {
        self.forbid((!holds).then_some(""), values)
    }

    /// Rejects the request if something was `found`, which replaces `{found}` in the wording.
    pub(super) fn forbid(&self, found: Option<impl Display>, values: &[&dyn Display]) -> Checked {
        let Some(found) = found else { return Ok(()) };
        let mut message = String::new();
        for (index, piece) in self.wording.split("{}").enumerate() {
            message += &piece.replace("{found}", &found.to_string());
            message.extend(values.get(index).map(ToString::to_string));
        }
        Err(Rejection { rule: self.id, source: self.source, message, code: self.code })
    }
}

/// Declares a constant for each `NAME "id" "source" "wording" [code "code"];`, and `RULES` with all of them.
macro_rules! rules {
    (@code) => { None };
    (@code $code:literal) => { Some($code) };
    ($($name:ident $id:literal $source:literal $wording:literal $(code $code:literal)?;)*) => {
        $(pub(super) const $name: $crate::strict::rule_and_rejection_types::Rule = $crate::strict::rule_and_rejection_types::Rule {
            id: $id,
            source: $source,
            wording: $wording,
            code: rules!(@code $($code)?),
        };)*
        pub(super) const RULES: &[$crate::strict::rule_and_rejection_types::Rule] = &[$($name),*];
    };
}
pub(super) use rules;

/// A request under validation.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) vendor: Vendor,
    pub(super) model: &'a Model,
    pub(super) headers: &'a [(&'a str, &'a str)],
    pub(super) body: &'a Value,
}
