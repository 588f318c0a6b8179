//! Generates the manual's table of client API, provider and feature, by translating a request with each.

use super::conversation::{Choice, Conversation, Part, Tool, Turn, schemas};
use super::targets::{CLIENTS, Target};
use quorate_dialect::ClientApi;
use std::fmt::Write;
use std::path::Path;

/// The columns: a name, and a model that has the API's features.
const PROVIDERS: [(&str, Target); 6] = [
    ("Chat", Target { vendor: "groq", model: "openai/gpt-oss-120b" }),
    ("Responses", Target { vendor: "openai", model: "gpt-5.5-pro" }),
    ("Messages", Target { vendor: "anthropic", model: "claude-opus-4-6" }),
    ("Gemini", Target { vendor: "gemini", model: "gemini-3.1-pro-preview" }),
    ("Bedrock", Target { vendor: "bedrock", model: "us.anthropic.claude-opus-4-6-v1" }),
    ("Cohere", Target { vendor: "cohere", model: "command-a-reasoning-08-2025" }),
];

fn features(plain: &Conversation) -> Vec<(&'static str, Conversation)> {
    let schema = schemas().swap_remove(0);
    let tools = vec![Tool { name: "read", schema: schema.clone(), is_strict: false, kind: "function" }];
    let with =
        |part| Conversation { turns: vec![Turn::User(vec![Part::Text("Hello"), part])], ..plain.clone() };
    vec![
        ("Tools", Conversation { tools: tools.clone(), ..plain.clone() }),
        ("Forced tool", Conversation { tools, choice: Choice::First, ..plain.clone() }),
        ("Output schema", Conversation { format: Some(schema), ..plain.clone() }),
        ("Reasoning effort", Conversation { effort: Some("medium"), ..plain.clone() }),
        ("Stop sequences", Conversation { stops: vec!["END"], ..plain.clone() }),
        ("Cache marks", Conversation { has_cache_marks: true, ..plain.clone() }),
        ("Web search", Conversation { web_search: true, ..plain.clone() }),
        ("Image", with(Part::Image)),
        ("Image by URL", with(Part::ImageUrl)),
        ("PDF", with(Part::Pdf)),
        ("PDF by URL", with(Part::PdfUrl)),
        ("Text file", with(Part::TextFile)),
        ("Audio", with(Part::Audio)),
    ]
}

/// Returns what becomes of a client's request at each provider. `None` for the client's own API.
fn outcomes(client: ClientApi, conversation: &Conversation) -> [Option<&'static str>; PROVIDERS.len()] {
    PROVIDERS.map(|(_, target)| match target.send(client, &conversation.request(client), false) {
        Ok(sent) if !sent.is_translated => None,
        Ok(sent) => Some(if sent.ignored.is_empty() { "yes" } else { "ignored" }),
        Err(_) => Some("skipped"),
    })
}

fn table() -> String {
    let plain = Conversation {
        system: Some("Be brief."),
        turns: vec![Turn::User(vec![Part::Text("Hello")])],
        limit: 8_000,
        ..Conversation::default()
    };
    let mut table = format!(
        "| Feature | Client APIs | {} |\n|{}\n",
        PROVIDERS.map(|(name, _)| name).join(" | "),
        "---|".repeat(PROVIDERS.len() + 2)
    );
    for (feature, conversation) in features(&plain) {
        // Clients with the same outcomes share a row.
        let mut rows = Vec::<(Vec<&str>, [Option<&str>; PROVIDERS.len()])>::new();
        for (name, client) in
            CLIENTS.into_iter().filter(|(_, api)| conversation.request(*api) != plain.request(*api))
        {
            let own = outcomes(client, &conversation);
            let agrees = |row: &[Option<&str>]| {
                row.iter().zip(own).all(|(cell, own)| cell.zip(own).is_none_or(|(a, b)| a == b))
            };
            match rows.iter_mut().find(|(_, row)| agrees(row)) {
                Some((names, row)) => {
                    names.push(name);
                    row.iter_mut().zip(own).for_each(|(cell, own)| *cell = cell.or(own));
                }
                None => rows.push((vec![name], own)),
            }
        }
        for (names, row) in rows {
            let names = if names.len() == CLIENTS.len() { "all".to_owned() } else { names.join(", ") };
            writeln!(
                table,
                "| {feature} | {names} | {} |",
                row.map(|cell| cell.unwrap_or("native")).join(" | ")
            )
            .expect("writing to memory");
        }
    }
    table
}

#[test]
fn the_manual_has_the_current_table() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/translation.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let (before, rest) = page.split_once("<!-- features -->\n").unwrap();
    let after = &rest[rest.find("<!-- end of features -->").unwrap()..];
    expect_test::expect_file![path].assert_eq(&format!("{before}<!-- features -->\n{}{after}", table()));
}
