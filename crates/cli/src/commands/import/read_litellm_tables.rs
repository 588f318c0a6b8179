//! Reads LiteLLM's tables, from its API or from exported files.

use crate::admin_client::root_cause;
use crate::error::CliError;
use crate::output::tell;
use crate::read_input_file;
use quorate_litellm::tenants::Tables;
use quorate_node::environment;
use serde_json::Value;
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

pub(super) async fn read(sources: &[String], http: &reqwest::Client) -> Result<Tables, CliError> {
    let mut tables = Tables::default();
    for source in sources {
        let path = Path::new(source);
        if let Some(url) = quorate_input::address::url(source).ok().filter(|_| !path.exists()) {
            fetch(&url, http, &mut tables)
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

async fn fetch(url: &str, http: &reqwest::Client, tables: &mut Tables) -> Result<(), String> {
    let key = environment("LITELLM_MASTER_KEY").map_err(|error| error.to_string())?;
    for (path, field) in LISTS {
        let (mut page, mut n_pages, mut total) = (0, 1, None);
        while page < n_pages {
            page += 1;
            let request =
                http.get(format!("{url}{path}page={page}")).bearer_auth(key.trim()).timeout(TIMEOUT);
            let bytes = async { request.send().await?.error_for_status()?.bytes().await }
                .await
                .map_err(|error| root_cause(&error))?;
            let mut body: Value =
                serde_json::from_slice(&bytes).map_err(|_| format!("the list of {field} is not JSON"))?;
            let count = body["total_count"].as_u64().or(body["total"].as_u64());
            if *total.get_or_insert(count) != count {
                return Err(format!(
                    "its {field} changed while they were read, so some could be missed; try again, or export the tables"
                ));
            }
            n_pages = body["total_pages"].as_u64().unwrap_or(0);
            let mut rows = body.get_mut(field).map(Value::take).unwrap_or(body);
            if let Some(rows) = rows.as_array_mut().filter(|_| path == DELETED_KEYS) {
                // A release without the archive ignores `status`, and lists its live keys again.
                rows.retain(|row| !row["deleted_at"].is_null());
            }
            tables.add(rows)?;
            if page % 50 == 0 {
                tell(&format!("read {page} of {n_pages} pages of {field}"));
            }
        }
    }
    Ok(())
}
