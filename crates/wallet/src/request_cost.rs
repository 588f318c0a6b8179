//! A request's cost in each unit, and the amounts that it reserves from each budget.

use quorate_domain::{Amount, BudgetId, NanoUsd, Tokens, Unit};
use quorate_ledger::Reserve;

/// One of the budgets that a request is charged to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Charge {
    /// The budget.
    pub budget: BudgetId,
    /// The budget's unit.
    pub unit: Unit,
    /// Whether the request reserves its bound or an estimate.
    pub reserve: Reserve,
}

/// The cost of one attempt at a provider: an upper bound before the attempt, and the actual cost after it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// Prompt and completion together.
    pub tokens: Tokens,
    /// At the prices in force when it was reserved.
    pub money: NanoUsd,
}

/// A request's maximum, minimum and expected cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Need {
    /// The upper bound of the cost. It is reserved if that much is available.
    pub most: Cost,
    /// The floor: the cost with the shortest acceptable response. It is accepted if the maximum cannot be
    /// obtained.
    pub least: Cost,
    /// The expected tokens. A budget that reserves estimates takes this many, up to the bound, and never
    /// fewer.
    pub expected: Tokens,
}

/// Creates a need that accepts nothing less than the full cost.
impl From<Cost> for Need {
    fn from(cost: Cost) -> Self {
        Self { most: cost, least: cost, expected: cost.tokens }
    }
}

impl Need {
    /// Returns the amount to reserve from a budget if that much is available.
    #[must_use]
    pub fn most_of(&self, charge: Charge) -> Amount {
        match charge.reserve {
            Reserve::Bound => self.most.to_reserve(charge.unit),
            Reserve::Estimate => self.expected.amount().min(self.most.to_reserve(charge.unit)),
        }
    }

    /// Returns the least that may be reserved from a budget (I13).
    #[must_use]
    pub fn least_of(&self, charge: Charge) -> Amount {
        match charge.reserve {
            Reserve::Bound => self.least.to_reserve(charge.unit).min(self.most_of(charge)),
            Reserve::Estimate => self.most_of(charge),
        }
    }
}

impl Cost {
    /// The cost of an attempt that never reached a provider, or that the provider rejected.
    pub const NOTHING: Self = Self { tokens: Tokens::ZERO, money: NanoUsd::ZERO };

    /// Returns the amount to reserve before the attempt from a budget of this unit.
    #[must_use]
    pub const fn to_reserve(&self, unit: Unit) -> Amount {
        match unit {
            Unit::Tokens => self.tokens.amount(),
            Unit::NanoUsd => self.money.amount(),
            Unit::Requests | Unit::Permits => Amount::new(1),
        }
    }

    /// Returns the final charge to a budget of this unit. A permit is refunded in full, and a request that
    /// cost nothing is not counted.
    #[must_use]
    pub fn to_charge(&self, unit: Unit) -> Amount {
        match unit {
            Unit::Tokens => self.tokens.amount(),
            Unit::NanoUsd => self.money.amount(),
            Unit::Requests => Amount::new(u64::from(*self != Self::NOTHING)),
            Unit::Permits => Amount::ZERO,
        }
    }
}
