//! `quorate run`: runs a command with a child key of its own (docs/delegation.md).

mod child_key;
pub(crate) mod codex;
mod cost_line;
mod signals;
mod variables;

use crate::admin_client::Connection;
use crate::error::CliError;
use crate::output::{Output, printable, tell};
use crate::support::crud_subcommands::listed;
use child_key::{ChildKey, Parent};
use clap::Args;
use quorate_domain::Secret;
use quorate_input::{Limit, address, duration};
use serde_json::{Value, json};
use signals::Signals;
use std::ffi::{OsStr, OsString};
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

/// How long a call to the gateway goes on after a signal, so that the key is still revoked.
const GRACE: Duration = Duration::from_secs(10);
/// How long nodes get to report their last requests to the budget, if its count is needed.
const COUNT_DELAY: Duration = Duration::from_secs(1);
/// How long the requests that outlast the command get to end, so that the cost includes them.
const RUNNING_WAIT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A smaller limit without a unit is what a shell has left of dollars.
const BARE_TOKENS_MIN: u64 = 1_000;

#[derive(Args)]
pub(crate) struct AgentRun {
    /// The most that the run may spend, such as '$5' or '2M tokens'.
    ///
    /// Write dollars in single quotes. Your own key's limits apply as well.
    #[arg(long, value_name = "LIMIT", value_parser = budget, allow_hyphen_values = true)]
    budget: Option<String>,
    /// The time after which the run's key stops working, such as 90m.
    ///
    /// The default is a day, or your own key's remaining life if that is shorter.
    #[arg(long, alias = "expires", value_name = "DURATION", value_parser = duration::millis)]
    expires_in: Option<u64>,
    /// A name for the run in records and the console.
    ///
    /// The default is the program's name.
    #[arg(long)]
    label: Option<String>,
    /// Allow only this route.
    ///
    /// This option can be repeated.
    #[arg(long, alias = "models", value_name = "ROUTE", value_delimiter = ',')]
    model: Vec<String>,
    /// Allow only this MCP server, or one of its tools.
    ///
    /// This option can be repeated. `none` allows nothing.
    #[arg(long, value_name = "SERVER[/TOOL]", value_delimiter = ',')]
    mcp: Vec<String>,
    /// The end user of all the run's requests.
    #[arg(long, value_name = "ID")]
    end_user: Option<String>,
    /// Let the command make child keys in turn, such as with another `quorate run`.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    delegate: Option<bool>,
    /// The address of a load balancer, or the client address of any node.
    #[arg(long, env = "QUORATE_URL", default_value = "http://127.0.0.1:8080", value_parser = address::url)]
    url: String,
    /// Your client key, which must be allowed to delegate.
    ///
    /// Prefer the variable, because the command and other users of this machine can see a command line.
    #[arg(long, env = "QUORATE_KEY", hide_env_values = true)]
    key: Option<String>,
    /// The program and its arguments.
    #[arg(required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

impl AgentRun {
    /// Runs the command. Its exit code is returned as [`CliError::Exited`].
    pub(crate) async fn run(self, connection: &Connection, output: &Output) -> Result<(), CliError> {
        let secret =
            self.key.as_deref().map(str::trim).filter(|key| !key.is_empty()).ok_or_else(|| {
                CliError::Usage("set QUORATE_KEY to a client key that may delegate".to_owned())
            })?;
        let url = address::without_endpoint(&self.url);
        let url = url.trim_suffix("/v1");
        let words = codex::through_gateway(&self.command, url)?;
        let mut signals = Signals::listen()?;
        let mut parent = Parent::new(url, Secret::new(secret.to_owned()), connection)?;
        let created = signals.outlast(GRACE, parent.create(&self.fields())).await;
        let key = created.ok_or_else(|| CliError::Exited(signals.exit_code().unwrap_or(1)))??;

        let run = variables::Run {
            url,
            secret: key.secret.expose(),
            parent: secret,
            admin: connection.token.as_deref(),
        };
        let ended = match signals.exit_code() {
            Some(code) => Err(code),
            None => execute(&words, &run, key.id, &mut signals).await,
        };
        let report = finish(&parent, &key, &mut signals).await;
        if !output.is_table() {
            tell(&report.to_json().to_string());
        } else if ended.is_ok() {
            tell(&format!("quorate run: {report}"));
        }
        signals.repeat_interrupt();
        Err(CliError::Exited(ended.unwrap_or_else(|code| code)))
    }

    /// Returns the body of `POST /v1/keys`.
    fn fields(&self) -> Value {
        let program = self.command.first().and_then(|it| Path::new(it).file_name()).unwrap_or_default();
        json!({
            "budget": self.budget,
            "expires_in": self.expires_in.map(|millis| format!("{millis}ms")),
            "label": self.label.clone().unwrap_or_else(|| printable(&program.to_string_lossy())),
            "models": listed(&self.model),
            "mcp": if self.mcp == ["none"] { Some(json!([])) } else { listed(&self.mcp) },
            "end_user": self.end_user,
            "delegate": self.delegate,
        })
    }
}

/// Checks a limit. A shell removes `$5` altogether, so the text may be the next word of the command line.
fn budget(text: &str) -> Result<String, String> {
    const QUOTES: &str = "outside single quotes, a shell removes $ and the next digit: write --budget '$5'";
    if text.trim().is_empty() || text.starts_with('-') {
        return Err(format!("the amount is missing; {QUOTES}"));
    }
    let limit = Limit::parse(text)?;
    if limit.unit.is_none() && limit.amount.as_u64().is_some_and(|it| it < BARE_TOKENS_MIN) {
        return Err(format!("the amount has no unit; {QUOTES}"));
    }
    Ok(text.to_owned())
}

/// Runs the command to its end, and returns its exit code. The error is the code of a failed start.
async fn execute(
    words: &[OsString],
    run: &variables::Run<'_>,
    id: u64,
    signals: &mut Signals,
) -> Result<u8, u8> {
    let Some((program, arguments)) = words.split_first() else { return Err(127) };
    let mut variables = run.variables(std::env::vars_os().collect(), words);
    let link = variables.get_mut(OsStr::new("PATH")).map(|path| codex::Link::install(id, path));
    let _link = link.transpose().map_err(|cause| {
        tell(&format!("error: could not write to {}: {cause}", std::env::temp_dir().display()));
        126_u8
    })?;
    let started = Command::new(program).args(arguments).env_clear().envs(variables).spawn();
    let mut child = started.map_err(|cause| {
        tell(&format!("error: could not start {}: {cause}", printable(&program.to_string_lossy())));
        if cause.kind() == ErrorKind::NotFound { 127_u8 } else { 126 }
    })?;
    Ok(signals.wait_for(&mut child).await)
}

/// Revokes the key, and finds out what it has cost. No failure here changes the exit code.
async fn finish(parent: &Parent, key: &ChildKey, signals: &mut Signals) -> cost_line::Cost {
    let mut cost = cost_line::Cost::of(key.id);
    let mut revocation = Err("interrupted".to_owned());
    let steps = async {
        // The budget is deleted with the key, so it is read first. That must not hold up the revocation.
        let read_budget = async {
            cost.before = parent.report(key.id).await.ok().flatten();
            if cost.before.as_ref().is_some_and(|report| report["spend"]["partial"] != false) {
                sleep(COUNT_DELAY).await;
                cost.before = parent.report(key.id).await.ok().flatten().or(cost.before.take());
            }
        };
        let _ = timeout(GRACE / 2, read_budget).await;
        revocation = parent.revoke(key.id).await.map_err(|error| error.to_string());
        if revocation.is_ok() {
            cost.after = parent.report(key.id).await.ok();
        }
    };
    signals.outlast(GRACE, steps).await;
    let last_requests = async {
        while cost.after.is_some() && cost.count("running") > 0 {
            sleep(POLL_INTERVAL).await;
            let Ok(report) = parent.report(key.id).await else { break };
            cost.after = Some(report);
        }
    };
    // A signal ends this wait at once.
    signals.outlast(Duration::ZERO, timeout(RUNNING_WAIT, last_requests)).await;
    match revocation {
        Ok(true) => {}
        Ok(false) => tell("warning: the run's key expired or was revoked before the command ended"),
        Err(cause) => tell(&format!(
            "warning: could not revoke the run's key {}: {cause}; it expires at {}",
            key.id,
            printable(&key.expires_at)
        )),
    }
    cost
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_shell_leaves_of_dollars_is_refused() {
        for text in ["", "--", "--label", "0", "5", ".50", "0/day", "-bash.50", "claude"] {
            assert!(budget(text).unwrap_err().contains("single quotes"), "{text}");
        }
        for text in ["$5", "5 usd", "100k", "20 requests", "60 rpm"] {
            assert_eq!(budget(text).as_deref(), Ok(text));
        }
    }
}
