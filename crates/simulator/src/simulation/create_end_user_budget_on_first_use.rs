//! Creates an end user's budget on first use, possibly from several nodes at once.
//!
//! A node that does not know the budget proposes its creation, and retries the request until its replica has
//! the budget. In `quorate-gateway-funds`, `Funds::budgets_of` detects this case, and the gateway proposes.

use crate::node_and_request_state::event_queue::Event;
use crate::plans::plan_format::{BudgetOrigin, Plan, budget_id};
use crate::simulation::world_state::World;
use crate::states_a_campaign_must_reach::Reached;
use quorate_domain::{EndUserId, Name};
use quorate_ledger::{Command, ProvisionEndUser};

/// The delay before a waiting request is retried.
const RETRY_INTERVAL_US: u64 = 10_000;
/// The total time that a request waits for its budget before it fails.
const PROVISION_TIMEOUT_US: u64 = 2_000_000;
/// A call number that no call has, so that the node ignores the response.
const UNAWAITED_CALL: u64 = 0;

impl Plan {
    /// Turns the last budget into a template for all end users, and moves its requests to the budget of the
    /// only end user. That budget is created once, on first use, and has the id after the template's.
    #[must_use]
    pub(crate) fn with_end_user_budget(mut self) -> Self {
        let Some(template) = self.budgets.len().checked_sub(1) else { return self };
        let mut made = self.budgets[template].clone();
        made.making = BudgetOrigin::FirstSight;
        self.budgets[template].making = BudgetOrigin::Template;
        self.budgets.push(made);
        let indices = self.requests.iter_mut().flat_map(|request| &mut request.path);
        indices.filter(|index| **index == template).for_each(|index| *index = template + 1);
        self
    }
}

impl World {
    /// Returns whether a request must wait for its end user's budget. If so, proposes the budget and
    /// schedules a retry.
    pub(crate) fn waits_for_provisioning(&mut self, number: usize) -> bool {
        let plan = &self.plan.requests[number];
        let node = &self.nodes[plan.node];
        let is_missing = |index: &usize| {
            let is_made = self.plan.budgets[*index].making == BudgetOrigin::FirstSight;
            is_made && node.replica.budget(budget_id(*index)).is_none()
        };
        let is_idle =
            !node.is_up || node.is_paused || node.drain_downtime_us.is_some() || node.wallet.is_none();
        if is_idle || !plan.path.iter().any(is_missing) {
            return false;
        }
        let since = *self.requests[number].provisioning_since.get_or_insert(self.now);
        if self.now >= since + PROVISION_TIMEOUT_US {
            return false;
        }
        self.transmit(plan.node, UNAWAITED_CALL, &Command::MeetEndUser(provision_command()));
        self.plan.requests[number].at_us = self.now + RETRY_INTERVAL_US;
        self.after(RETRY_INTERVAL_US, Event::RequestArrives(number));
        true
    }

    /// Records whether an earlier command has already provisioned the end user. Call it before the entry is
    /// applied.
    pub(crate) fn cover_provisioning(&mut self, meet: &ProvisionEndUser) {
        let exists = self.log.ledger.missing_templates(&meet.organisation, &meet.end_user).next().is_none();
        self.coverage.reach(if exists { Reached::MetTwice } else { Reached::MetAtFirstSight });
    }
}

/// Returns the subject of the budget at `index` in the plan.
pub(crate) fn subject(making: BudgetOrigin, index: usize) -> String {
    match making {
        BudgetOrigin::Written => format!("team:t{index}"),
        BudgetOrigin::Template => "end-user:acme/*".to_owned(),
        BudgetOrigin::FirstSight => "end-user:acme/ann".to_owned(),
    }
}

pub(crate) fn provision_command() -> ProvisionEndUser {
    ProvisionEndUser {
        organisation: Name::parse("acme").expect("letters name an organisation"),
        end_user: EndUserId::parse("ann").expect("letters name an end user"),
    }
}
