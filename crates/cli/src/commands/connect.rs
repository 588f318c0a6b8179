//! `quorate connect`: logs an agent in, and writes its settings (docs/agent-login.md).

mod agents;
mod device_login;
mod settings_file;

use crate::admin_client::{Client, Connection, escaped};
use crate::error::CliError;
use crate::output::{Output, printable, tell};
use crate::support::confirm_plan::PlanOptions;
use agents::Agent;
use clap::Args;
use quorate_input::address;
use quorate_node::environment;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

/// The start of a login's access token. An API key that the files held may be in use elsewhere.
const ACCESS_TOKEN_PREFIX: &str = "qk_access_";
const REVOKE_TIMEOUT: Duration = Duration::from_secs(25);

#[derive(Args)]
pub(crate) struct Connect {
    /// The agent.
    agent: Agent,
    /// The address of a load balancer, or the client address of any node.
    #[arg(long, env = "QUORATE_URL", default_value = "http://127.0.0.1:8080", value_parser = address::url)]
    url: String,
    #[command(flatten)]
    plan: PlanOptions,
}

impl Connect {
    pub(crate) async fn run(self, connection: &Connection, output: &Output) -> Result<(), CliError> {
        let url = address::without_endpoint(&self.url);
        let url = url.trim_suffix("/v1");
        let variable = |name| environment(name).ok().filter(|it| !it.is_empty()).map(PathBuf::from);
        let home = variable("HOME").ok_or_else(|| CliError::Usage("HOME is not set".to_owned()))?;
        let files = |token: &str| self.agent.files(&home, variable(self.agent.folder_variable()), url, token);
        for file in files("TOKEN") {
            tell(&file.plan()?);
        }
        if !self.plan.confirm()? {
            return Ok(());
        }
        let client = Client::new(Connection { tls: connection.tls.clone(), ..Connection::default() })?;
        let login = device_login::log_in(client.http(), url, self.agent.name()).await?;
        // The agent may have changed its files meanwhile, so they are read again.
        let files = files(login.access_token.expose());
        let mut replaced = BTreeSet::new();
        for file in &files {
            replaced.extend(file.old_tokens()?);
            file.write()?;
        }
        for token in replaced.iter().filter(|it| it.starts_with(ACCESS_TOKEN_PREFIX)) {
            revoke(client.http(), url, token).await;
        }
        let (name, user, hours) =
            (self.agent.name(), printable(&login.email), login.expires_in.div_ceil(3_600));
        let paths: Vec<_> = files.iter().map(|it| it.path.display().to_string()).collect();
        output.sentence(
            &format!("{name} is connected as {user} for {hours} hours; run this command again after that"),
            &json!({ "agent": name, "user": user, "expires_in": login.expires_in, "files": paths }),
        );
        Ok(())
    }
}

/// Ends the login of a replaced token. A failure is only a warning, since the agent is connected.
async fn revoke(http: &reqwest::Client, url: &str, token: &str) {
    let request = http.post(format!("{url}/oauth/revoke")).timeout(REVOKE_TIMEOUT);
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    let response = request.body(format!("token={}", escaped(token))).send().await;
    if !response.is_ok_and(|it| it.status().is_success()) {
        tell("warning: the replaced token may still work; end its login with `quorate agent-login end`");
    }
}
