//! What guardrails and recorded bodies add to a coding agent's requests, against a plain route.

use crate::arguments::Plan;
use crate::goals::Goals;
use crate::http::request;
use crate::pair::WRITER_DELAY;
use crate::statistics::median;
use crate::target::Target;
use crate::workloads::{instructions, tool_turn};
use crate::{load, process, quorate};
use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use serde_json::json;
use std::net::SocketAddr;
use std::path::Path;

const TURNS: usize = 60;
const RESULT_BYTES: usize = 2_500;
const CONNECTIONS: usize = 8;
/// Each connection has so many conversations in a round.
const CONVERSATIONS: usize = 10;
/// Each text has this mark, which is replaced to make the text new.
const MARK: &str = "#########";

/// The JSON of a conversation, in the order in which it is sent.
struct Conversation {
    instructions: String,
    /// The first message, and then each tool call with its result.
    turns: Vec<String>,
}

#[derive(Clone, Copy)]
enum Traffic {
    /// Each request adds one turn. All conversations have the same system prompt and tools.
    Growing,
    /// Each request has all turns, and the node has seen none of its texts.
    Unseen,
}

pub(crate) async fn measure(
    plan: &Plan,
    binary: &Path,
    upstream: SocketAddr,
    goals: &mut Goals,
) -> Result<String> {
    let (folder, conversation) = (tempfile::tempdir()?, Conversation::of_source()?);
    let plain = quorate::start_alone("plain", "", binary, &folder.path().join("a"), upstream).await?;
    let mut full = quorate::start_alone("production", "", binary, &folder.path().join("b"), upstream).await?;
    let document = json!({
        "guardrails": [
            { "name": "pii", "kind": "pii", "action": "pseudonymize" },
            { "name": "secrets", "kind": "secrets", "action": "mask" },
        ],
        "routes": [{ "name": "claude", "targets": ["claude-model"], "guardrails": ["pii", "secrets"], "record_bodies": true }],
    });
    full.leader.call("POST", "/apply", &document).await?;
    conversation.send(&full.target, Traffic::Growing, 0).await?;
    tokio::time::sleep(WRITER_DELAY).await;
    let files = folder.path().join("b/data/records/bodies").read_dir().context("no bodies were recorded")?;
    let disk = files.map(|file| Ok(file?.metadata()?.len())).sum::<Result<u64>>()? as f64;
    let last_bytes = conversation.requests(Traffic::Growing, 0).last().unwrap_or_default().len() as f64;
    goals.add("disk for a conversation's bodies, against its last request", 2.0, disk / last_bytes);

    let mut table =
        "| agent's request | plain, µs | with guardrails and bodies, µs | ratio |\n|---|---|---|---|\n"
            .to_owned();
    let mut numbers = 1..;
    for (name, traffic, limit) in [
        ("a turn of a growing conversation", Traffic::Growing, 1.6),
        ("60 turns that the node has never seen", Traffic::Unseen, 3.0),
    ] {
        let mut rounds = Vec::new();
        for number in numbers.by_ref().take(plan.rounds + 1) {
            let cpu = |target| conversation.micros_per_request(target, traffic, number);
            rounds.push(tokio::try_join!(cpu(&plain.target), cpu(&full.target))?);
        }
        // The first round warms up.
        let of = |figure: fn(&(f64, f64)) -> f64| median(rounds[1..].iter().map(figure));
        let ratio = of(|(plain, full)| full / plain);
        goals.add(&format!("CPU with guardrails and bodies, {name}"), limit, ratio);
        table += &format!("| {name} | {:.0} | {:.0} | {ratio:.2} |\n", of(|it| it.0), of(|it| it.1));
    }
    let dropped =
        full.leader.connect_again().await?.metric(r#"quorate_records_dropped_total{what="bodies"}"#).await?;
    ensure!(dropped == 0.0, "{dropped} bodies were dropped, so their cost is missing");
    Ok(format!(
        "\n### Production settings\n\n{table}\nThe bodies of {TURNS} turns take {:.0} kB of disk. The last request has {:.0} kB.\n",
        disk / 1e3,
        last_bytes / 1e3
    ))
}

impl Conversation {
    /// The tool results are this repository's source, and the first message has an email address.
    fn of_source() -> Result<Self> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates/catalog/src");
        let mut files: Vec<_> = folder.read_dir()?.flatten().map(|file| file.path()).collect();
        files.sort();
        let source: String = files.iter().filter_map(|path| std::fs::read_to_string(path).ok()).collect();
        let characters: Vec<_> = source.chars().collect();
        let turn = |(number, text): (usize, &[char])| {
            let [call, result] = tool_turn(number, MARK, &format!("{MARK}\n{}", String::from_iter(text)));
            format!(",{call},{result}")
        };
        let first = json!({ "role": "user", "content": format!("Mend build {MARK}, and write to ann.lee@acme-corp.com.") });
        let later = characters.chunks(RESULT_BYTES).take(TURNS - 1).enumerate().map(turn);
        let turns: Vec<_> = [first.to_string()].into_iter().chain(later).collect();
        ensure!(turns.len() == TURNS, "there is too little source in {}", folder.display());
        Ok(Self { instructions: instructions(MARK).to_string(), turns })
    }

    /// Returns the requests of one conversation. No other number has the same messages.
    fn requests(&self, traffic: Traffic, number: usize) -> impl Iterator<Item = String> {
        // Letters, because a detector would examine a long number.
        let marked = |text: &str, number: usize| {
            let letters = (0..MARK.len()).map(|place| char::from(b'a' + (number >> (4 * place) & 15) as u8));
            text.replace(MARK, &letters.collect::<String>())
        };
        let body = |instructions: &str, messages: &str| {
            format!(
                r#"{{"model":"claude","max_tokens":4000,"stream":true,"messages":[{messages}],{}"#,
                &instructions[1..]
            )
        };
        let (mut history, whole) = (String::new(), body(&self.instructions, &self.turns.concat()));
        self.turns.iter().enumerate().map(move |(index, turn)| match traffic {
            Traffic::Growing => {
                history += &marked(turn, number * TURNS);
                body(&self.instructions, &history)
            }
            Traffic::Unseen => marked(&whole, number * TURNS + index),
        })
    }

    async fn send(&self, target: &Target, traffic: Traffic, number: usize) -> Result<()> {
        let mut connection = target.connect(0).await?;
        for body in self.requests(traffic, number) {
            load::timed(&mut connection, &request("POST", "/v1/messages", &target.key, &body)).await?;
        }
        Ok(())
    }

    async fn micros_per_request(&self, target: &Target, traffic: Traffic, round: usize) -> Result<f64> {
        let before = process::cpu_seconds(target.process.id());
        for batch in round * CONVERSATIONS..(round + 1) * CONVERSATIONS {
            try_join_all((0..CONNECTIONS).map(|it| self.send(target, traffic, batch * CONNECTIONS + it)))
                .await?;
        }
        tokio::time::sleep(WRITER_DELAY).await;
        Ok((process::cpu_seconds(target.process.id()) - before) * 1e6
            / (CONVERSATIONS * CONNECTIONS * TURNS) as f64)
    }
}
