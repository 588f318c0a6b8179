//! Loads, approvals and rollbacks through the state machine, against a small model of the prices that are served.
#![cfg(test)]

use proptest::prelude::*;
use quorate_catalog::internal::ExtraChanges;
use quorate_catalog::{Actor, Apply, Catalog, Change, Command, Date, Expected, Founding, Outcome, Pepper};
use quorate_domain::{ClusterId, KeyId, NodeId, Secret};
use quorate_prices::internal::{PriceList, PriceOrigin, PricePlan, identity, prepare_with};
use quorate_prices::{PriceFile, embedded_date, read_model};
use serde_json::{Value, json};
use std::sync::Arc;

fn today() -> Date {
    embedded_date().unwrap()
}

/// A catalogue with the provider `p`, and its wildcard model `any`.
struct Cluster(Catalog);

impl Cluster {
    fn at(vendor: &str) -> Self {
        let pepper = Secret::new([0; 32]);
        let admin_digest = Pepper::new(pepper.clone()).digest("");
        let mut cluster = Self(Catalog::default());
        let founding = Founding { cluster: ClusterId::new(0), admin: KeyId::new(0), admin_digest, pepper };
        cluster.0.apply(today().start(), Command::Found(founding));
        let provider = json!({ "name": "p", "base_url": "http://localhost/v1", "vendor": vendor });
        let spec = serde_json::from_value(provider).unwrap();
        assert!(
            cluster
                .apply(vec![Change::PutProvider { expected: Expected::Any, spec }], ExtraChanges::default())
        );
        cluster.put("any", "*", None).unwrap();
        cluster
    }

    fn apply(&mut self, changes: Vec<Change>, extra: ExtraChanges) -> bool {
        let command = Command::Apply(Apply { actor: Actor::Node(NodeId::new(0)), reason: None, changes });
        matches!(self.0.apply_extended(today().start(), command, extra).0, Outcome::Applied { .. })
    }

    fn put(&mut self, name: &str, upstream_model: &str, base_model: Option<&str>) -> Result<(), String> {
        let spec = read_model(json!({ "name": name, "provider": "p", "upstream_model": upstream_model }))?;
        let options = json!({ "services": [[{ "model": name }, { "base_model": base_model }]] });
        let extra = self.0.effective_changes(&serde_json::from_value(options).unwrap());
        let change = Change::PutModel { expected: Expected::Any, spec };
        let changes = prepare_with(&self.0, &[change], &extra, 5).map_err(|error| error.to_string())?;
        assert!(self.apply(changes, extra));
        Ok(())
    }

    fn commit(&mut self, plan: &PricePlan) -> bool {
        self.apply(
            Vec::new(),
            ExtraChanges { prices: Some(Arc::new(plan.edit.clone())), ..ExtraChanges::default() },
        )
    }

    fn plan(&self, file: &Value, is_scheduled: bool) -> PricePlan {
        let files = [PriceFile::parse(&file.to_string(), today()).unwrap()];
        let origin = if is_scheduled { PriceOrigin::Schedule(&files) } else { PriceOrigin::File(&files[0]) };
        PricePlan::load(&self.0, origin, today())
    }

    fn load(&mut self, file: &Value) -> PricePlan {
        let plan = self.plan(file, false);
        assert!(self.commit(&plan));
        plan
    }

    fn served(&self, model: &str, requested: &str) -> Value {
        let (spec, provider) = (&self.0.models()[model].spec, &self.0.providers()["p"].spec);
        let done = PriceList::for_model(&self.0, &spec.name).complete(
            spec,
            provider,
            Some(requested),
            today().start(),
        );
        done.map_or(Value::Null, |done| serde_json::to_value(done.spec).unwrap())
    }

    fn rates(&self, model: &str, requested: &str) -> [f64; 2] {
        let price = self.served(model, requested)["price"].take();
        ["input", "output"].map(|rate| price[rate].as_str().unwrap().parse().unwrap())
    }
}

fn genai(provider: &str, name: &str, prices: &Value) -> Value {
    let model = json!({ "id": name, "match": { "equals": name }, "prices": prices });
    json!({ "units": {}, "providers": [{ "id": provider, "models": [model] }] })
}

fn rates(input: f64, output: f64) -> Value {
    json!({ "input_mtok": input, "output_mtok": output })
}

#[test]
fn a_source_that_lacks_rates_removes_none() {
    let mut cluster = Cluster::at("openai");
    let before = cluster.served("any", "gpt-6.3-astra");
    assert!(cluster.load(&genai("openai", "gpt-6.3-astra", &rates(8.0, 40.0))).is_empty());
    cluster.load(&genai("openai", "gpt-6.3-astra", &rates(16.0, 80.0)));
    let after = cluster.served("any", "gpt-6.3-astra");
    for field in ["service_tiers", "per_call"] {
        assert_eq!(after["price"][field], before["price"][field]);
    }
    assert_eq!(
        [&after["price"]["cached_input"], &after["price"]["context_tiers"][0]["output"]],
        ["0.8", "120"]
    );
    assert_eq!(after["output_tokens_max"], before["output_tokens_max"]);
}

#[test]
fn a_late_source_neither_lowers_a_price_nor_asks_for_approval() {
    let mut cluster = Cluster::at("groq");
    let since = json!({ "constraint": { "start_date": today() }, "prices": rates(4.0, 8.0) });
    cluster.load(&genai("groq", "new-1", &json!([{ "prices": rates(2.0, 4.0) }, since])));
    assert!(cluster.load(&genai("groq", "new-1", &rates(2.0, 4.0))).is_empty());
    assert_eq!(cluster.load(&genai("groq", "new-1", &rates(3.0, 4.0))).edit.pending.len(), 1);
}

#[test]
fn an_announced_fall_a_new_discount_and_a_steep_rise_all_wait() {
    let later = json!({ "constraint": { "start_date": "2999-01-01" }, "prices": rates(1.0, 1.0) });
    let discount = json!({ "input_mtok": 2, "output_mtok": 4, "cache_read_mtok": 1 });
    let cheap_search = json!({ "input_mtok": 2, "output_mtok": 4, "web_searches_kcount": 0.1 });
    let announced = json!([{ "prices": rates(2.0, 4.0) }, later]);
    for offer in [announced, discount, cheap_search, rates(2_000.0, 4_000.0)] {
        let mut cluster = Cluster::at("groq");
        cluster.load(&genai("groq", "new-1", &rates(2.0, 4.0)));
        let plan = cluster.load(&genai("groq", "new-1", &offer));
        assert_eq!((plan.edit.entries.len(), plan.edit.pending.len()), (0, 1), "{offer}");
        let corrected = cluster.plan(&genai("groq", "new-1", &rates(2.0, 4.0)), true);
        assert!(cluster.commit(&corrected) && cluster.0.prices().pending.is_empty(), "{offer}");
    }
}

#[test]
fn a_new_model_takes_its_limits_from_its_family_until_a_source_has_them() {
    let mut cluster = Cluster::at("anthropic");
    for name in ["claude-opus-9", "claude-ballad-9"] {
        cluster.load(&genai("anthropic", name, &rates(4.0, 20.0)));
        let model = cluster.served("any", name);
        assert_eq!([&model["context_tokens"], &model["output_tokens_max"]], [1_000_000, 128_000], "{name}");
    }
    cluster.load(&json!({ "claude-opus-9": { "litellm_provider": "anthropic", "mode": "chat",
        "input_cost_per_token": 4e-6, "output_cost_per_token": 2e-5, "max_input_tokens": 500_000 } }));
    assert_eq!(cluster.served("any", "claude-opus-9")["context_tokens"], 500_000);
}

#[test]
fn a_lower_output_limit_and_the_fall_at_a_resellers_maker_wait() {
    let mut cluster = Cluster::at("vercel");
    let plan = cluster.load(&json!({ "claude-opus-5-5": { "litellm_provider": "anthropic", "mode": "chat",
        "input_cost_per_token": 1e-6, "output_cost_per_token": 2e-5, "max_output_tokens": 4_096 } }));
    let waiting: Vec<_> = plan.waiting.iter().map(|it| it.field.as_str()).collect();
    assert!(waiting.contains(&"price.input") && waiting.contains(&"output_tokens_max"), "{waiting:?}");
    assert_eq!(cluster.served("any", "anthropic/claude-opus-5-5")["output_tokens_max"], 128_000);
}

#[test]
fn a_model_of_a_new_entry_survives_its_rollback() {
    let mut cluster = Cluster::at("anthropic");
    cluster.load(&genai("anthropic", "claude-opus-9", &rates(7.0, 30.0)));
    cluster.put("m", "claude-opus-9", None).unwrap();
    assert!(cluster.commit(&PricePlan::rollback(&cluster.0, today()).unwrap()));
    assert_eq!((cluster.rates("m", ""), cluster.served("any", "claude-opus-9")), ([7.0, 30.0], Value::Null));
}

#[test]
fn an_edit_that_was_planned_before_another_is_rejected() {
    let mut cluster = Cluster::at("openai");
    let stale = cluster.plan(&genai("openai", "gpt-6.1-sol", &rates(3.0, 30.0)), false);
    cluster.load(&genai("openai", "gpt-6.1-sol", &rates(9.0, 90.0)));
    assert!(!cluster.commit(&stale));
    assert_eq!(cluster.rates("any", "gpt-6.1-sol"), [9.0, 90.0]);
}

#[test]
fn a_large_load_applies_with_its_last_part_and_rolls_back_whole() {
    let mut cluster = Cluster::at("groq");
    let entry =
        |at| json!({ "vendor": "groq", "name": format!("{at:0>190}"), "price": { "input": 1, "output": 2 } });
    let parts = cluster.plan(&(0..1_000).map(entry).collect(), false).edit.into_parts();
    assert!(parts.len() > 1);
    // A proposer that stops after its first part leaves nothing behind for the next one.
    let abandoned = PricePlan { edit: parts[0].clone(), ..PricePlan::default() };
    assert!(cluster.commit(&abandoned));
    cluster.load(&genai("groq", "new-1", &rates(2.0, 4.0)));
    for edit in cluster.plan(&(0..1_000).map(entry).collect(), false).edit.into_parts() {
        assert_eq!(cluster.0.prices().entries.len(), 1);
        assert!(cluster.commit(&PricePlan { edit, ..PricePlan::default() }));
    }
    assert_eq!(cluster.0.prices().entries.len(), 1_001);
    for edit in PricePlan::rollback(&cluster.0, today()).unwrap().edit.into_parts() {
        assert!(cluster.commit(&PricePlan { edit, ..PricePlan::default() }));
    }
    assert_eq!((cluster.0.prices().entries.len(), cluster.0.prices().loads.len()), (1, 1));
}

#[test]
fn a_deployment_is_completed_like_its_base_model() {
    let mut cluster = Cluster::at("azure");
    cluster.put("own", "gpt-4o", None).unwrap();
    for base in ["gpt-4o", "azure/gpt-4o"] {
        cluster.put("local", "prod-chat", Some(base)).unwrap();
        let [own, local] = ["own", "local"].map(|name| cluster.served(name, ""));
        for field in ["price", "context_tokens", "output_tokens_max", "tokenizer", "media_tokens_max"] {
            assert_eq!(local[field], own[field], "{field}");
        }
        assert_eq!(local["upstream_model"], "prod-chat");
        assert_eq!(identity(&serde_json::from_value(local).unwrap()), "gpt-4o");
    }
    assert!(cluster.put("local", "prod-chat", None).unwrap_err().contains("base_model"));
}

#[derive(Clone, Debug)]
enum Step {
    Published([u8; 2]),
    Scheduled([u8; 2]),
    Own([u8; 2]),
    Approve,
    RollBack,
    WriteModelAgain,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let rates = || (1..4_u8, 9..12_u8).prop_map(<[u8; 2]>::from);
    let step = prop_oneof![
        rates().prop_map(Step::Published),
        rates().prop_map(Step::Scheduled),
        rates().prop_map(Step::Own),
        Just(Step::Approve),
        Just(Step::RollBack),
        Just(Step::WriteModelAgain),
    ];
    prop::collection::vec(step, 1..10)
}

/// One entry's base rates, as the manual describes them.
struct Prices {
    served: [u8; 2],
    waiting: Option<[u8; 2]>,
    history: Vec<[u8; 2]>,
}

impl Prices {
    fn follow(&mut self, step: &Step) {
        let before = self.served;
        match *step {
            Step::Scheduled(offer) if self.waiting == Some(offer) => {}
            Step::Published(offer) | Step::Scheduled(offer) => {
                self.served = [0, 1].map(|at| offer[at].max(before[at]));
                self.waiting = (offer != self.served).then_some(offer);
            }
            Step::Own(offer) => (self.served, self.waiting) = (offer, None),
            Step::Approve => {
                let Some(offer) = self.waiting.take() else { return };
                self.served = offer;
                return self.history.push(before);
            }
            Step::RollBack => {
                let Some(earlier) = self.history.pop() else { return };
                (self.served, self.waiting) = (earlier, self.waiting.or(Some(before)));
                return;
            }
            Step::WriteModelAgain => {}
        }
        self.history.extend((before != self.served).then_some(before));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_model_of_an_entry_is_served_at_the_price_that_the_manual_describes(steps in steps()) {
        let (name, mut cluster) = ("house-1", Cluster::at("groq"));
        let own = |[input, output]: [u8; 2]| {
            json!([{ "vendor": "groq", "name": name, "price": { "input": input, "output": output }, "context_tokens": 9 }])
        };
        cluster.load(&own([2, 10]));
        cluster.put("m", name, None).unwrap();
        cluster.put("local", "prod", Some(name)).unwrap();
        let mut model = Prices { served: [2, 10], waiting: None, history: Vec::new() };
        for step in &steps {
            let published = |[input, output]: [u8; 2]| genai("groq", name, &rates(input.into(), output.into()));
            let plan = match *step {
                Step::Published(offer) => Some(cluster.plan(&published(offer), false)),
                Step::Scheduled(offer) => Some(cluster.plan(&published(offer), true)),
                Step::Own(offer) => Some(cluster.plan(&own(offer), false)),
                Step::Approve => PricePlan::approval(&cluster.0, None, today()).ok(),
                Step::RollBack => PricePlan::rollback(&cluster.0, today()).filter(|_| !model.history.is_empty()),
                Step::WriteModelAgain => {
                    let before = Arc::clone(&cluster.0.models()["m"]);
                    cluster.put("m", name, None).unwrap();
                    prop_assert_eq!(&cluster.0.models()["m"], &before, "an unchanged file changes nothing");
                    None
                }
            };
            prop_assert!(plan.is_none_or(|plan| cluster.commit(&plan)));
            model.follow(step);
            for served in ["any", "m", "local"] {
                prop_assert_eq!(cluster.rates(served, name), model.served.map(f64::from), "{} after {:?}", served, step);
            }
            prop_assert_eq!(cluster.0.prices().pending.len(), usize::from(model.waiting.is_some()));
        }
    }
}
