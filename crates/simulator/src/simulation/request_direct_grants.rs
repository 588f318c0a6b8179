//! Requests direct grants before a request reserves. Imitates `direct_grants` of `quorate-gateway-funds`.
//!
//! A real node asks only for the cold budgets of end users. The guarantees must not depend on that choice, so a
//! simulated node asks for any budget, whatever its replica shows.

use crate::node_and_request_state::event_queue::Event;
use crate::node_and_request_state::node_state::DirectCall;
use crate::plans::plan_format::{BudgetOrigin, budget_id};
use crate::simulation::create_end_user_budget_on_first_use::provision_command;
use crate::simulation::node_ledger_calls::CALL_TIMEOUT_US;
use crate::simulation::world_state::World;
use crate::states_a_campaign_must_reach::Reached;
use quorate_domain::Amount;
use quorate_ledger::{Command, DirectRequest, DirectResponse, Outcome};
use quorate_wallet::Wallet;

/// The interval at which a request checks whether its call has ended.
const POLL_INTERVAL_US: u64 = 5_000;

impl World {
    /// Returns whether a request waits for direct grants. If so, it arrives again later.
    pub(crate) fn waits_for_direct_grants(&mut self, number: usize) -> bool {
        let index = self.plan.requests[number].node;
        if self.plan.has_direct_grants() && self.requests[number].direct_call.is_none() {
            self.requests[number].direct_call = self.send_direct(index, self.direct_requests(number));
        }
        let call =
            self.requests[number].direct_call.and_then(|call| self.nodes[index].direct_calls.get(&call));
        let waits = call.is_some_and(|call| self.now < call.timeout_at);
        if waits {
            self.plan.requests[number].at_us = self.now + POLL_INTERVAL_US;
            self.after(POLL_INTERVAL_US, Event::RequestArrives(number));
        }
        waits
    }

    fn direct_requests(&self, number: usize) -> Vec<DirectRequest> {
        let plan = &self.plan.requests[number];
        let node = &self.nodes[plan.node];
        let request = |&index: &usize| {
            let (budget, id) = (&self.plan.budgets[index], budget_id(index));
            let amount = Amount::new(budget.max_reservation(plan));
            if budget.making == BudgetOrigin::FirstSight && node.replica.budget(id).is_none() {
                let new_end_user = Some((provision_command().end_user, None));
                return Some(DirectRequest { budget: budget_id(index - 1), amount, new_end_user });
            }
            let is_short = node.wallet.as_ref()?.account(id).is_none_or(|account| account.free() < amount);
            is_short.then_some(DirectRequest { budget: id, amount, new_end_user: None })
        };
        plan.path.iter().filter_map(request).collect()
    }

    /// Sends these requests and any releases, and returns the call's number.
    pub(crate) fn send_direct(&mut self, index: usize, requests: Vec<DirectRequest>) -> Option<u64> {
        let (now, node) = (self.mono(index), &mut self.nodes[index]);
        let mut message = node.wallet.as_ref().filter(|_| !node.is_paused)?.direct_message(requests, now)?;
        message.sync.report.generation = node.disk.generation();
        node.calls_sent += 1;
        let (call, command) = (node.calls_sent, Command::SyncDirectly(Box::new(message.sync.clone())));
        node.direct_calls
            .insert(call, DirectCall { message, timeout_at: self.now + CALL_TIMEOUT_US, outcome: None });
        self.transmit(index, call, &command);
        Some(call)
    }

    /// Applies the responses whose entries the replica has, and abandons the calls that have timed out.
    pub(crate) fn finish_direct_calls(&mut self, index: usize, wallet: &Wallet) {
        let (now, node) = (self.mono(index), &mut self.nodes[index]);
        node.direct_calls.retain(|_, DirectCall { message, timeout_at, outcome }| match outcome {
            _ if message.sync.report.session != wallet.session() => false,
            Some(Outcome::SyncedDirectly { number, responses })
                if node.replica.direct_grants().n_applied() >= *number =>
            {
                for response in &*responses {
                    if let DirectResponse::Granted { budget, window, .. } = *response {
                        let logged = node.replica.direct_grants().watermark(wallet.session(), budget, window);
                        let has_spent = logged.is_some_and(|it| !it.settled.is_zero());
                        self.coverage.reach_if(
                            has_spent && wallet.account(budget).is_none(),
                            Reached::AccountRestored,
                        );
                    }
                }
                wallet.apply_direct_response(&node.replica, message, responses, now);
                false
            }
            Some(Outcome::SyncedDirectly { .. }) | None => self.now < *timeout_at,
            Some(_) => {
                wallet.fence();
                false
            }
        });
    }
}
