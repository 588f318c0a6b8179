//! The error for a request that a budget does not cover.

use super::advice::{Retry, Row, Source};
use super::code::ErrorCode;
use http::StatusCode;
use quorate_dialect::ErrorKind;
use quorate_domain::{Span, Subject, Unit};
use quorate_gateway_funds::Cause;

/// A budget that does not allow a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    /// Whose budget.
    pub subject: Subject,
    /// Counted in what.
    pub unit: Unit,
    /// What it means.
    pub cause: Cause,
    /// What the request would have needed.
    pub need: u64,
    /// The limit.
    pub limit: u64,
    /// What nodes hold that gave no answer.
    pub in_doubt: u64,
    /// Whether it is a bucket, which fills again little by little.
    pub is_bucket: bool,
    /// When the budget starts anew, or enough of it has leaked, from now; `None` if it never does.
    pub resets_in: Option<Span>,
}

impl Denial {
    pub(super) fn row(&self) -> Row {
        use ErrorKind::{InsufficientQuota, RateLimitExceeded};
        let spent = match self.subject {
            Subject::Organisation(_) => ErrorCode::OrganisationBudgetExhausted,
            Subject::Team(_) => ErrorCode::TeamBudgetExhausted,
            Subject::User(_)
            | Subject::Key(_)
            | Subject::KeyModel(..)
            | Subject::Tag(_)
            | Subject::EndUser(..)
            | Subject::EndUserDefault(_)
            // Who finds these spent goes elsewhere, and is not refused.
            | Subject::Provider(_)
            | Subject::Model(_) | Subject::Credential(..) => ErrorCode::BudgetExhausted,
        };
        let status = StatusCode::TOO_MANY_REQUESTS;
        match self.cause {
            Cause::Spent | Cause::Held if self.is_bucket => {
                (status, RateLimitExceeded, ErrorCode::RateLimitExceeded, Source::Caller, Retry::Safe)
            }
            Cause::InDoubt if self.is_bucket => {
                (status, RateLimitExceeded, ErrorCode::BudgetInDoubt, Source::Gateway, Retry::Safe)
            }
            Cause::Spent => (status, InsufficientQuota, spent, Source::Caller, Retry::Useless),
            Cause::TooBig => {
                (status, InsufficientQuota, ErrorCode::RequestExceedsBudget, Source::Caller, Retry::Useless)
            }
            Cause::Held => (status, RateLimitExceeded, ErrorCode::BudgetHeld, Source::Caller, Retry::Safe),
            Cause::InDoubt => {
                (status, InsufficientQuota, ErrorCode::BudgetInDoubt, Source::Gateway, Retry::Useless)
            }
        }
    }
}

pub(super) fn denial_text(denial: &Denial) -> String {
    let Denial { subject, unit, need, limit, in_doubt, .. } = denial;
    let doubt = match in_doubt {
        0 => String::new(),
        doubtful => format!("; {doubtful} are with nodes that died or do not answer"),
    };
    let what = match denial.cause {
        Cause::Spent | Cause::Held if denial.is_bucket => {
            "is used up for the moment, and fills again by itself"
        }
        Cause::Spent => "is spent",
        Cause::TooBig => "is smaller than this request",
        Cause::InDoubt => "is spent, but for what a node held when it died",
        Cause::Held => "is held by requests in flight; some of it may come back when they end",
    };
    let takes = match unit {
        Unit::Tokens | Unit::NanoUsd | Unit::Requests => "may cost",
        Unit::Permits => "needs",
    };
    let is_bound = denial.cause == Cause::TooBig && matches!(unit, Unit::Tokens | Unit::NanoUsd);
    let hint = if is_bound { LARGE_BOUND_HINT } else { "" };
    format!("the budget of {subject} {what}: the request {takes} {need} of {limit} {unit}{doubt}{hint}")
}

const LARGE_BOUND_HINT: &str = "; media and hosted tools reserve the model's whole context window, unless an \
    operator sets the model's media_tokens_max or the key's bounds.hosted_tool_result_tokens";
