//! Keeps the recent results of this node's calls to one model, for the health report.

use quorate_catalog::Model;
use quorate_domain::{LogTime, MonoTime, Name};
use quorate_gateway_admin::{CallCounts, CallResults};
use quorate_routing::Cause;

/// The window moves in this many steps.
const SLOTS: usize = 10;
const SLOT_US: u64 = CallResults::WINDOW_MS * 1_000 / SLOTS as u64;

/// The results of one model.
#[derive(Debug, Default)]
pub(super) struct RecentCalls {
    /// The model's creation time and provider. One that is recreated or moved starts afresh.
    owner: Option<(LogTime, Name)>,
    /// The counts by the number of their time slot.
    slots: [(u64, CallCounts); SLOTS],
    /// Everything but the counts. Its times are on the monotonic clock, which a request has read anyway.
    latest: CallResults,
}

impl RecentCalls {
    /// Returns the current counts and the latest results, for an update.
    pub(super) fn at(&mut self, model: &Model, now: MonoTime) -> (&mut CallCounts, &mut CallResults) {
        if !self.belongs_to(model) {
            *self = Self { owner: Some((model.created_at, model.spec.provider.clone())), ..Self::default() };
        }
        let number = now.micros() / SLOT_US;
        let slot = &mut self.slots[number as usize % SLOTS];
        if slot.0 != number {
            *slot = (number, CallCounts::default());
        }
        (&mut slot.1, &mut self.latest)
    }

    /// Returns the results, with times that compare with those of other nodes.
    pub(super) fn report(&self, model: &Model, now: MonoTime, wall: LogTime) -> Option<CallResults> {
        let mut results = self.belongs_to(model).then(|| self.latest.clone())?;
        let CallResults { counts, succeeded_at_us, last_errors, credentials } = &mut results;
        let recent = self.slots.iter().filter(|(number, _)| number + SLOTS as u64 > now.micros() / SLOT_US);
        recent.for_each(|(_, slot)| counts.add(slot));
        // A stream that broke may have begun before the window.
        counts.requests = counts.requests.max(counts.errors);
        let verdicts = credentials
            .iter_mut()
            .flat_map(|it| [&mut it.accepted_at_us, &mut it.rejected_at_us, &mut it.forbidden_at_us]);
        let times =
            last_errors.iter_mut().map(|error| &mut error.at_us).chain(verdicts).chain([succeeded_at_us]);
        for at_us in times.filter(|at_us| **at_us != 0) {
            *at_us = (wall.millis() * 1_000 + *at_us).saturating_sub(now.micros());
        }
        Some(results)
    }

    fn belongs_to(&self, model: &Model) -> bool {
        self.owner
            .as_ref()
            .is_some_and(|(at, provider)| *at == model.created_at && *provider == model.spec.provider)
    }
}

/// Returns whether the provider or its configuration caused a failure, and not the client's request.
pub(super) fn is_providers_fault(cause: Cause, status: Option<u16>) -> bool {
    // A wrong base URL or upstream model gives 404 or 405, and a retired model 410.
    let by_status = |status| matches!(status, ..400 | 404 | 405 | 408 | 410 | 429 | 500..);
    match cause {
        Cause::Status(status) | Cause::ErrorInside(Some(status)) => by_status(status),
        Cause::Ruled(_) => status.is_some_and(by_status),
        Cause::Unusable
        | Cause::Unproven
        | Cause::Connect
        | Cause::Timeout
        | Cause::Broken
        | Cause::AfterContent
        | Cause::ErrorInside(None)
        | Cause::CredentialsRefused
        | Cause::NotPermitted => true,
        Cause::Unsuited
        | Cause::TooLong
        | Cause::Forbidden
        | Cause::OverBudget
        | Cause::BrokenOff
        | Cause::OutOfTime
        | Cause::OtherAccount => false,
    }
}
