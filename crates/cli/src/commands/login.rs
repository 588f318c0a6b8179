//! `quorate login`, `logout`, `whoami` and `console`.

use crate::admin_client::{Client, decode, saved_login};
use crate::error::CliError;
use crate::output::{Output, tell};
use crate::support::key_labels::with_labels;
use clap::Subcommand;
use quorate_gateway_admin::internal::{DeviceLogin, DeviceState, LoginToken};
use serde_json::json;
use std::time::Duration;

/// The increase of the polling interval that RFC 8628 prescribes.
const SLOW_DOWN_S: u64 = 5;
/// Enough to outlast a restart, or a minute's rate limit.
const FAILED_POLLS_MAX: u32 = 15;

#[derive(Subcommand)]
pub(crate) enum LoginCommand {
    /// Log in by single sign-on.
    ///
    /// You confirm the login at your company's identity provider, with a browser on any device. See
    /// `docs/sso.md#log-in`.
    Login,
    /// End your login on all nodes.
    Logout,
    /// Show your role, its scope and its permissions.
    Whoami,
    /// Print a link that logs a browser in to the console as you.
    ///
    /// The link works once. See `docs/console.md`.
    Console,
}

impl LoginCommand {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Login => {
                if client.has_key() {
                    tell("warning: QUORATE_TOKEN and QUORATE_TOKEN_FILE take precedence over a login");
                }
                let approved = device_login(client).await?;
                saved_login::save(client.servers(), approved.token.as_ref().map(|it| it.expose().as_str()))?;
                whoami(&client.with_saved_login(client.servers()), output).await?;
            }
            Self::Logout => log_out(client).await?,
            Self::Whoami => whoami(client, output).await?,
            Self::Console => {
                let client = client.only_responding().await?;
                let link: LoginToken = decode(&client.post("/login/link", &json!({})).await?)?;
                let url = format!("{}/console/#/login?token={}", client.servers()[0], link.token.expose());
                output.sentence(&url, &json!({ "url": url, "expires_at": link.expires_at }));
            }
        }
        Ok(())
    }
}

/// Ends each saved login of these servers, at the servers that it was made for.
async fn log_out(client: &Client) -> Result<(), CliError> {
    let token_of = |server: &String| saved_login::token(std::slice::from_ref(server));
    while let Some(token) = client.servers().iter().find_map(token_of) {
        let is_for = |server: &&String| token_of(server).as_ref() == Some(&token);
        let servers: Vec<_> = client.servers().iter().filter(is_for).cloned().collect();
        match client.with_saved_login(&servers).delete("/login").await {
            Ok(_) | Err(CliError::Refused { status: 401, .. }) => saved_login::save(&servers, None)?,
            Err(error) => return Err(error),
        }
    }
    tell("logged out");
    Ok(())
}

async fn whoami(client: &Client, output: &Output) -> Result<(), CliError> {
    let mut caller = client.get("/me").await?;
    if let Some(fields) = caller.as_object_mut().filter(|_| output.is_table()) {
        fields.retain(|name, _| !["csrf_token", "has_quorum", "node", "owner"].contains(&name.as_str()));
    }
    output.show(&with_labels(caller, client, output).await);
    Ok(())
}

/// Polls until the user decides, or the provider reports that the code has expired.
async fn device_login(client: &Client) -> Result<DeviceState, CliError> {
    let begun: DeviceLogin = decode(&client.post("/login/device", &json!({})).await?)?;
    let [page, code] = [begun.verification_uri_complete.or(begun.verification_uri), begun.user_code]
        .map(|text| text.unwrap_or_default().replace(char::is_control, ""));
    tell(&format!("open {page} and confirm the code {code}"));
    let mut interval_s = begun.interval.max(1);
    let mut failures = 0;
    loop {
        tokio::time::sleep(Duration::from_secs(interval_s)).await;
        let request = json!({ "device_code": begun.device_code });
        let polled: DeviceState = match client.post("/login/device/token", &request).await {
            Err(
                error @ (CliError::NoNode { .. }
                | CliError::TimedOut { .. }
                | CliError::Refused { status: 429 | 502..=504, .. }),
            ) if failures < FAILED_POLLS_MAX => {
                tell(&format!("warning: {error}; trying again"));
                failures += 1;
                continue;
            }
            polled => decode(&polled?)?,
        };
        match polled.state.as_str() {
            "approved" => return Ok(polled),
            "slow_down" => interval_s += SLOW_DOWN_S,
            _ => {}
        }
    }
}
