//! Tells a new user how to send a first request, once the node is ready.

use crate::admin_client::{Client, decode};
use crate::commands::generate_starter_config::KEY_FILE;
use crate::error::CliError;
use crate::output::{Output, cell, example_request, printable};
use crate::read_input_file;
use quorate_gateway_admin::internal::LoginToken;
use quorate_node::Settings;
use serde_json::{Value, json};
use std::io::IsTerminal;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(50);
/// Small chat models, by the start of their names.
const EXAMPLES: [&str; 6] =
    ["gpt-5-mini", "claude-haiku", "gemini-flash-latest", "mistral-small-latest", "grok-4", "deepseek-chat"];

/// Waits until the node is ready, and prints its addresses and an example request. Prints nothing if TLS is
/// on.
///
/// Secrets go only to a terminal. Any other output may be a log, and gets the commands that show them.
pub(crate) async fn welcome(settings: &Settings, output: &Output) -> Result<(), CliError> {
    if settings.security.admin_tls.is_some() || settings.security.client_tls.is_some() {
        return Ok(());
    }
    let (url, admin) =
        (format!("http://{}/v1", settings.client_listen), format!("http://{}", settings.admin_listen));
    let probe = Client::of(admin.clone(), None)?;
    while !probe.is_ready().await {
        tokio::time::sleep(POLL).await;
    }
    let folder = settings.data_dir.canonicalize().unwrap_or_else(|_| settings.data_dir.clone());
    let [key_file, token_file] = [KEY_FILE, "admin-token"].map(|name| folder.join(name));
    let mut text = format!("Quorate is serving at {url}");
    if key_file.exists() && token_file.exists() {
        let client = Client::of(admin.clone(), Some(read_input_file::read(&token_file)?))?;
        let [key_path, token_path] = [&key_file, &token_file]
            .map(|path| format!("'{}'", path.display().to_string().replace('\'', r"'\''")));
        let (key, console) = if std::io::stdout().is_terminal() {
            let link: LoginToken = decode(&client.post("/login/link", &json!({})).await?)?;
            (
                read_input_file::read(&key_file)?,
                format!("{admin}/console/#/login?token={}", printable(link.token.expose())),
            )
        } else {
            (
                format!("$(cat {key_path})"),
                format!("{admin}/console/ (`quorate console` prints a link that logs in)"),
            )
        };
        let model = example_model(&client.get("/routes").await?["items"]);
        text += &format!(
            "\n\nKey:      {key}\nConsole:  {console}\nCLI:      export QUORATE_SERVER={admin} QUORATE_TOKEN_FILE={token_path}\n\n"
        );
        text += &example_request(&url, &key, &model);
    }
    output.sentence(&text, &json!({ "client_url": url, "admin_url": admin }));
    Ok(())
}

fn example_model(routes: &Value) -> String {
    let names: Vec<_> = routes.as_array().into_iter().flatten().map(|route| cell(&route["name"])).collect();
    let newest = |start: &&str| {
        names.iter().rev().filter(|name| name.starts_with(start)).min_by_key(|name| name.len())
    };
    let name = EXAMPLES.iter().find_map(newest).or(names.first()).map_or("MODEL", String::as_str);
    let Some(vendor) = name.strip_suffix('/') else { return name.to_owned() };
    let is_chat = |model: &&str| {
        ["gpt-oss", "command-a", "sonar", "kimi", "qwen"].iter().any(|family| model.contains(family))
    };
    format!(
        "{name}{}",
        quorate_prices::embedded_names(vendor).filter(is_chat).min_by_key(|it| it.len()).unwrap_or("MODEL")
    )
}
