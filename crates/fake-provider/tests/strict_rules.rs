//! Each rule of strict mode rejects an example and accepts a close variant. The examples are in
//! `strict_rules.txt`.

use quorate_fake_provider::strict::{self, Api, Vendor};
use serde_json::{Value, json};

/// Returns a valid request with one finished tool call, which the examples edit.
fn conversation(api: Api) -> Value {
    let schema = json!({"type": "object", "properties": {"a": {"type": "string"}}});
    let (user, id) = (json!({"role": "user", "content": "hi"}), "abcdefghi");
    match api {
        Api::Chat | Api::Cohere => json!({
            "tools": [{"type": "function", "function": {"name": "f", "parameters": schema}}],
            "messages": [
                user,
                {"role": "assistant", "tool_calls": [{"id": id, "function": {"name": "f", "arguments": "{}"}}]},
                {"role": "tool", "tool_call_id": id, "content": "done"},
            ],
        }),
        Api::Responses => json!({
            "tools": [{"type": "function", "name": "f", "parameters": schema}],
            "input": [
                user,
                {"type": "reasoning", "id": "rs_1", "summary": [], "encrypted_content": "SIGNED:"},
                {"type": "function_call", "call_id": id, "name": "f", "arguments": "{}"},
                {"type": "function_call_output", "call_id": id, "output": "done"},
            ],
        }),
        Api::Messages => json!({
            "max_tokens": 2000, "tools": [{"name": "f", "input_schema": schema}],
            "messages": [
                user,
                {"role": "assistant", "content": [
                    {"type": "thinking", "thinking": "hm", "signature": "SIGNED:hm"},
                    {"type": "tool_use", "id": id, "name": "f", "input": {}},
                ]},
                {"role": "user", "content": [{"type": "tool_result", "tool_use_id": id, "content": "done"}]},
            ],
        }),
        Api::Gemini => json!({
            "tools": [{"functionDeclarations": [{"name": "f", "parameters": schema}]}],
            "contents": [
                {"role": "user", "parts": [{"text": "hi"}]},
                {"role": "model", "parts": [{"functionCall": {"name": "f"}, "thoughtSignature": "SIGNED:"}]},
                {"role": "user", "parts": [{"functionResponse": {"name": "f", "response": {}}}]},
            ],
        }),
        Api::Converse => json!({
            "toolConfig": {"tools": [{"toolSpec": {"name": "f", "inputSchema": {"json": schema}}}]},
            "messages": [
                {"role": "user", "content": [{"text": "hi"}]},
                {"role": "assistant", "content": [{"toolUse": {"toolUseId": id, "name": "f", "input": {}}}]},
                {"role": "user", "content": [{"toolResult": {"toolUseId": id, "content": [{"text": "done"}]}}]},
            ],
        }),
        Api::Embeddings => json!({}),
    }
}

/// Sets the value at a dotted path. Null removes it, and an index past the end appends.
fn set(target: &mut Value, path: &str, value: Value) {
    let (key, rest) = path.split_once('.').map_or((path, None), |(key, rest)| (key, Some(rest)));
    match (key.parse::<usize>(), rest) {
        (Ok(index), Some(rest)) => set(&mut target[index], rest, value),
        (Err(_), Some(rest)) => set(&mut target[key], rest, value),
        (Ok(index), None) => {
            let items = target.as_array_mut().expect("an index is in an array");
            let end = items.len().min(index + 1);
            items.splice(index.min(end)..end, Some(value).filter(|value| !value.is_null()));
        }
        (Err(_), None) if value.is_null() => {
            target.as_object_mut().expect("a key is in an object").remove(key);
        }
        (Err(_), None) => target[key] = value,
    }
}

/// Replaces `"SIGNED:text"` with a valid signature, and `{"times": n, "of": x}` with an array.
fn expand(value: &mut Value, vendor: Vendor, model: &str) {
    if let Some(text) = value.as_str().and_then(|text| text.strip_prefix("SIGNED:")) {
        *value = json!(strict::sign(vendor, model, text, 1));
    } else if let Some(times) = value["times"].as_u64() {
        *value = (0..times).map(|_| value["of"].clone()).collect();
    }
    value.as_array_mut().into_iter().flatten().for_each(|item| expand(item, vendor, model));
    value.as_object_mut().into_iter().flatten().for_each(|(_, field)| expand(field, vendor, model));
}

/// Returns the id of the rule that an edited conversation breaks.
fn broken_rule(target: &str, edits: [&str; 2]) -> Option<&'static str> {
    let words: Vec<&str> = target.split(' ').collect();
    let api: Api = serde_json::from_value(json!(words[0])).expect("an API");
    let model = words[1];
    let named = words.get(2).map(|name| serde_json::from_value(json!(name)).expect("a vendor"));
    let vendor = named.unwrap_or_else(|| Vendor::infer(api, model));
    let mut body = conversation(api);
    for edit in edits.iter().flat_map(|edits| edits.split("; ")).filter(|edit| !edit.is_empty()) {
        let (path, value) = edit.split_once('=').expect("an edit is path=JSON");
        set(&mut body, path, serde_json::from_str(value).expect(edit));
    }
    expand(&mut body, vendor, model);
    let beta = body.as_object_mut().and_then(|fields| fields.remove("BETA"));
    let other_model = body.as_object_mut().and_then(|fields| fields.remove("MODEL"));
    let model = other_model.as_ref().and_then(Value::as_str).unwrap_or(model);
    let headers: Vec<_> = beta.iter().filter_map(|beta| Some(("Anthropic-Beta", beta.as_str()?))).collect();
    let rejection = strict::check(api, vendor, model, &headers, &body).err()?;
    assert!(!rejection.message.contains("{}") && !rejection.message.contains("{found}"), "{rejection}");
    Some(rejection.rule)
}

fn examples() -> impl Iterator<Item = Vec<&'static str>> {
    let lines =
        include_str!("strict_rules.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split('|').map(str::trim).collect())
}

#[test]
fn each_example_breaks_its_rule_and_its_variant_breaks_none() {
    let is_wrong = |example: Vec<&'static str>| {
        let [rule, target, common, accepted, rejected] = example[..] else {
            panic!("five columns: {example:?}")
        };
        let found = (broken_rule(target, [common, accepted]), broken_rule(target, [common, rejected]));
        (found != (None, Some(rule))).then(|| format!("{rule} ({target}): {found:?}"))
    };
    assert_eq!(examples().filter_map(is_wrong).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn each_rule_has_a_unique_id_a_source_and_an_example() {
    for rule in strict::rules() {
        assert_eq!(strict::rules().filter(|other| other.id == rule.id).count(), 1, "{}", rule.id);
        assert!(!rule.source.is_empty() && examples().any(|example| example[0] == rule.id), "{}", rule.id);
    }
}
