//! The tokens of `quorate login`, by server, in a file that only the user can read.

use crate::error::CliError;
use quorate_domain::Secret;
use quorate_node::environment;
use serde_json::{Map, Value, json};
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::PathBuf;

/// Returns the token of a login that was made for all these servers. No other server ever gets it.
pub(crate) fn token(servers: &[String]) -> Option<Secret<String>> {
    let saved = read();
    let token = saved.get(servers.first()?)?;
    let is_shared = servers.iter().all(|server| saved.get(server) == Some(token));
    token.as_str().filter(|_| is_shared).map(|it| Secret::new(it.to_owned()))
}

/// Saves a token for these servers, or deletes their token if `token` is `None`.
pub(crate) fn save(servers: &[String], token: Option<&str>) -> Result<(), CliError> {
    let mut saved = read();
    saved.extend(servers.iter().map(|server| (server.clone(), json!(token))));
    saved.retain(|_, token| token.is_string());
    let write = || {
        let path = path()?;
        let draft = path.with_extension(std::process::id().to_string());
        path.parent()
            .into_iter()
            .try_for_each(|folder| DirBuilder::new().recursive(true).mode(0o700).create(folder))?;
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&draft)?;
        writeln!(file, "{:#}", Value::Object(saved))?;
        fs::rename(draft, path)
    };
    write().map_err(|cause| CliError::Io { what: "save the login".to_owned(), cause })
}

fn read() -> Map<String, Value> {
    path().and_then(fs::read).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

fn path() -> io::Result<PathBuf> {
    let variable = |name| environment(name).ok().filter(|value| !value.is_empty()).map(PathBuf::from);
    let folder = variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config")));
    folder.map(|folder| folder.join("quorate/logins.json")).ok_or_else(|| io::Error::other("HOME is not set"))
}
