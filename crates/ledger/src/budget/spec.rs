//! A budget's definition: its subject, unit, limit and reset rule.

use crate::AutoResolve;
use quorate_domain::{Amount, Calendar, Period, Refill, Subject, Unit, Weekday, ZoneName};
use serde::{Deserialize, Serialize};

/// When a budget starts anew.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Never: what is spent stays spent.
    Lifetime,
    /// At the beginning of each window of the calendar in UTC, with weeks from Monday.
    Fixed(Period),
    /// At the beginning of each window of another calendar.
    Local(Calendar),
    /// Little by little: what is spent leaks out again.
    Bucket(Refill),
}

impl Kind {
    /// The kind with the windows of this calendar: each calendar has one, so that two budgets with the same windows are
    /// known as such.
    #[must_use]
    pub fn windowed(calendar: Calendar) -> Self {
        if calendar.zone().is_utc() && calendar.week_starts() == Weekday::Monday {
            return Self::Fixed(calendar.period());
        }
        Self::Local(calendar)
    }

    /// The time zone whose rules the ledger must know for it.
    #[must_use]
    pub const fn zone(&self) -> Option<&ZoneName> {
        match self {
            Self::Local(calendar) => Some(calendar.zone()),
            Self::Lifetime | Self::Fixed(_) | Self::Bucket(_) => None,
        }
    }

    /// In what time it is full again, if it is a bucket.
    #[must_use]
    pub const fn refill(&self) -> Option<Refill> {
        match self {
            Self::Bucket(refill) => Some(*refill),
            Self::Lifetime | Self::Fixed(_) | Self::Local(_) => None,
        }
    }
}

/// What a request reserves of a budget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reserve {
    /// The most it can cost: no more is ever spent than the limit.
    #[default]
    Bound,
    /// What it is expected to use. What it uses beyond is debt. Only of buckets of tokens: of nothing else a debt is paid.
    Estimate,
}

/// What a budget limits, and to how much.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BudgetSpec {
    /// Whose spending.
    pub subject: Subject,
    /// Counted in what.
    pub unit: Unit,
    /// Over which stretch of time.
    pub kind: Kind,
    /// The most that may be spent in that stretch. Hard: never exceeded. Of a bucket: how much it holds, and how much
    /// leaks out of it in the time of its refill.
    pub limit: Amount,
    /// What becomes of doubt, if it is for ever and of something that can be spent.
    pub auto_resolve: AutoResolve,
    /// What requests reserve of it.
    pub reserve: Reserve,
}

/// The stored name of a budget: one subject has one budget of each unit and kind.
pub(crate) type Key<'a> = (&'a Subject, Unit, &'a Kind);

impl BudgetSpec {
    /// The rule by which its doubt ends, if it does not end with a window.
    #[must_use]
    pub const fn rule(&self) -> AutoResolve {
        match &self.kind {
            Kind::Lifetime => self.auto_resolve,
            // Its grants are good for no longer: what a dead session spent of them it has spent by then.
            Kind::Bucket(refill) => AutoResolve::AsSpent { after: refill.span() },
            Kind::Fixed(_) | Kind::Local(_) => AutoResolve::Never,
        }
    }

    pub(crate) const fn key(&self) -> Key<'_> {
        (&self.subject, self.unit, &self.kind)
    }
}
