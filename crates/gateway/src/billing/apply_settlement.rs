//! Applies the result of an attempt to its reservation.

use crate::request::{Charged, max_costs};
use quorate_domain::{Tokens, Unit};
use quorate_gateway_funds::Funds;
use quorate_wallet::{Cost, Reservation};

/// The amount to charge for an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Settlement {
    /// The provider did no work.
    Free,
    /// The provider reported usage of this cost.
    Reported(Cost),
    /// The usage is unknown. The bound is charged, or `at_least` where that is known to be higher (G1).
    Assumed {
        /// The cost that the attempt is known to have reached.
        at_least: Cost,
    },
}

impl Settlement {
    /// Charges the whole bound.
    pub const IN_FULL: Self = Self::Assumed { at_least: Cost::NOTHING };

    /// Returns the charge of an attempt with this bound.
    pub(super) fn charged(self, bound: Cost) -> Charged {
        match self {
            Self::Free => Charged::NOTHING,
            Self::Reported(reported) => Charged { reported, ..Charged::NOTHING },
            Self::Assumed { at_least } => {
                Charged { assumed: Some(max_costs(bound, at_least)), ..Charged::NOTHING }
            }
        }
    }

    /// Charges the reservation and releases the rest. Returns once no crash can lose the charge.
    pub async fn apply(self, funds: &Funds, mut reservation: Reservation, bound: Cost) -> Charged {
        let charged = self.charged(bound);
        if charged.assumed.is_some() {
            reservation.mark_assumed();
        }
        match self {
            Self::Free => funds.cancel(reservation),
            Self::Reported(Cost::NOTHING) => {
                // The wallet counts a request only if it has a cost, so this one gets a token that no budget pays.
                funds.cancel(reservation.split(Unit::Tokens));
                funds.settle(reservation, &Cost { tokens: Tokens::new(1), ..Cost::NOTHING }).await;
            }
            Self::Assumed { .. } if charged.total() == bound => funds.charge_in_full(reservation).await,
            Self::Reported(_) | Self::Assumed { .. } => funds.settle(reservation, &charged.total()).await,
        }
        charged
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::NanoUsd;

    #[test]
    fn an_assumed_charge_covers_both_the_bound_and_the_known_cost() {
        let of = |tokens, money| Cost { tokens: Tokens::new(tokens), money: NanoUsd::new(money) };
        let assumed = |at_least| Settlement::Assumed { at_least }.charged(of(100, 500)).assumed;
        assert_eq!(assumed(of(90, 600)), Some(of(100, 600)));
        assert_eq!(assumed(of(110, 20_500)), Some(of(110, 20_500)));
        assert_eq!(Settlement::IN_FULL.charged(of(100, 500)).total(), of(100, 500));
    }
}
