//! Reads LiteLLM's tables, from its API or from exported files.

use crate::admin_client::root_cause;
use crate::error::CliError;
use crate::output::{printable, tell};
use crate::read_input_file;
use quorate_litellm::tenants::Tables;
use quorate_litellm::{Report, database};
use quorate_node::environment;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

const FILE_BYTES_MAX: u64 = 512 << 20;
const TIMEOUT: Duration = Duration::from_secs(120);
/// Keys come first, so that the owner of each is in a later list. A unique order keeps the pages from
/// overlapping.
const LISTS: [(&str, &str); 6] = [
    ("/key/list?return_full_object=true&size=100&sort_by=token&sort_order=asc&", "keys"),
    ("/user/list?page_size=100&sort_by=user_id&sort_order=asc&", "users"),
    ("/v2/team/list?page_size=100&sort_by=team_id&sort_order=asc&", "teams"),
    ("/organization/list?", "organisations"),
    ("/budget/list?", "budgets"),
    (DELETED_KEYS, "keys"),
];
const DELETED_KEYS: &str =
    "/key/list?status=deleted&return_full_object=true&size=100&sort_by=token&sort_order=asc&";

/// The tables to ask a running LiteLLM for.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Wanted {
    Models,
    Tenants,
}

/// Adds the models, credentials and settings of these sources to LiteLLM's configuration.
pub(super) async fn merge_models(
    config: &mut Value,
    sources: &[String],
    http: &reqwest::Client,
) -> Result<Report, CliError> {
    let tables = read(sources, http, Wanted::Models).await?;
    let report = database::merge(config, &tables, &|name| environment(name).ok())
        .map_err(|cause| CliError::Document(printable(&cause)))?;
    if sources.iter().any(|it| Path::new(it).exists()) {
        tell("the result has the database's credentials in plain text: keep it private");
    }
    if tables.models.is_empty() && !sources.is_empty() {
        tell("warning: --database has no row of LiteLLM_ProxyModelTable");
    }
    Ok(report)
}

pub(super) async fn read(
    sources: &[String],
    http: &reqwest::Client,
    wanted: Wanted,
) -> Result<Tables, CliError> {
    let mut tables = Tables::default();
    for source in sources {
        let path = Path::new(source);
        if let Some(url) = quorate_input::address::url(source).ok().filter(|_| !path.exists()) {
            fetch(&url, http, wanted, &mut tables)
                .await
                .map_err(|cause| CliError::Document(format!("could not read LiteLLM: {cause}")))?;
        } else {
            let text = quorate_input::text::read_up_to(path, FILE_BYTES_MAX)
                .map_err(|cause| read_input_file::unreadable(path, cause))?;
            tables.add_file(&text).map_err(|cause| read_input_file::malformed(path, &cause))?;
        }
    }
    Ok(tables)
}

async fn fetch(url: &str, http: &reqwest::Client, wanted: Wanted, tables: &mut Tables) -> Result<(), String> {
    let key = environment("LITELLM_MASTER_KEY").map_err(|error| error.to_string())?;
    let server = Server { url, http, key: key.trim() };
    if wanted == Wanted::Tenants {
        tables.add(server.customers().await?.into())?;
        for (path, field) in LISTS {
            // A release without the archive ignores `status`, and lists its live keys again.
            let is_wanted = |row: &Value| path != DELETED_KEYS || !row["deleted_at"].is_null();
            server.list(path, field, is_wanted, tables).await?;
        }
    } else {
        server.list("/credentials?", "credentials", |_| true, tables).await?;
    }
    // Keys may name the access groups and aliases of these. Unlike `/model/info`, this list keeps wildcards.
    server
        .list("/v2/model/info?size=100&", "data", |row| row["model_info"]["db_model"] == true, tables)
        .await?;
    let router = server.get("/router/settings").await?.unwrap_or_default();
    if router["source"].is_null() && wanted == Wanted::Models {
        tell(
            "warning: this LiteLLM does not say which router settings its database has: export LiteLLM_Config",
        );
    }
    let stored = router["current_values"].as_object().cloned().into_iter().flatten();
    let stored: Value = stored.filter(|(name, _)| router["source"][name] == "db").collect();
    tables.add(json!({ "param_name": "router_settings", "param_value": stored }))
}

/// A running LiteLLM.
struct Server<'a> {
    url: &'a str,
    http: &'a reqwest::Client,
    key: &'a str,
}

impl Server<'_> {
    /// Returns `None` if this release lacks the route.
    async fn get(&self, path: &str) -> Result<Option<Value>, String> {
        let request = self.http.get(format!("{}{path}", self.url)).bearer_auth(self.key).timeout(TIMEOUT);
        match async { request.send().await?.error_for_status()?.bytes().await }.await {
            Ok(bytes) => {
                serde_json::from_slice(&bytes).map_err(|_| format!("the response to {path} is not JSON"))
            }
            Err(error) if error.status() == Some(reqwest::StatusCode::NOT_FOUND) => Ok(None),
            Err(error) => Err(root_cause(&error)),
        }
    }

    async fn page(&self, path: &str, page: u64) -> Result<Value, String> {
        self.get(&format!("{path}page={page}")).await?.ok_or_else(|| format!("{path} was not found (404)"))
    }

    async fn list(
        &self,
        path: &str,
        field: &str,
        is_wanted: impl Fn(&Value) -> bool,
        tables: &mut Tables,
    ) -> Result<(), String> {
        let (mut page, mut n_pages, mut total) = (0, 1, None);
        while page < n_pages {
            page += 1;
            let mut body = self.page(path, page).await?;
            let count = body["total_count"].as_u64().or(body["total"].as_u64());
            if *total.get_or_insert(count) != count {
                return Err(format!(
                    "its {field} changed while they were read, so some could be missed; try again, or export the tables"
                ));
            }
            n_pages = body["total_pages"].as_u64().unwrap_or(0);
            let mut rows = body.get_mut(field).map(Value::take).unwrap_or(body);
            rows.as_array_mut().into_iter().for_each(|rows| rows.retain(&is_wanted));
            tables.add(rows)?;
            if page % 50 == 0 {
                tell(&format!("read {page} of {n_pages} pages of {field}"));
            }
        }
        Ok(())
    }

    /// Reads until a page adds nothing. This list has no total, and an older release sends all of it each time.
    async fn customers(&self) -> Result<Vec<Value>, String> {
        let mut by_id = BTreeMap::new();
        for page in 1.. {
            let (known, body) = (by_id.len(), self.page("/customer/list?page_size=100&", page).await?);
            let rows = body.as_array().ok_or("its customers are not a list")?;
            by_id.extend(rows.iter().map(|row| (row["user_id"].to_string(), row.clone())));
            if by_id.len() == known {
                break;
            }
        }
        Ok(by_id.into_values().collect())
    }
}
