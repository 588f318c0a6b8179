//! The reservation of one attempt, with what is needed to settle it.

use super::learned_usage_estimates::AttemptSize;
use super::meter::Meter;
use crate::request::Permits;
use quorate_dialect::operations::Workload;
use quorate_domain::Tokens;
use quorate_gateway_funds::{HeldJob, HeldTurn};
use quorate_wallet::{Cost, Receipt, Reservation};

/// The budget and permits that an attempt holds. Dropping it charges it in full.
pub(crate) struct AttemptReservation {
    pub(crate) reservation: Reservation,
    /// The most that the attempt can cost.
    pub(crate) bound: Cost,
    /// The charge if its usage stays unknown. It is the bound until more is known.
    pub(crate) assumed: Cost,
    /// Set if closing the connection stops the provider, and the attempt's cost until then can be bounded.
    pub(crate) meter: Option<Box<Meter>>,
    /// The output limit that the provider is sent, if the budget does not cover the client's own.
    pub(crate) lowered_limit: Option<Tokens>,
    /// Held until the attempt is settled.
    pub(crate) permits: Permits,
    /// One request of the target's rate limits, held until it is known whether the attempt is sent.
    pub(crate) request_slot: Option<Reservation>,
    /// The attempt's part of the target's background share, held until the attempt is settled.
    pub(super) turn: Option<Box<HeldTurn>>,
    /// The job of a background response. It holds the parts of the reservation that can be refunded.
    pub(crate) job: Option<Box<HeldJob>>,
    /// The size of a request that is not a chat request.
    pub(super) workload: Option<Workload>,
    /// Whether the model searches the web unasked, which its usage does not report.
    pub(super) always_searches: bool,
    /// Whether the request has OpenAI's preview search, which its usage does not tell from the other.
    pub(super) has_preview_search: bool,
    /// Whether its cache writes may be for twelve hours, although its usage does not say so.
    pub(super) hides_long_cache_writes: bool,
    /// The size against which its usage is measured, to learn estimates.
    pub(super) size: Option<AttemptSize>,
}

impl AttemptReservation {
    /// Makes the attempt's charges appear on its request's receipt.
    pub(crate) fn with_receipt(mut self, receipt: Option<&Receipt>) -> Self {
        if let Some(receipt) = receipt {
            self.request_slot.iter_mut().chain([&mut self.reservation]).for_each(|held| held.attach(receipt));
        }
        self
    }
}
