//! The commands and snapshot sections of alert receivers, resolutions and soft budgets' time zones.

use super::compare_with_frozen_bytes::Samples;
use super::guardrail_and_prompt_samples::{NOW, apply, founded, name, read};
use crate::codec::Kind;
use crate::command::Command;
use quorate_alerts::{Alerts, Command as Alerting, Incident, Observer, Rules, SoftBudget};
use quorate_audit::Note;
use quorate_catalog::{Change, Expected, ObjectId, Outcome};
use quorate_domain::{Amount, NodeId, Period, Unit, ZoneName};
use serde_json::json;

fn changes() -> Vec<Change> {
    let smtp = json!({
        "host": "mail.example", "port": 465, "security": "tls", "username": "ann", "password": "${env:P}",
        "from": "quorate@mail.example",
    });
    let receivers = [
        json!({ "name": "mail", "kind": "email", "to": ["ops@mail.example"], "smtp": smtp }),
        json!({ "name": "pager", "kind": "webhook", "team": "a", "only": ["test"], "url": "u", "secret": "s" }),
        json!({ "name": "chat", "kind": "slack", "url": "u" }),
    ];
    let expected = Expected::Any;
    let mut changes = receivers.map(|spec| Change::PutReceiver { expected, spec: read(spec) }).to_vec();
    changes.push(Change::PutTeam { expected, spec: read(json!({ "name": "a" })) });
    changes.push(Change::DeleteReceiver { expected, name: name("chat") });
    changes
}

fn alerting() -> [(&'static str, Alerting); 4] {
    let observe = |observer, subject: &str| {
        let incident =
            Incident { kind: "disk_filling", subject: subject.to_owned(), message: "full".to_owned() };
        let found = vec![Rules::default().incident(incident, NOW)];
        Alerting::Observe { observer, found, ended: vec!["disk_filling/node:1".to_owned()] }
    };
    let subject = "team:a".parse().unwrap();
    let budget = SoftBudget { subject, unit: Unit::NanoUsd, period: Period::Month, limit: Amount::new(400) };
    [
        ("alerts_observe_leader", observe(Observer::Leader, "node:1")),
        ("alerts_observe_node", observe(Observer::Node(NodeId::new(2)), "node:2")),
        ("alerts_observe_spend", observe(Observer::Spend, "node:2")),
        (
            "alerts_put_soft_budget_in",
            Alerting::PutSoftBudgetIn(budget, ZoneName::parse("Asia/Tokyo").unwrap()),
        ),
    ]
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let mut all =
        alerting().map(|(name, command)| (name, Command::Alerts(command, Note::default()))).to_vec();
    all.push(("receivers", Command::Catalog(apply(changes()))));
    assert!(all.iter().all(|(_, command)| command.level() == 4));
    all
}

pub(super) fn check(samples: &mut Samples) {
    let (mut catalog, mut alerts) = (founded(), Alerts::default());
    assert!(matches!(catalog.apply(NOW, apply(changes())), Outcome::Applied { .. }));
    samples.check("v4_receivers", Kind::State, &serde_json::to_string(catalog.receivers()).unwrap());
    samples.check("v4_receiver_id", Kind::State, &ObjectId::Receiver(name("mail")));
    alerting().into_iter().for_each(|(_, command)| alerts.apply(NOW, command));
    samples.check("v4_alert_conditions", Kind::State, alerts.conditions());
    samples.check("v4_soft_budget_zones", Kind::State, alerts.soft_budget_zones());
}
