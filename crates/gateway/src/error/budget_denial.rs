//! The error for a request that a budget does not cover.

use super::code::ErrorCode;
use super::source_and_retry_headers::{Classification, Retry, Source};
use http::StatusCode;
use quorate_dialect::wire::ErrorKind;
use quorate_domain::{BudgetId, NanoUsd, Period, Refill, Span, Subject, Unit};
use quorate_gateway_funds::Cause;

/// A budget that does not cover a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    /// The budget.
    pub budget: BudgetId,
    /// The length of its windows, if it has any.
    pub window: Option<Period>,
    /// The period of a rate limit.
    pub refill: Option<Refill>,
    /// The subject that the budget limits.
    pub subject: Subject,
    /// The unit of the amounts.
    pub unit: Unit,
    /// The reason for the denial.
    pub cause: Cause,
    /// The amount that the request needs.
    pub need: u64,
    /// The budget's limit.
    pub limit: u64,
    /// The amount held by dead or unresponsive nodes.
    pub in_doubt: u64,
    /// The amount that running jobs hold. They release what they do not use.
    pub held_by_jobs: u64,
    /// Whether the budget is a rate limit, which refills continuously.
    pub is_bucket: bool,
    /// The time until the budget resets or has refilled enough; `None` if it never does.
    pub resets_in: Option<Span>,
    /// Whether the request is an MCP tool call. A model reads that denial, and sees no headers.
    pub is_tool_call: bool,
}

impl Denial {
    /// Returns the limit in words, such as `$25 a month`.
    pub(crate) fn limit_text(&self) -> String {
        let noun = match self.unit {
            Unit::NanoUsd => "",
            Unit::Tokens => " token",
            Unit::Requests | Unit::Permits => " request",
        };
        let plural = if self.limit == 1 || noun.is_empty() { "" } else { "s" };
        let period = match (self.window, self.refill) {
            (_, Some(Refill::Second)) => "a second",
            (Some(Period::Minute), _) | (_, Some(Refill::Minute)) => "a minute",
            (Some(Period::Hour), _) | (_, Some(Refill::Hour)) => "an hour",
            (Some(Period::Day), _) | (_, Some(Refill::Day)) => "a day",
            (Some(Period::Week), None) => "a week",
            (Some(Period::Month), None) => "a month",
            (None, None) if self.unit == Unit::Permits => "at a time",
            (None, None) => "in total",
        };
        format!("{}{noun}{plural} {period}", self.amount_text(self.limit))
    }

    /// Describes the denial for the request's record, which names the key already.
    pub(super) fn summary(&self) -> String {
        let subject = if let Subject::KeyModel(_, route) = &self.subject {
            format!("the key for {route}")
        } else if let Subject::Key(_) = self.subject {
            "the key".to_owned()
        } else {
            self.subject.to_string()
        };
        let state = match self.cause {
            Cause::TooBig => {
                format!("was smaller than this request, which needed {}", self.amount_text(self.need))
            }
            Cause::InDoubt => "was spent, except for an amount in doubt after a node failure".to_owned(),
            Cause::Spent | Cause::Held if self.is_bucket || self.unit == Unit::Permits => {
                "was reached".to_owned()
            }
            Cause::Spent => "had too little left".to_owned(),
            Cause::Held => "was held by requests in flight".to_owned(),
        };
        format!("the {} of {subject} ({}) {state}", self.kind_text(), self.limit_text())
    }

    const fn kind_text(&self) -> &'static str {
        match (self.is_bucket, self.unit) {
            (true, _) => "rate limit",
            (false, Unit::Permits) => "concurrency limit",
            (false, Unit::Tokens | Unit::NanoUsd | Unit::Requests) => "budget",
        }
    }

    /// Dollars are exact, because a rounded need could look as if it fitted the limit.
    fn amount_text(&self, amount: u64) -> String {
        if self.unit != Unit::NanoUsd {
            return amount.to_string();
        }
        let dollars = NanoUsd::new(amount).to_string();
        dollars
            .split_once('.')
            .map_or_else(|| format!("${dollars}"), |(whole, cents)| format!("${whole}.{cents:0<2}"))
    }

    /// Says what the caller can do.
    fn hint(&self) -> String {
        if !self.is_tool_call {
            let is_bound = self.cause == Cause::TooBig && matches!(self.unit, Unit::Tokens | Unit::NanoUsd);
            return if is_bound { LARGE_BOUND_HINT } else { "" }.to_owned();
        }
        match (self.cause, self.resets_in.map(wait_text)) {
            (Cause::Spent | Cause::Held | Cause::InDoubt, Some(wait)) if self.is_bucket => {
                format!("; retry in {wait}")
            }
            (Cause::Held, _) => "; retry in a few seconds".to_owned(),
            (Cause::Spent | Cause::InDoubt, Some(wait)) => format!("; it resets in {wait}"),
            (Cause::Spent | Cause::InDoubt, None) | (Cause::TooBig, _) => {
                "; do not retry until an administrator has raised the limit".to_owned()
            }
        }
    }

    pub(super) fn classify(&self) -> Classification {
        use ErrorKind::{InsufficientQuota, RateLimitExceeded};
        let spent = match self.subject {
            Subject::Organisation(_) => ErrorCode::OrganisationBudgetExhausted,
            Subject::Team(_) => ErrorCode::TeamBudgetExhausted,
            Subject::User(_)
            | Subject::Key(_)
            | Subject::KeyModel(..)
            | Subject::Tag(_)
            | Subject::EndUser(..)
            | Subject::EndUserModel(..)
            | Subject::EndUserDefault(_)
            | Subject::Cluster
            | Subject::Learning(_)
            | Subject::Mcp(..)
            // A request that finds these spent fails over to another target, and is not rejected.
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
    let Denial { subject, unit, in_doubt, .. } = denial;
    let (kind, need, limit) = (denial.kind_text(), denial.amount_text(denial.need), denial.limit_text());
    let doubt = match in_doubt {
        0 => String::new(),
        doubtful => format!("; {} are held by dead or unresponsive nodes", denial.amount_text(*doubtful)),
    };
    let jobs = match denial.held_by_jobs {
        held @ 1.. if denial.cause != Cause::TooBig => {
            let held = denial.amount_text(held);
            format!(
                "; running batches and background responses hold {held}, and release what they do not use"
            )
        }
        _ => String::new(),
    };
    let state = match denial.cause {
        Cause::Spent | Cause::Held if denial.is_bucket => "is exhausted until it refills",
        Cause::Spent => "is spent",
        Cause::TooBig => "is smaller than this request",
        Cause::InDoubt => "is spent, except for an amount in doubt after a node failure",
        Cause::Held => "is held by requests in flight; some of it may be released when they finish",
    };
    let verb = match unit {
        Unit::Tokens | Unit::NanoUsd | Unit::Requests => "may cost",
        Unit::Permits => "needs",
    };
    let hint = denial.hint();
    let short = if denial.cause == Cause::TooBig { "" } else { ", which is more than is left" };
    format!("the {kind} of {subject} {state}: the request {verb} {need} of {limit}{short}{doubt}{jobs}{hint}")
}

/// Rounds up, so that a retry is not early.
fn wait_text(wait: Span) -> String {
    match wait.millis().div_ceil(1_000) {
        ..=1 => "1 second".to_owned(),
        seconds @ 2..=120 => format!("{seconds} seconds"),
        seconds @ 121..=7_200 => format!("{} minutes", seconds.div_ceil(60)),
        seconds => format!("{} hours", seconds.div_ceil(3_600)),
    }
}

const LARGE_BOUND_HINT: &str = "; ask for fewer output tokens, shorten the prompt or raise the limit; \
    media and hosted tools reserve the model's whole context window, unless an \
    operator sets the model's media_tokens_max or the key's bounds.hosted_tool_result_tokens; text reserves a token \
    for each byte, unless the model has a tokenizer";
