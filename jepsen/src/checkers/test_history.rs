//! Small histories for tests, in milliseconds. Every operation is a client of its own.

use super::{Check, Expectations, Finding, MILLISECOND, Verdict, judge};
use crate::history::History;
use crate::history::event_values::{
    Answer, Billed, Books, Budget, Effect, Fault, Limit, Plan, Request, Span, Unit,
};
use crate::history::{Event, Kind, Process};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ops::Range;

/// A history that is being written, and who does what comes next.
pub(super) struct Script {
    pub(super) events: Vec<Event>,
    clients: u64,
    pub(super) node: &'static str,
    pub(super) key: &'static str,
    pub(super) idempotency: Option<&'static str>,
    pub(super) covered: bool,
    pub(super) part_of: Option<&'static str>,
    limits: BTreeMap<String, u64>,
    pub(super) expectations: Expectations,
}

impl Script {
    pub(super) fn new() -> Self {
        let expectations = Expectations { requests_min: 1, clock_error_ms: 0, ..Expectations::default() };
        Self {
            events: Vec::new(),
            clients: 0,
            node: "n1",
            key: "k",
            idempotency: None,
            covered: false,
            part_of: None,
            limits: BTreeMap::new(),
            expectations,
        }
    }

    /// What a check says of it: its verdict and its sentence.
    pub(super) fn judged(&self, check: Check) -> String {
        let finding = self.finding(check);
        format!("{:?}: {}", finding.verdict, finding.what)
    }

    pub(super) fn verdict(&self, check: Check) -> Verdict {
        self.finding(check).verdict
    }

    pub(super) fn finding(&self, check: Check) -> Finding {
        let expectations = Expectations { checks: vec![check], ..self.expectations.clone() };
        let mut findings = judge(&History::new(self.events.clone()), &expectations);
        findings.retain(|finding| finding.check == check);
        assert_eq!(findings.len(), 1, "what is expected is found once: {findings:?}");
        findings.remove(0)
    }

    pub(super) fn note(&mut self, who: &str, f: &str, value: impl Serialize) {
        self.event((Process::Other(who.to_owned()), Kind::Ok), f, value, 0);
    }

    /// One operation of a client of its own.
    pub(super) fn call(
        &mut self,
        f: &str,
        when: Range<u64>,
        asked: impl Serialize,
        (kind, said): (Kind, impl Serialize),
    ) {
        self.clients += 1;
        let client = Process::Client(self.clients);
        self.event((client.clone(), Kind::Invoke), f, asked, when.start * MILLISECOND);
        self.event((client, kind), f, said, when.end * MILLISECOND);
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
        self.call("budget", 0..0, &budget, (Kind::Ok, &budget));
    }

    pub(super) fn limit(&mut self, name: &str, when: Range<u64>, limit: u64) {
        self.limits.insert(name.to_owned(), limit);
        let change = Limit { budget: name.to_owned(), limit };
        self.call("limit", when, &change, (Kind::Ok, &change));
    }

    /// The ledger's word: nothing granted, unless `change` says so.
    pub(super) fn books(&mut self, name: &str, when: Range<u64>, used: u64, change: impl Fn(&mut Books)) {
        let limit = self.limits[name];
        let mut books = Books {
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
        change(&mut books);
        self.call("explain", when, json!({"budget": name}), (Kind::Ok, books));
    }

    /// Answered, and billed for so many tokens from a millisecond after its beginning to one before its end.
    pub(super) fn served(&mut self, id: &str, when: Range<u64>, needs: &[(&str, u64)], tokens: u64) {
        self.bill(id, when.start + 1..when.end - 1, tokens);
        self.request(id, when, needs, (Kind::Ok, Answer { status: Some(200), ..Answer::default() }));
    }

    pub(super) fn refused(&mut self, id: &str, when: Range<u64>, needs: &[(&str, u64)], code: &str) {
        let answer = Answer { status: Some(429), code: Some(code.to_owned()), ..Answer::default() };
        self.request(id, when, needs, (Kind::Fail, answer));
    }

    /// Its client heard nothing.
    pub(super) fn lost(&mut self, id: &str, when: Range<u64>, needs: &[(&str, u64)]) {
        self.request(id, when, needs, (Kind::Info, Answer::default()));
    }

    pub(super) fn request(
        &mut self,
        id: &str,
        when: Range<u64>,
        needs: &[(&str, u64)],
        (kind, answer): (Kind, Answer),
    ) {
        let request = Request {
            id: id.to_owned(),
            key: self.key.to_owned(),
            needs: needs.iter().map(|(name, need)| ((*name).to_owned(), *need)).collect(),
            idempotency: self.idempotency.map(str::to_owned),
            covered: self.covered,
            leaves: false,
        };
        self.call("request", when, request, (kind, Answer { id: id.to_owned(), ..answer }));
    }

    pub(super) fn bill(&mut self, id: &str, when: Range<u64>, tokens: u64) {
        let (from, to) = (when.start * MILLISECOND, Some(when.end * MILLISECOND));
        self.note(
            "provider",
            "bill",
            Billed { id: id.to_owned(), tokens, from, to, outcome: "finished".to_owned() },
        );
    }

    /// A fault from its beginning to the end of its healing; each takes a millisecond to be made and to be healed.
    pub(super) fn fault(&mut self, nemesis: &str, when: Range<u64>, nodes: &[&str], effect: Effect) {
        let fault = Fault {
            fault: self.events.len() as u64,
            nemesis: nemesis.to_owned(),
            kind: "some".to_owned(),
            nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
            effect,
            detail: Value::Null,
        };
        let who = || Process::Other(format!("nemesis-{}", fault.fault));
        for (f, time) in [("break", when.start), ("heal", when.end - 1)] {
            self.event((who(), Kind::Invoke), f, &fault, time * MILLISECOND);
            self.event((who(), Kind::Ok), f, &fault, (time + 1) * MILLISECOND);
        }
    }

    /// A fault that found nothing to strike.
    pub(super) fn in_vain(&mut self, nemesis: &str, when: Range<u64>) {
        self.fault(nemesis, when, &[], Effect::Hindered);
        let made = self.events.len() - 3;
        self.events[made].kind = Kind::Fail;
    }

    /// A fault that stays, and why.
    pub(super) fn unmended(&mut self, nemesis: &str, when: Range<u64>, why: &str) {
        let (nemesis, nodes, detail) = (nemesis.to_owned(), Vec::new(), json!(why));
        let fault = Fault { fault: 0, nemesis, kind: String::new(), nodes, effect: Effect::Lost, detail };
        let who = Process::Other("nemesis".to_owned());
        self.event((who.clone(), Kind::Invoke), "heal", &fault, when.start * MILLISECOND);
        self.event((who, Kind::Fail), "heal", &fault, when.end * MILLISECOND);
    }
}

/// A run that was to have these nemeses, on two nodes.
pub(super) fn planned(nemeses: &[&str]) -> Script {
    let mut script = Script::new();
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    script.note(
        "run",
        "plan",
        Plan { nemeses: names(nemeses), nodes: names(&["n1", "n2"]), ..Plan::default() },
    );
    script
}

/// A request to each node, when it begins.
pub(super) fn ask(script: &mut Script, began: &[(&'static str, u64)]) {
    for (node, began) in began {
        script.node = node;
        script.served(&format!("{node}-{began}"), *began..began + 10, &[], 5);
    }
}
