//! Starts the fake provider, controls its faults and reads its bill. A run has only one provider.

use super::isolate_run_in_namespaces::FOLDER;
use super::process_supervisor::{ProcessSpec, Supervisor};
use crate::history::Kind;
use crate::history::event_payload_types::BillEntry;
use crate::history_recorder::{Actor, Recorder};
use crate::http_client::{Http, eventually, request};
use crate::prices;
use crate::run_clock::Clock;
use anyhow::{Context, Result};
use hyper::Method;
use serde::Deserialize;
use serde_json::Value;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const PORT: u16 = 9_000;
const TIMEOUT: Duration = Duration::from_secs(10);

/// The fake provider, on its own host.
#[derive(Debug)]
pub(crate) struct Provider {
    pub(crate) name: String,
    pub(crate) url: String,
    http: Http,
    _process: Supervisor,
}

/// A bill entry in the format of crates/fake-provider.
#[derive(Deserialize)]
struct Entry {
    request_id: String,
    /// The model or tool.
    model: String,
    prompt_tokens: u64,
    completion_tokens: u64,
    outcome: String,
    started_at: u64,
    ended_at: Option<u64>,
    /// Present for a line of a batch.
    job: Option<Value>,
}

impl Provider {
    /// Starts the provider and waits until it responds.
    ///
    /// # Errors
    /// Fails if it does not respond in time.
    pub(crate) async fn start(
        name: &str,
        address: Ipv4Addr,
        program: &Path,
        (logs, recorder): (&Path, &Arc<Recorder>),
        http: Http,
    ) -> Result<Self> {
        let ready = format!("{FOLDER}/{name}.ready");
        let argv = [
            program.display().to_string(),
            "--listen".into(),
            format!("{address}:{PORT}"),
            "--ready-file".into(),
            ready,
        ];
        let process = Supervisor::start(ProcessSpec {
            host: name.to_owned(),
            argv: argv.into(),
            environment: Vec::new(),
            log: logs.join(format!("{name}.log")),
            recorder: Arc::clone(recorder),
        })?;
        let provider =
            Self { name: name.to_owned(), url: format!("http://{address}:{PORT}"), http, _process: process };
        eventually(TIMEOUT, name, || provider.call(Method::GET, "/_control", None)).await?;
        Ok(provider)
    }

    /// Applies `changes` on top of the provider's current behaviour.
    ///
    /// # Errors
    /// Fails if the provider rejects them or does not respond.
    pub(crate) async fn configure(&self, changes: &Value) -> Result<()> {
        self.call(Method::POST, "/_control", Some(changes)).await?;
        Ok(())
    }

    /// Restores the provider's initial behaviour.
    ///
    /// # Errors
    /// Fails if the provider does not respond.
    pub(crate) async fn reset(&self) -> Result<()> {
        self.call(Method::DELETE, "/_control", None).await?;
        Ok(())
    }

    /// Returns the tokens billed for batches.
    ///
    /// # Errors
    /// Fails if the bill cannot be read.
    pub(crate) async fn billed_for_jobs(&self) -> Result<u64> {
        let lines = self.entries().await?.into_iter().filter(|entry| entry.job.is_some());
        Ok(lines.map(|entry| entry.prompt_tokens + entry.completion_tokens).sum())
    }

    /// Records the bill entry of every chat request and tool call in the history.
    ///
    /// # Errors
    /// Fails if the bill cannot be read or recorded.
    pub(crate) async fn read_bill(&self, recorder: &Recorder) -> Result<()> {
        for entry in self.entries().await?.into_iter().filter(|entry| entry.job.is_none()) {
            recorder.record(&Actor::other(&self.name), Kind::Ok, "bill", entry.billed(recorder.clock()))?;
        }
        Ok(())
    }

    async fn entries(&self) -> Result<Vec<Entry>> {
        let mut bill = self.call(Method::GET, "/_bill", None).await?;
        serde_json::from_value(bill["entries"].take()).context("no bill")
    }

    async fn call(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value> {
        let request = request(method, &format!("{}{path}", self.url), "", body)?;
        let reply = self.http.send(request, TIMEOUT).await;
        reply.ok().with_context(|| format!("{} does not answer", self.name))?.ok_json()
    }
}

impl Entry {
    /// Converts the entry to the history's clock. The bill's times are truncated to milliseconds, so the
    /// start is rounded up.
    fn billed(self, clock: Clock) -> BillEntry {
        BillEntry {
            id: self.request_id,
            tokens: self.prompt_tokens + self.completion_tokens,
            nano_usd: if self.model == prices::TOOL {
                prices::TOOL_CALL
            } else {
                prices::of_tokens(self.prompt_tokens, self.completion_tokens)
            },
            from: clock.at(self.started_at + 1),
            to: self.ended_at.map(|ended| clock.at(ended)),
            outcome: self.outcome,
        }
    }
}
