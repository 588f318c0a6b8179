//! What each built-in detector finds and leaves alone, and what the actions make of it.

use crate::{filtered, rule, screen, spec};
use quorate_dialect::content::Filter;
use quorate_guardrails::{Placeholders, Progress, Restorer, Screen, validate};
use serde_json::{Value, json};

/// Each case marks what must be masked as `<LABEL text>`.
fn check(guardrail: Value, cases: &[&str]) {
    let cases: Vec<_> = cases.iter().map(|case| case.replace('<', "«").replace('>', "»")).collect();
    crate::marked_cases::check(&[rule(guardrail)], &cases);
}

#[test]
fn a_match_is_found_at_every_offset_of_a_long_text() {
    let words = r"<REDACTED X> <REDACTED NightingALE> nightingales\n<REDACTED big  bird> ax <REDACTED c++>";
    for (guardrail, case) in [
        (json!({"kind": "pii"}), "<IP 2abc::a>"),
        (json!({"kind": "pii"}), "<IP fdab:abcd::1>"),
        (json!({"kind": "pii"}), "<PHONE +(1)\u{202f}(4)\u{202f}555\u{202f}0132>"),
        (json!({"kind": "pii"}), r"\n<IP 8.8.8.8> <IBAN MT84 MALT 0110 0001 2345 MTLC AST0 01S>"),
        (json!({"kind": "words", "words": ["x", "nightingale", "big bird", "c++"]}), words),
        (json!({"kind": "words", "words": ["x", "nightingale", "big bird", "c++", "é"]}), words),
        (
            json!({"kind": "patterns", "patterns": [r"\bEMP-\d{2}", "12-secret"]}),
            "<REDACTED EMP-12>-secret TEMP-<REDACTED 12-secret> <REDACTED EMP-34>",
        ),
    ] {
        let cases: Vec<_> = (0..70).map(|offset| format!("{0:offset$}{case}{0:40}", "")).collect();
        check(guardrail, &cases.iter().map(String::as_str).collect::<Vec<_>>());
    }
}

#[test]
fn personal_data_is_masked_as_people_write_it() {
    check(
        json!({"kind": "pii"}),
        &[
            "<CARD 4111111111111111>, <CARD 4111 1111 1111 1111> 12/29, <CARD 3782-822463-10005>.",
            "<CARD 4111\u{a0}1111\u{202f}1111  1111>, <IBAN DE89\u{a0}3704\u{a0}0044\u{a0}0532\u{a0}0130\u{a0}00>",
            "<PHONE +33\u{a0}6\u{a0}12\u{a0}34\u{a0}56\u{a0}78>, <PHONE 415\u{2011}555\u{2011}2671>",
            "<CARD 5555 5555 5555 4444> 737 and card_<CARD 4222222222222>",
            "<IBAN DE89 3704 0044 0532 0130 00> is not <IBAN gb82west12345698765432>.",
            "Ask <EMAIL a.o'brien+x@mail.example.co.uk>. Or <EMAIL josé@bücher.example>, '<EMAIL b@c.de>'",
            r"请联系<EMAIL li@example.cn>谢谢 mail:\n<EMAIL ann@example.com>\n<CARD 4111111111111111>",
            "<IP 203.0.113.7>:443, <IP 2001:db8::8a2e:370:7334>. [<IP fe80::1>]",
            "<PHONE +44 20 7946 0958>, <PHONE (415) 555-0132>, <PHONE 415.555.0132x12>; <PHONE 030 1234567>",
            "<PHONE +46 (0)8 928 571 38> or call me on <PHONE 555 0132>, <PHONE 1-800-555-0199>",
            "Telephone <PHONE 415  555  0132>, homeFax <PHONE 5550132>, Jane (<EMAIL git@jane.example>)",
        ],
    );
}

#[test]
fn numbers_and_code_that_only_look_similar_are_left_alone() {
    check(
        json!({"kind": "pii"}),
        &[
            "4111111111111112 0.4111111111111111 4111111111111111.5 1735689600000 41111111111111110000",
            "DE89370400440532013001 123e4567-e89b-12d3-a456-675984103431 2019 2020 2021 2022",
            "f'@functools.wraps' a@-b.example DE00000000000000000066 DE99000000000000000030",
            "icon@2x.png lodash@4.17.21 @decorator user@localhost git@github.com:a/b",
            "127.0.0.1 0.0.0.0 1.2.3.4.5 v1.2.3.4 300.1.1.1 x[1::2] Face::add 12:30:45",
            "2024-01-15 10:30, 01.02.2024 10:30, +2024-01-15, 3.14159265, +1.23456789, 1 000 000, 054-28-6917",
            "f(12345678) call_12345678 id 1234567890",
            " 222  991 8683 total; Nature (2019) 123–145; typically 1000–2000; api_calls: 1234567; hotel: 1234567",
            "noreply@example.com No-Reply@example.com ssh://git@example.com/a ssh -T git@github.com",
        ],
    );
}

#[test]
fn only_the_chosen_entities_are_masked_and_a_card_is_not_taken_for_a_phone_number() {
    let guardrail = json!({"kind": "pii", "entities": ["Phone_Number"]});
    check(guardrail, &["call 4111 1111 1111 1111 a@b.de <PHONE +4930123456>"]);
}

#[test]
fn secrets_are_masked() {
    // Built here, so that no scanner finds a secret in this file.
    let random = |length| "aB3dE5fG7h".chars().cycle().take(length).collect::<String>();
    let pem = |word| format!("-----{word} RSA PRIVATE KEY-----");
    let cases = [
        format!("KEY=<API_KEY sk-ant-api03-{}>. <GITHUB_TOKEN ghp_{}>", random(80), random(36)),
        format!(r#"\n<AWS_KEY AKIA{}> aws_secret_access_key = "<AWS_KEY {}>""#, "A2".repeat(8), random(40)),
        format!("Bearer <JWT eyJ{0}.eyJ{0}.{0}>.", random(20)),
        format!("<PRIVATE_KEY {}\n 2→{}\n{}> done", pem("BEGIN"), random(64), pem("END")),
        format!("<PRIVATE_KEY {}\n{}>… (cut)", pem("BEGIN"), random(64)),
        "postgres://u:<PASSWORD p@ss>@db/x".to_owned(),
        "postgres://app:<PASSWORD s3:cret>@db/x, https://host:8080/a@b, redis://:${PASSWORD}@host".to_owned(),
        format!("sk-learn-is-a-library-for-python, task-{}, if line == '{}':", random(30), pem("BEGIN")),
    ];
    check(json!({"kind": "secrets"}), &cases.each_ref().map(String::as_str));
}

#[test]
fn words_match_whole_and_in_any_case() {
    let words = ["Falcon", " falcon heavy ", "ärger", "c++", "机密"];
    check(
        json!({"kind": "words", "words": words, "label": "code"}),
        &[
            "<CODE FALCON>, falconry, a <CODE falcon> heavyweight, <CODE Falcon Heavy>",
            "<CODE ÄRGER> verärgert <CODE Ärger> <CODE C++>17 这是<CODE 机密>文件",
        ],
    );
}

#[test]
fn matches_that_overlap_are_masked_as_one() {
    let rules = [rule(json!({"kind": "pii"})), rule(json!({"kind": "patterns", "patterns": [r"com \d+"]}))];
    assert_eq!(filtered(&mut screen(&rules), "a@b.com 12, com 3"), "[EMAIL], [REDACTED]");
}

#[test]
fn placeholders_are_stable_avoid_the_clients_own_and_are_restored() {
    let text = "[EMAIL_1]: a@b.de, c@d.de, a@b.de [EMAIL_";
    let rules = vec![rule(json!({"kind": "pii", "action": "pseudonymize"}))];
    let mut screen = Screen::new(rules, Placeholders::for_request(text.as_bytes()));
    let sent = filtered(&mut screen, text);
    assert_eq!(sent, "[EMAIL_1]: [EMAIL_2], [EMAIL_3], [EMAIL_2] [EMAIL_");
    assert_eq!(filtered(&mut Restorer(&screen.placeholders), &sent), text);
}

#[test]
fn only_the_tail_that_could_still_match_is_held_back() {
    let sent = |guardrail: Value, chunk: &str| {
        let mut out = String::new();
        screen(&[rule(guardrail)]).push(&mut Progress::default(), chunk, false, &mut out);
        out
    };
    assert_eq!(sent(json!({"kind": "pii"}), "write to ann"), "write to ");
    assert_eq!(sent(json!({"kind": "pii"}), "a@b.de, 4111 11"), "[EMAIL], ");
    assert_eq!(sent(json!({"kind": "pii", "entities": ["card"]}), "any other word"), "any other word");
    assert_eq!(sent(json!({"kind": "pii", "action": "observe"}), "write to ann"), "write to ann");
    assert_eq!(sent(json!({"kind": "secrets"}), "a task, gh"), "a task, ");
    assert_eq!(sent(json!({"kind": "words", "words": ["red fox"]}), "red box, red f"), "red box, ");
    assert_eq!(sent(json!({"kind": "patterns", "patterns": [r"EMP-\d{3}"]}), "EMP-x EMP-1"), "EMP-x ");
}

#[test]
fn a_mistake_is_reported_with_its_field_and_position() {
    let patterns = |pattern: &str| json!({"kind": "patterns", "patterns": ["ok", pattern]});
    for (guardrail, expected) in [
        (patterns("éa(b"), "patterns[1]: character 3: unclosed group"),
        (patterns("a(?=b)"), "patterns[1]: character 2: look-around"),
        (patterns("a*"), "patterns[1]: it matches the empty text"),
        (patterns(r"(\w{100}){100}"), "patterns[1]: too large"),
        (patterns(&"a".repeat(2_000)), "patterns[1] must have 1 to 1024 bytes"),
        (json!({"kind": "pii", "entities": ["ssn"]}), r#"entities[0]: "ssn" is not one of card"#),
        (json!({"kind": "pii", "words": ["a"]}), r#"the kind "pii" takes no `words`"#),
        (json!({"kind": "presidio"}), r#"the kind "presidio" needs `provider`"#),
        (json!({"kind": "openai_moderation", "provider": "p"}), "use the action observe or block"),
    ] {
        let message = validate(&spec(guardrail)).unwrap_err();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn word_boundaries_of_a_pattern_know_all_letters_after_any_number_of_near_matches() {
    let rules = [rule(json!({ "kind": "patterns", "patterns": [r"\bÄrger\b", r"\bcat\b"] }))];
    for n_near_matches in [1, 1_000] {
        let near = "écat Ärgernis ".repeat(n_near_matches);
        let masked = filtered(&mut screen(&rules), &format!("{near}Ärger, cat"));
        assert_eq!(masked, format!("{near}[REDACTED], [REDACTED]"));
    }
}

#[test]
fn a_field_name_says_what_its_value_is() {
    let rules = [
        json!({ "kind": "pii" }),
        json!({ "kind": "secrets" }),
        json!({ "kind": "patterns", "patterns": [r"^\d{4}$"] }),
    ];
    let body = |secret: &str, phone: Value, pin: &str| {
        let input = json!({ "SecretAccessKey": secret, "order": "5551234567", "phone": phone, "pin": pin });
        json!({ "messages": [{ "content": [{ "type": "tool_use", "input": input }] }] }).to_string()
    };
    for phone in [json!("5551234567"), json!(5_551_234_567_u64)] {
        let sent = body("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", phone, "1234");
        let masked =
            quorate_dialect::content::rewrite_request(&sent.into(), &mut screen(&rules.clone().map(rule)));
        assert_eq!(masked, body("[AWS_KEY]", json!("[PHONE]"), "[REDACTED]"));
    }
}

#[test]
fn the_texts_of_schemas_and_of_rerank_embedding_and_image_requests_are_screened() {
    let body = |it: &str| {
        json!({ "texts": [it], "title": it, "embedContentConfig": { "title": it }, "negative_prompt": it, "tools": [
        { "parameters": { "enum": [it], "default": it, "title": it, "example": { "to": it } }, "input_examples": [{ "to": it }] },
        { "parameters": { "properties": { "default": { "pattern": "b@example.com", "description": it } } } },
    ], "response_format": { "description": it } })
    };
    let mut screen = screen(&[rule(json!({ "kind": "pii" }))]);
    let masked =
        quorate_dialect::content::rewrite_request(&body("a@example.com").to_string().into(), &mut screen);
    assert_eq!(masked, body("[EMAIL]").to_string());
}

#[test]
fn a_phrase_is_found_across_any_space_and_line_break() {
    let case = "<REDACTED project\r\n  falcon>, <REDACTED Project\u{a0}Falcon>; project, falcon; project ";
    check(json!({ "kind": "words", "words": ["Project  Falcon"] }), &[case]);
}

#[test]
fn a_text_that_is_json_is_screened_decoded_and_stays_json() {
    let masked = |text: &str| {
        let body = json!({ "messages": [{ "role": "tool", "content": text }] }).to_string();
        let mut screen = screen(&[rule(json!({ "kind": "pii" }))]);
        let body = quorate_dialect::content::rewrite_request(&body.into(), &mut screen);
        serde_json::from_slice::<Value>(&body).unwrap()["messages"][0]["content"].take()
    };
    for (text, expected) in [
        (r#"["\u53f74111111111111111", "jos\u00e9@example.com"]"#, r#"["\u53f7[CARD]", "[EMAIL]"]"#),
        (
            r#"{"from": "\u003ca@b.de\u003e", "n": 4111111111111111} or a@b.de"#,
            r#"{"from": "\u003c[EMAIL]>", "n": "[CARD]"} or [EMAIL]"#,
        ),
        ("{\"a\": 1}\n{\"b\": \"\\u0061@b.de\"}", "{\"a\": 1}\n{\"b\": \"[EMAIL]\"}"),
        (r#"{"a": "caf\u00e9"}"#, r#"{"a": "caf\u00e9"}"#),
        ("{\"a\": user, // 2001:db8::1 \"x\n}", "{\"a\": user, // [IP] \"x\n}"),
        ("[\"cut\nhere a@b.de", "[\"cut\nhere [EMAIL]"),
        (
            r#"{"phones": ["5551234567", 5551234568], "id": 5551234569}"#,
            r#"{"phones": ["[PHONE]", "[PHONE]"], "id": 5551234569}"#,
        ),
        (r#"{"phone": {"number": "5551234567"}}"#, r#"{"phone": {"number": "[PHONE]"}}"#),
        (r#"{"type": "mobile", "value": "5551234567"}"#, r#"{"type": "mobile", "value": "[PHONE]"}"#),
        (r#"{"type": "order", "number": "5551234567" }"#, r#"{"type": "order", "number": "5551234567" }"#),
        (r#"{"a": 1 , "card": 4111 1111 1111 1111}"#, r#"{"a": 1 , "card": [CARD]}"#),
        (
            r#"{"output": "[\"jos\\u00e9@b.de\", 4111111111111111]"}"#,
            r#"{"output": "[\"[EMAIL]\", \"[CARD]\"]"}"#,
        ),
        (r#"["\d+", "C:\Users \/", "a@b.de"]"#, r#"["\d+", "C:\Users \/", "[EMAIL]"]"#),
        (r#"{"phones": "[\"5551234567\"]"}"#, r#"{"phones": "[\"[PHONE]\"]"}"#),
        (
            r#"{"phones": [{}, {"type": "home", "number": 5551234567}]}"#,
            r#"{"phones": [{}, {"type": "home", "number": "[PHONE]"}]}"#,
        ),
        (
            r#"{"phone": {}, "item": "iPhone", "value": 12990000}"#,
            r#"{"phone": {}, "item": "iPhone", "value": 12990000}"#,
        ),
        ("[a@b.de](x) {", "[[EMAIL]](x) {"),
    ] {
        assert_eq!(masked(text), expected);
    }
}
