//! An end user who is seen for the first time, perhaps on several nodes at once: a node that does not know his budget tells
//! the log of him, as often as it must, and lets his requests come again until its replica has it.

use crate::coverage_states::Reached;
use crate::model::event_queue::Event;
use crate::plans::plan_format::{BudgetOrigin, Plan, budget_id};
use crate::simulation::world_state::World;
use quorate_domain::{EndUserId, Name};
use quorate_ledger::{Command, MeetEndUser};

/// So long a request waits before it is looked at anew.
const RETRY_INTERVAL_US: u64 = 10_000;
/// So long it waits in all before it is told that the ledger is out of reach.
const PROVISION_TIMEOUT_US: u64 = 2_000_000;
/// No exchange has this number: nobody waits for the answer.
const UNAWAITED_CALL: u64 = 0;

impl Plan {
    /// The last budget is one of all end users, and the only one of them has it when he is first seen: it is made once, and
    /// has the number after its template's.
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
    /// Whether a request has to wait until an end user is met.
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

    /// Before an entry: whether somebody else has told of him.
    pub(crate) fn cover_provisioning(&mut self, meet: &MeetEndUser) {
        let exists = self.log.ledger.unmet(&meet.organisation, &meet.end_user).next().is_none();
        self.coverage.reach(if exists { Reached::MetTwice } else { Reached::MetAtFirstSight });
    }
}

/// Whom a budget of this making is for; the one at a place of the plan, if nobody else is said.
pub(crate) fn subject(making: BudgetOrigin, index: usize) -> String {
    match making {
        BudgetOrigin::Written => format!("team:t{index}"),
        BudgetOrigin::Template => "end-user:acme/*".to_owned(),
        BudgetOrigin::FirstSight => "end-user:acme/ann".to_owned(),
    }
}

fn provision_command() -> MeetEndUser {
    MeetEndUser {
        organisation: Name::parse("acme").expect("letters name an organisation"),
        end_user: EndUserId::parse("ann").expect("letters name an end user"),
    }
}
