//! Models as operators write them, through preparation and the state machine to what a request is served with.
#![cfg(test)]

use quorate_catalog::{
    Actor, Apply, Catalog, Change, Command, Date, Expected, Founding, ModelSpec, Outcome, Pepper,
};
use quorate_domain::{ClusterId, KeyId, LogTime, NodeId, Secret};
use quorate_prices::{
    PriceFile, complete, embedded_date, embedded_listings, prepare, read_model, read_route, show, update,
};
use serde_json::{Value, json};

fn day(text: &str) -> LogTime {
    text.parse::<Date>().unwrap().start()
}

fn now() -> LogTime {
    embedded_date().unwrap().start()
}

/// A catalogue with the provider `p`.
struct Cluster {
    catalog: Catalog,
    level: u32,
}

impl Cluster {
    fn with(provider: &Value) -> Self {
        let pepper = Secret::new([0; 32]);
        let admin_digest = Pepper::new(pepper.clone()).digest("");
        let mut cluster = Self { catalog: Catalog::default(), level: 3 };
        let founding = Founding { cluster: ClusterId::new(0), admin: KeyId::new(0), admin_digest, pepper };
        cluster.catalog.apply(now(), Command::Found(founding));
        let spec = serde_json::from_value(merged(
            json!({ "name": "p", "base_url": "http://localhost/v1" }),
            provider,
        ))
        .unwrap();
        cluster.apply(vec![Change::PutProvider { expected: Expected::Any, spec }]);
        cluster
    }

    fn at(vendor: &str) -> Self {
        let dialect = if matches!(vendor, "anthropic" | "gemini" | "bedrock") { vendor } else { "openai" };
        Self::with(&json!({ "vendor": vendor, "dialect": dialect }))
    }

    fn apply(&mut self, changes: Vec<Change>) {
        let outcome = self.catalog.apply(
            now(),
            Command::Apply(Apply { actor: Actor::Node(NodeId::new(0)), reason: None, changes }),
        );
        assert!(matches!(outcome, Outcome::Applied { .. }), "{outcome:?}");
    }

    fn write(&mut self, change: Change) -> Result<(), String> {
        let changes = prepare(&self.catalog, &[change], self.level).map_err(|error| error.to_string())?;
        self.apply(changes);
        Ok(())
    }

    /// Writes the model `m`.
    fn put(&mut self, upstream_model: &str, fields: &Value) -> Result<(), String> {
        let written =
            merged(json!({ "name": "m", "provider": "p", "upstream_model": upstream_model }), fields);
        self.write(Change::PutModel { expected: Expected::Any, spec: read_model(written)? })
    }

    fn stored(&self) -> &ModelSpec {
        &self.catalog.models()["m"].spec
    }

    fn shown(&self) -> Value {
        show(self.stored(), Some(&self.catalog.providers()["p"].spec), now())
    }

    fn served(&self, requested: &str, at: LogTime) -> Option<Value> {
        let done = complete(self.stored(), &self.catalog.providers()["p"].spec, Some(requested), at).ok()?;
        Some(serde_json::to_value(done.spec).unwrap())
    }

    fn price(&self, requested: &str) -> Value {
        self.served(requested, now()).unwrap()["price"].take()
    }

    /// Applies an update, and returns its differences.
    fn update(&mut self, file: Option<&str>) -> Vec<String> {
        let file = file.map(|text| PriceFile::parse(text, embedded_date().unwrap()).unwrap());
        let planned = update(&self.catalog, file.as_ref(), now()).unwrap();
        self.apply(planned.changes);
        planned
            .differences
            .iter()
            .map(|one| format!("{} {} {} {}", one.upstream_model, one.field, one.old, one.new))
            .collect()
    }
}

fn merged(mut base: Value, more: &Value) -> Value {
    more.as_object().unwrap().iter().for_each(|(name, value)| base[name] = value.clone());
    base
}

fn own_price() -> Value {
    json!({ "price": { "input": "1", "output": "2" }, "context_tokens": 1_000_000 })
}

#[test]
fn a_name_is_enough_for_more_than_two_thousand_models() {
    let mut complete = 0;
    for listing in embedded_listings() {
        let mut cluster = Cluster::at(listing.vendor.as_str());
        match cluster.put(&listing.name, &json!({})) {
            Ok(()) => complete += usize::from(listing.context_tokens.is_some()),
            Err(error) => assert!(
                listing.context_tokens.is_none() && error.contains("missing field `context_tokens`"),
                "{error}"
            ),
        }
    }
    assert!(complete >= 2_000, "{complete}");
}

#[test]
fn a_known_model_gets_every_rate_and_limit() {
    let mut cluster = Cluster::at("anthropic");
    cluster.put("claude-haiku-5-5", &json!({})).unwrap();
    let model = cluster.served("", now()).unwrap();
    let rates = ["input", "cached_input", "cache_write", "cache_write_1h", "output"]
        .map(|rate| &model["price"][rate]);
    assert_eq!(rates, ["0.1", "0.01", "0.125", "0.2", "0.5"]);
    assert_eq!(model["price"]["context_tiers"][0]["output"], "2.5");
    assert_eq!([&model["context_tokens"], &model["output_tokens_max"]], [1_000_000, 128_000]);
    assert_eq!(model["media_tokens_max"]["image"], 4_800);
    assert!(model["takes"].is_null(), "capabilities never refuse a request");
}

#[test]
fn own_base_prices_get_surcharges_in_proportion_but_no_discounts() {
    let mut cluster = Cluster::with(&json!({ "dialect": "gemini" }));
    cluster.put("gemini-3.1-pro-preview", &own_price()).unwrap();
    let price = cluster.price("");
    assert_eq!(price["context_tiers"], json!([{ "above": 200_000, "input": "2", "output": "3" }]));
    assert!(price["cached_input"].is_null() && price["service_tiers"].is_null());

    let mut cluster = Cluster::at("anthropic");
    cluster.put("claude-opus-5-5", &own_price()).unwrap();
    assert!(cluster.price("")["cached_input"].is_null());
    cluster.put("claude-opus-5-5", &json!({ "price": { "input": "4", "output": "20" } })).unwrap();
    assert_eq!(cluster.price("")["cached_input"], "0.2", "the list price has the list's discounts");
}

#[test]
fn an_unknown_model_gets_the_published_multipliers_of_its_dialect() {
    let mut cluster = Cluster::with(&json!({ "dialect": "anthropic" }));
    cluster.put("house-model", &own_price()).unwrap();
    let price = cluster.price("");
    let rates = [
        &price["cache_write"],
        &price["cache_write_1h"],
        &price["regions"]["us"],
        &price["per_call"]["web_search"],
    ];
    assert_eq!(rates, ["1.25", "2", "1.1", "0.01"]);
}

#[test]
fn what_the_operator_wrote_wins() {
    let mut cluster = Cluster::at("openai");
    let price = json!({ "cache_write": "9", "context_tiers": [], "per_call": { "web_search": "0" } });
    let fields = json!({ "price": price, "context_tokens": 500, "output_limit_parameter": "max_tokens", "tokenizer": "cl100k_base" });
    cluster.put("gpt-5.6-luna", &fields).unwrap();
    let model = cluster.served("", now()).unwrap();
    assert_eq!([&model["price"]["cache_write"], &model["price"]["per_call"]["web_search"]], ["9", "0"]);
    assert_eq!(model["price"]["context_tiers"], json!([]));
    assert_eq!([&model["context_tokens"], &model["output_tokens_max"]], [500, 500]);
    assert_eq!([&model["output_limit_parameter"], &model["tokenizer"]], ["max_tokens", "cl100k_base"]);

    cluster.put("gpt-5.6-luna", &json!({})).unwrap();
    let model = cluster.served("", now()).unwrap();
    assert_eq!(
        [&model["output_limit_parameter"], &model["tokenizer"]],
        ["max_completion_tokens", "o200k_base"]
    );
}

#[test]
fn a_unit_price_leaves_the_listed_token_rates_and_needs_none_elsewhere() {
    let mut cluster = Cluster::at("gemini");
    cluster.put("gemini-3-pro-image", &json!({ "price": { "per_image": "0.134" } })).unwrap();
    let price = cluster.price("");
    assert_eq!([&price["input"], &price["output"], &price["per_image"]], ["2", "12", "0.134"]);

    for mut cluster in [Cluster::at("openai"), Cluster::with(&json!({}))] {
        cluster.put("house-painter", &json!({ "price": { "per_image": "0.04" } })).unwrap();
        assert!(cluster.stored().price.is_by_units_only());
        let with_tokens = json!({ "price": { "input": "1", "output": "2", "per_search": "0.01" } });
        assert!(cluster.put("house-model", &with_tokens).unwrap_err().contains("context_tokens"));
    }
}

#[test]
fn a_listed_unit_price_never_replaces_a_written_rate() {
    let model = |price: Value| json!({ "price": price, "context_tokens": 1_000 });
    let mut openai = Cluster::at("openai");
    openai.put("whisper-1", &model(json!({ "input": "0", "output": "0", "audio_input": "5" }))).unwrap();
    assert!(openai.price("")["per_second"].is_null());
    openai.put("whisper-1", &json!({})).unwrap();
    assert_eq!(openai.price("")["per_second"], "0.0001");

    let mut self_hosted = Cluster::with(&json!({}));
    self_hosted.put("tts-1", &model(json!({ "input": "0", "output": "0" }))).unwrap();
    assert!(self_hosted.price("")["per_character"].is_null());
}

#[test]
fn media_rates_do_not_follow_the_operators_text_rates() {
    let mut cluster = Cluster::at("gemini");
    for (output, image_output) in [("0", "120"), ("120", "120"), ("200", "200")] {
        cluster.put("gemini-3-pro-image", &json!({ "price": { "input": "2", "output": output } })).unwrap();
        assert_eq!(cluster.price("")["image_output"], image_output);
    }
}

#[test]
fn an_older_model_keeps_max_tokens_unless_its_vendor_rejects_that() {
    for (level, name, parameter) in [
        (2, "gpt-4o", "max_tokens"),
        (2, "my-deployment", "max_tokens"),
        (2, "gpt-5.6-luna", "max_completion_tokens"),
        (3, "my-deployment", "max_completion_tokens"),
    ] {
        let mut cluster = Cluster { level, ..Cluster::at("azure") };
        cluster.put(name, &own_price()).unwrap();
        assert_eq!(cluster.served("", now()).unwrap()["output_limit_parameter"], parameter, "{name}");
    }
}

#[test]
fn an_image_at_a_current_openai_model_reserves_less_than_its_context_window() {
    let mut cluster = Cluster::at("openai");
    for (name, tokens) in [("gpt-5.6-luna", 36_016), ("gpt-6.1-sol", 73_816)] {
        cluster.put(name, &json!({})).unwrap();
        assert_eq!(cluster.served("", now()).unwrap()["media_tokens_max"]["image"], tokens);
    }
}

#[test]
fn below_level_three_a_full_model_keeps_the_old_format_and_is_still_completed() {
    let mut cluster = Cluster { level: 2, ..Cluster::at("anthropic") };
    cluster.put("claude-haiku-5-5", &own_price()).unwrap();
    assert_eq!(cluster.stored().level(), 1);
    assert_eq!(cluster.price("")["context_tiers"][0]["input"], "5");
    cluster.put("claude-haiku-5-5", &cluster.shown()).unwrap();
    assert_eq!(cluster.stored().level(), 1, "what is shown can be written back");
    assert!(cluster.update(None).is_empty());
}

#[test]
fn a_shown_model_reads_as_the_stored_one_and_an_edited_value_becomes_the_operators() {
    for (vendor, name) in [
        ("anthropic", "claude-haiku-5-5"),
        ("openai", "gpt-6-sol"),
        ("openai", "*"),
        ("openai", "tts-1"),
        ("gemini", "gemini-3.1-pro-preview"),
    ] {
        let mut cluster = Cluster::at(vendor);
        cluster.put(name, &json!({})).unwrap();
        let stored = cluster.stored().clone();
        cluster.put(name, &cluster.shown()).unwrap();
        assert_eq!(*cluster.stored(), stored);

        let mut edited = cluster.shown();
        edited["price"]["input"] = json!("77");
        cluster.put(name, &edited).unwrap();
        assert_eq!(cluster.shown()["price"]["input"], "77");
        assert!(cluster.shown()["completed"].get("price.input").is_none());
    }
}

#[test]
fn an_unknown_model_is_told_what_is_missing_and_the_nearest_names() {
    let error = Cluster::at("anthropic").put("claude-opus-5.5", &json!({})).unwrap_err();
    assert!(
        error.contains("missing field `price` and `context_tokens`")
            && error.contains("names are claude-opus-5-5,"),
        "{error}"
    );
    let error = Cluster::with(&json!({})).put("gpt-6-sol", &json!({ "context_tokens": 9 })).unwrap_err();
    assert!(error.contains("missing field `price`: the provider has no `vendor`"), "{error}");
    let error = Cluster::at("ollama").put("*", &json!({})).unwrap_err();
    assert!(error.contains("has no models of ollama"), "{error}");
}

#[test]
fn a_wildcard_prices_each_name_and_refuses_an_unknown_one() {
    let mut cluster = Cluster::at("anthropic");
    cluster.put("*", &json!({})).unwrap();
    assert_eq!(
        [&cluster.price("claude-opus-5-5")["input"], &cluster.price("claude-haiku-5-5")["input"]],
        ["4", "0.1"]
    );
    assert_eq!(cluster.served("claude-opus-9", now()), None);
    assert_eq!(cluster.served("", now()), None);
}

#[test]
fn a_route_target_implies_its_model() {
    let mut cluster = Cluster::at("openrouter");
    let route = |targets| Change::PutRoute {
        expected: Expected::Any,
        spec: read_route(json!({ "name": "r", "targets": targets })).unwrap(),
    };
    cluster.write(route(json!(["p/openai/gpt-6-sol", { "model": "p/*" }]))).unwrap();
    let names =
        ["p/openai/gpt-6-sol", "p/"].map(|name| cluster.catalog.models()[name].spec.upstream_model.as_str());
    assert_eq!(names, ["openai/gpt-6-sol", "*"]);
    assert!(cluster.write(route(json!(["p/gpt-6-sol"]))).unwrap_err().contains("openai/gpt-6-sol"));
}

#[test]
fn an_announced_price_applies_from_its_day() {
    let mut cluster = Cluster::at("gemini");
    cluster.put("gemini-3.8-flash", &json!({})).unwrap();
    let input = |at| cluster.served("", at).unwrap()["price"]["input"].take();
    assert_eq!([input(day("2026-12-31")), input(day("2027-01-01"))], ["0.75", "1.5"]);
}

#[test]
fn a_regional_address_has_its_surcharge() {
    for (address, surcharge) in
        [("https://eu.api.openai.com/v1", json!("1.1")), ("https://api.openai.com/v1", Value::Null)]
    {
        let mut cluster = Cluster::with(&json!({ "base_url": address }));
        cluster.put("gpt-6.2-astra", &json!({})).unwrap();
        assert_eq!(cluster.price("")["regions"]["endpoint"], surcharge);
    }
}

const FILE: &str = r#"
date = 2027-02-01
[[models]]
vendor = "groq"
name = "openai/gpt-oss-20b"
price = { input = 7, output = "8.5" }
[[models]]
vendor = "groq"
name = "brand-new"
price = { input = 0.0000011e6, output = 2 }
context_tokens = "1000"
"#;

#[test]
fn an_update_changes_what_was_left_out_and_survives_writing_the_model_again() {
    let mut cluster = Cluster::at("groq");
    let fields = json!({ "price": { "output": "1" } });
    cluster.put("openai/gpt-oss-20b", &fields).unwrap();
    let before = cluster.price("");
    let differences = cluster.update(Some(FILE));
    assert!(
        differences.contains(&format!(r#"openai/gpt-oss-20b price.input {} "7""#, before["input"])),
        "{differences:?}"
    );
    cluster.put("openai/gpt-oss-20b", &fields).unwrap();
    assert_eq!([&cluster.price("")["input"], &cluster.price("")["output"]], ["7", "1"]);
    assert_eq!(cluster.shown()["completed"]["price.input"]["source"], "catalogue of 2027-02-01 (price file)");
    assert!(cluster.update(Some(FILE)).is_empty());
    assert_eq!((cluster.update(None).len(), cluster.price("")), (differences.len(), before));
}

#[test]
fn an_update_teaches_a_wildcard_new_names() {
    let mut cluster = Cluster::at("groq");
    cluster.put("*", &json!({})).unwrap();
    assert_eq!(cluster.served("brand-new", now()), None);
    assert!(cluster.update(Some(FILE)).contains(&r#"brand-new price.input null "1.1""#.to_owned()));
    assert_eq!(
        [&cluster.price("brand-new")["input"], &cluster.price("openai/gpt-oss-20b")["input"]],
        ["1.1", "7"]
    );
}

#[test]
fn an_update_names_the_new_entries_that_a_wildcard_cannot_serve() {
    let mut cluster = Cluster::at("groq");
    cluster.put("*", &json!({})).unwrap();
    let text = r#"models = [{ vendor = "groq", name = "new", price = { input = 1, output = 2 } }]"#;
    let file = PriceFile::parse(text, embedded_date().unwrap()).unwrap();
    let planned = update(&cluster.catalog, Some(&file), now()).unwrap();
    assert_eq!(Vec::from_iter(planned.incomplete), ["groq/new"]);
}

#[test]
fn a_malformed_file_names_its_entry() {
    let error = |text: &str| PriceFile::parse(text, embedded_date().unwrap()).unwrap_err().to_string();
    for (text, expected) in [
        (FILE.replace("\"8.5\"", "\"8,5\""), "entry 1 (groq/openai/gpt-oss-20b): price.output: "),
        (FILE.replace("output = 2", "output = -2"), "entry 2 (groq/brand-new): price.output: "),
        (FILE.replace(", output = 2", ""), "entry 2 (groq/brand-new): price: missing field `output`"),
        (FILE.replace("context_tokens", "context"), "entry 2 (groq/brand-new): context: unknown field"),
        (
            FILE.replace("brand-new", "openai/GPT-oss-20b"),
            "entry 2 (groq/openai/GPT-oss-20b): the file lists this model twice",
        ),
        (
            r#"{"x":{"litellm_provider":"groq","mode":"chat","input_cost_per_token":"a"}}"#.to_owned(),
            "entry x: input_cost_per_token: ",
        ),
        (
            r#"[{"id":"groq","models":[{"id":"x","prices":{"input_mtok":-1}}]}]"#.to_owned(),
            "entry groq/x: input_mtok: ",
        ),
        (r#"{"models":[{"vendor":"groq""#.to_owned(), "invalid JSON: "),
        (String::new(), "it has no entries"),
    ] {
        assert!(error(&text).starts_with(expected), "{}", error(&text));
    }
}

#[test]
fn a_missing_or_null_price_in_a_file_leaves_the_old_price_and_is_named() {
    let litellm = |mut entry: Value| {
        (entry["litellm_provider"], entry["mode"]) = (json!("openai"), json!("chat"));
        let other = json!({"litellm_provider": "groq", "mode": "chat", "input_cost_per_token": 1e-6, "output_cost_per_token": 1e-6});
        json!({ "gpt-4o-mini": entry, "other": other })
    };
    let genai = |prices: Value| {
        let model = |id: &str, prices| json!({ "id": id, "match": { "equals": id }, "prices": prices });
        let other = model("other", json!({ "input_mtok": 1, "output_mtok": 1 }));
        json!([{ "id": "openai", "models": [model("gpt-4o-mini", prices), other] }])
    };
    let later = json!([{ "effective_at": "2999-01-01", "output_cost_per_token": null }]);
    let dated = json!({ "constraint": { "start_date": "2999-01-01" }, "prices": {} });
    for file in [
        litellm(json!({ "input_cost_per_token": null, "output_cost_per_token": 1e-6 })),
        litellm(json!({ "output_cost_per_token": 1e-6 })),
        litellm(json!({ "input_cost_per_token": 1e-6, "output_cost_per_token": null })),
        litellm(
            json!({ "input_cost_per_token": 1e-6, "output_cost_per_token": 1e-6, "scheduled_pricing": later }),
        ),
        genai(json!({ "input_mtok": null, "output_mtok": 1 })),
        genai(json!({ "input_mtok": 1 })),
        genai(json!({ "requests_kcount": 5 })),
        genai(json!([{ "prices": { "input_mtok": 1, "output_mtok": 1 } }, dated])),
    ] {
        for name in ["gpt-4o-mini", "*"] {
            let mut cluster = Cluster::at("openai");
            cluster.put(name, &json!({})).unwrap();
            let parsed = PriceFile::parse(&file.to_string(), embedded_date().unwrap()).unwrap();
            let planned = update(&cluster.catalog, Some(&parsed), now()).unwrap();
            assert_eq!(Vec::from_iter(planned.unpriced), ["openai/gpt-4o-mini"], "{file}");
            cluster.apply(planned.changes);
            let price = cluster.served("gpt-4o-mini", day("2999-01-02")).unwrap()["price"].take();
            assert_eq!([&price["input"], &price["output"]], ["0.15", "0.6"], "{file}");
        }
    }
}

#[test]
fn a_unit_price_does_not_make_the_one_missing_token_rate_free() {
    let price = json!({ "input": null, "output": "2", "per_second": "0.0001" });
    let file = json!({ "models": [{ "vendor": "mistral", "name": "new", "price": price }] }).to_string();
    let error = PriceFile::parse(&file, embedded_date().unwrap()).unwrap_err().to_string();
    assert_eq!(error, "entry 1 (mistral/new): price: missing field `input`");
    let written = json!({ "price": price, "context_tokens": 9 });
    assert!(
        Cluster::with(&json!({})).put("new", &written).unwrap_err().contains("missing field `price.input`")
    );
}

#[test]
fn a_resellers_name_gets_its_makers_list_price_or_that_of_its_dearest_host() {
    let price = |vendor, name| {
        let mut cluster = Cluster::at(vendor);
        cluster.put(name, &json!({})).ok()?;
        let price = cluster.price("");
        Some(["input", "output"].map(|rate| price[rate].as_str().unwrap().parse::<f64>().unwrap()))
    };
    assert_eq!(price("vercel", "anthropic/claude-opus-5.5"), Some([4.0, 20.0]));
    assert_eq!(price("openrouter", "anthropic/claude-sonnet-4-5"), Some([3.0, 15.0]));
    assert_eq!(price("vercel", "google/gemma-4-31b-it"), None, "it is free only at Google");
    assert_eq!(price("together", "anthropic/claude-opus-5.5"), None);
    let [any, hosted] = ["deepseek-ai/DeepSeek-R1", "deepseek-ai/DeepSeek-R1:novita"]
        .map(|name| price("huggingface", name).unwrap());
    assert!(any[0] >= hosted[0] && any[1] >= hosted[1], "{any:?} {hosted:?}");
}

#[test]
fn a_context_window_that_the_operator_adds_to_an_entry_also_limits_its_output() {
    let mut cluster = Cluster::at("groq");
    cluster.put("llama-3.3-70b-versatile", &json!({})).unwrap();
    assert_eq!(cluster.served("", now()).unwrap()["output_tokens_max"], 32_768);
    cluster.put("llama-3.2-1b-preview", &json!({ "context_tokens": 8_192 })).unwrap();
    assert_eq!(cluster.served("", now()).unwrap()["output_tokens_max"], 8_192);
}
