//! Holds a reservation across a wait that may be cancelled.

use crate::reserve_and_settle::Funds;
use quorate_wallet::Reservation;

/// The reservation of a request that is not sent yet. Dropping it releases everything, whereas a bare
/// [`Reservation`] is charged in full.
#[must_use]
pub struct Unsent<'a> {
    funds: &'a Funds,
    pub(crate) reservation: Reservation,
}

impl<'a> Unsent<'a> {
    /// Takes over a reservation.
    pub const fn new(funds: &'a Funds, reservation: Reservation) -> Self {
        Self { funds, reservation }
    }

    /// Returns the reservation, for a request that goes on.
    pub fn take(mut self) -> Reservation {
        std::mem::replace(&mut self.reservation, Reservation::NONE)
    }
}

impl Drop for Unsent<'_> {
    fn drop(&mut self) {
        if !self.reservation.is_empty() {
            self.funds.cancel(std::mem::replace(&mut self.reservation, Reservation::NONE));
        }
    }
}
