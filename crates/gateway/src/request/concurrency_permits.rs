//! The concurrency permits of a request, which it keeps from its first attempt to its end.

use quorate_domain::{BudgetId, Unit};
use quorate_gateway_funds::Funds;
use quorate_wallet::{Charge, Reservation};
use std::borrow::Cow;
use std::sync::Arc;

/// The permits that a request holds. The request and its running attempt share them, and the last to end
/// releases them.
#[derive(Clone, Default)]
pub struct Permits(Vec<Arc<HeldPermits>>);

/// Permits that were reserved together.
struct HeldPermits {
    funds: Funds,
    /// `None` once they are released.
    reservation: Option<Reservation>,
}

impl Permits {
    /// Moves the permits out of an attempt's reservation, so that settling it does not release them.
    pub fn take_from(&mut self, reservation: &mut Reservation, funds: &Funds) {
        let permits = reservation.split(Unit::Permits);
        if !permits.is_empty() {
            self.0.push(Arc::new(HeldPermits { funds: funds.clone(), reservation: Some(permits) }));
        }
    }

    /// Returns `budgets` without those whose permit is held.
    pub(crate) fn not_held<'a>(&self, budgets: &'a [Charge]) -> Cow<'a, [Charge]> {
        if self.0.is_empty() {
            return Cow::Borrowed(budgets);
        }
        Cow::Owned(budgets.iter().filter(|charge| !self.holds(charge.budget)).copied().collect())
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn holds(&self, budget: BudgetId) -> bool {
        let taken = self.0.iter().filter_map(|held| held.reservation.as_ref()).flat_map(Reservation::taken);
        taken.into_iter().any(|(of, ..)| of == budget)
    }
}

impl Drop for HeldPermits {
    fn drop(&mut self) {
        if let Some(permits) = self.reservation.take() {
            self.funds.cancel(permits);
        }
    }
}
