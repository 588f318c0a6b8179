//! Builds small histories for the checkers' tests. Times are in milliseconds, and each operation has its own
//! client.

use super::{Check, Expectations, Finding, MILLISECOND, Verdict, check_all};
use crate::history::History;
use crate::history::event_payload_types::{
    Balance, BillEntry, Budget, Effect, Fault, Limit, Plan, Request, Response, Span, Unit,
};
use crate::history::{Event, Kind, Process};
use crate::prices;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ops::Range;

/// A history under construction, and the settings for its next operations.
pub(super) struct TestHistory {
    pub(super) events: Vec<Event>,
    clients: u64,
    pub(super) node: &'static str,
    pub(super) key: &'static str,
    pub(super) idempotency: Option<&'static str>,
    pub(super) end_user: Option<&'static str>,
    pub(super) covered: bool,
    pub(super) calls_tool: bool,
    pub(super) part_of: Option<&'static str>,
    limits: BTreeMap<String, u64>,
    pub(super) expectations: Expectations,
}

impl TestHistory {
    pub(super) fn new() -> Self {
        let expectations = Expectations { requests_min: 1, clock_error_ms: 0, ..Expectations::default() };
        Self {
            events: Vec::new(),
            clients: 0,
            node: "n1",
            key: "k",
            idempotency: None,
            end_user: None,
            covered: false,
            calls_tool: false,
            part_of: None,
            limits: BTreeMap::new(),
            expectations,
        }
    }

    /// Returns a history that begins with the creation of a budget.
    pub(super) fn with_budget(name: &str, unit: Unit, span: Span, limit: u64) -> Self {
        let mut history = Self::new();
        history.budget(name, unit, span, limit);
        history
    }

    /// Runs a check and returns its verdict and message.
    pub(super) fn result(&self, check: Check) -> String {
        let finding = self.finding(check);
        format!("{:?}: {}", finding.verdict, finding.what)
    }

    pub(super) fn verdict(&self, check: Check) -> Verdict {
        self.finding(check).verdict
    }

    pub(super) fn finding(&self, check: Check) -> Finding {
        let expectations = Expectations { checks: vec![check], ..self.expectations.clone() };
        let mut findings = check_all(&History::new(self.events.clone()), &expectations);
        findings.retain(|finding| finding.check == check);
        assert_eq!(findings.len(), 1, "a required check has one finding: {findings:?}");
        findings.remove(0)
    }

    pub(super) fn record(&mut self, actor: &str, f: &str, value: impl Serialize) {
        self.event((Process::Other(actor.to_owned()), Kind::Ok), f, value, 0);
    }

    /// Adds an operation by a new client.
    pub(super) fn op(
        &mut self,
        f: &str,
        when: Range<u64>,
        input: impl Serialize,
        (kind, output): (Kind, impl Serialize),
    ) {
        self.clients += 1;
        let client = Process::Client(self.clients);
        self.event((client.clone(), Kind::Invoke), f, input, when.start * MILLISECOND);
        self.event((client, kind), f, output, when.end * MILLISECOND);
    }

    fn event(&mut self, (process, kind): (Process, Kind), f: &str, value: impl Serialize, time: u64) {
        let value = serde_json::to_value(value).expect("values are JSON");
        let node = matches!(process, Process::Client(_)).then(|| self.node.to_owned());
        self.events.push(Event { process, kind, f: f.to_owned(), value, time, node });
    }

    pub(super) fn budget(&mut self, name: &str, unit: Unit, span: Span, limit: u64) {
        self.limits.insert(name.to_owned(), limit);
        let part_of = self.part_of.map(str::to_owned);
        let budget = Budget { budget: name.to_owned(), unit, span, limit, part_of };
        self.op("budget", 0..0, &budget, (Kind::Ok, &budget));
    }

    pub(super) fn limit(&mut self, name: &str, when: Range<u64>, limit: u64) {
        self.limits.insert(name.to_owned(), limit);
        let change = Limit { budget: name.to_owned(), limit };
        self.op("limit", when, &change, (Kind::Ok, &change));
    }

    /// Adds a read of a budget's balance. Nothing is granted unless `change` says so.
    pub(super) fn explain(&mut self, name: &str, when: Range<u64>, used: u64, change: impl Fn(&mut Balance)) {
        let limit = self.limits[name];
        let mut balance = Balance {
            budget: name.to_owned(),
            limit,
            used,
            granted: 0,
            free: limit.saturating_sub(used),
            in_doubt: 0,
            crash_charged: 0,
            overrun: 0,
            overspend: 0,
            excess: 0,
            spent_at_most: used,
            holdings: Vec::new(),
            lines: None,
        };
        change(&mut balance);
        self.op("explain", when, json!({"budget": name}), (Kind::Ok, balance));
    }

    /// Adds a successful request, billed from 1 ms after its invocation until 1 ms before its completion.
    pub(super) fn served(&mut self, id: &str, when: Range<u64>, needs: &[(&str, u64)], tokens: u64) {
        self.bill(id, when.start + 1..when.end - 1, tokens);
        self.request(id, when, needs, (Kind::Ok, Response { status: Some(200), ..Response::default() }));
    }

    pub(super) fn rejected(&mut self, id: &str, when: Range<u64>, needs: &[(&str, u64)], code: &str) {
        let response = Response { status: Some(429), code: Some(code.to_owned()), ..Response::default() };
        self.request(id, when, needs, (Kind::Fail, response));
    }

    /// Adds a request that got no response.
    pub(super) fn lost(&mut self, id: &str, when: Range<u64>, needs: &[(&str, u64)]) {
        self.request(id, when, needs, (Kind::Info, Response::default()));
    }

    pub(super) fn request(
        &mut self,
        id: &str,
        when: Range<u64>,
        needs: &[(&str, u64)],
        (kind, response): (Kind, Response),
    ) {
        let request = Request {
            id: id.to_owned(),
            key: self.key.to_owned(),
            needs: needs.iter().map(|(name, need)| ((*name).to_owned(), *need)).collect(),
            idempotency: self.idempotency.map(str::to_owned),
            end_user: self.end_user.map(str::to_owned),
            covered: self.covered,
            leaves: false,
            calls_tool: self.calls_tool,
        };
        self.op("request", when, request, (kind, Response { id: id.to_owned(), ..response }));
    }

    pub(super) fn bill(&mut self, id: &str, when: Range<u64>, tokens: u64) {
        let nano_usd = if self.calls_tool { prices::TOOL_CALL } else { prices::of_tokens(tokens, 0) };
        let (from, to) = (when.start * MILLISECOND, Some(when.end * MILLISECOND));
        self.record(
            "provider",
            "bill",
            BillEntry { id: id.to_owned(), tokens, nano_usd, from, to, outcome: "finished".to_owned() },
        );
    }

    /// Adds a fault that spans `when`. Injecting and healing it take 1 ms each.
    pub(super) fn fault(&mut self, nemesis: &str, when: Range<u64>, nodes: &[&str], effect: Effect) {
        let fault = Fault {
            fault: self.events.len() as u64,
            nemesis: nemesis.to_owned(),
            kind: "some".to_owned(),
            nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
            effect,
            detail: Value::Null,
        };
        let actor = || Process::Other(format!("nemesis-{}", fault.fault));
        for (f, time) in [("break", when.start), ("heal", when.end - 1)] {
            self.event((actor(), Kind::Invoke), f, &fault, time * MILLISECOND);
            self.event((actor(), Kind::Ok), f, &fault, (time + 1) * MILLISECOND);
        }
    }

    /// Adds a fault that found no target.
    pub(super) fn without_target(&mut self, nemesis: &str, when: Range<u64>) {
        self.fault(nemesis, when, &[], Effect::Hindered);
        let injected = self.events.len() - 3;
        self.events[injected].kind = Kind::Fail;
    }

    /// Adds a failed attempt to heal a fault.
    pub(super) fn unhealed(&mut self, nemesis: &str, when: Range<u64>, why: &str) {
        let (nemesis, nodes, detail) = (nemesis.to_owned(), Vec::new(), json!(why));
        let fault = Fault { fault: 0, nemesis, kind: String::new(), nodes, effect: Effect::Lost, detail };
        let actor = Process::Other("nemesis".to_owned());
        self.event((actor.clone(), Kind::Invoke), "heal", &fault, when.start * MILLISECOND);
        self.event((actor, Kind::Fail), "heal", &fault, when.end * MILLISECOND);
    }
}

/// Returns a history whose plan has two nodes and these nemeses.
pub(super) fn planned(nemeses: &[&str]) -> TestHistory {
    let mut history = TestHistory::new();
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    history.record(
        "run",
        "plan",
        Plan { nemeses: names(nemeses), nodes: names(&["n1", "n2"]), ..Plan::default() },
    );
    history
}

/// Adds a successful request for each pair of node and start time.
pub(super) fn serve_at(history: &mut TestHistory, began: &[(&'static str, u64)]) {
    for (node, began) in began {
        history.node = node;
        history.served(&format!("{node}-{began}"), *began..began + 10, &[], 5);
    }
}
