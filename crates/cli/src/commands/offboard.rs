//! `quorate offboard`. Also prints the keys that stop or keep working when a user's or a key's access ends.

use crate::admin_client::Client;
use crate::commands::key::all_know;
use crate::error::CliError;
use crate::output::{Output, cell, tell};
use crate::support::confirm_plan::How;
use clap::Args;
use serde_json::{Value, json};

/// Each list of a plan, with its heading.
const STEPS: [(&str, &str); 7] = [
    ("revoked_keys", "keys to revoke, permanently"),
    ("deactivated_users", "accounts to deactivate"),
    ("moved_users", "users who leave the team and stay in its organisation"),
    ("deleted_budgets", "budgets to delete"),
    ("deleted_soft_budgets", "soft budgets to delete"),
    ("deleted", "tenants to delete"),
    ("running_keys", "keys that they created for others, which keep working"),
];
const CREATED_KEYS: [(&str, &str); 2] = [
    ("dependent_keys", "these keys with a role stop too"),
    (
        "running_keys",
        "these keys that it created keep working; rotate or revoke them if their secrets are known",
    ),
];

#[derive(Args)]
pub(crate) struct Offboard {
    /// The tenant to remove: user:NAME, team:NAME or org:NAME.
    subject: String,
    #[command(flatten)]
    how: How,
}

impl Offboard {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let plan = client.post("/offboard", &json!({ "subject": self.subject, "dry_run": true })).await?;
        let subject = cell(&plan["subject"]);
        if plan["deleted"] == json!([]) {
            output.sentence(&format!("{subject} is already gone: nothing was changed"), &plan);
            return Ok(());
        }
        let text = format!("PLAN offboard {subject}{}", describe(&plan, &STEPS));
        if self.how.is_dry_run() {
            output.sentence(&text, &plan);
            return Ok(());
        }
        tell(&text);
        self.how.goes_on()?;
        let done = client.post("/offboard", &json!({ "subject": subject })).await.inspect_err(|_| {
            tell("a part may have been done: run the same command again to complete it");
        })?;
        if STEPS.iter().any(|(list, _)| done[list] != plan[list]) {
            tell(&format!(
                "{subject} changed after the plan was shown; this was done:{}",
                describe(&done, &STEPS)
            ));
        }
        output.sentence(&format!("{subject} is offboarded; its records and spend are kept"), &done);
        all_know(&done, format!("the keys of {subject} are revoked"))
    }
}

/// Prints a key or an account that has been stopped, and then the keys that it created.
pub(crate) fn show_with_created_keys(stopped: &Value, output: &Output) {
    let mut shown = stopped.clone();
    if let Some(fields) = shown.as_object_mut().filter(|_| output.is_table()) {
        fields.retain(|name, _| CREATED_KEYS.iter().all(|(list, _)| list != name));
    }
    output.show(&shown);
    let text = describe(stopped, &CREATED_KEYS);
    if !text.is_empty() {
        tell(text.trim_start_matches('\n'));
    }
}

/// Returns each list that is not empty under its heading.
fn describe(response: &Value, lists: &[(&str, &str)]) -> String {
    let line = |item: &Value| match item.get("id") {
        Some(id) if item["subject"].is_string() => format!("\n    {id} of {}", cell(&item["subject"])),
        Some(id) => {
            let [id, role, label, owner] = [id, &item["role"], &item["label"], &item["owner"]].map(cell);
            format!("\n    {id:<15}  {role:<10}  {label}  {owner}")
        }
        None => format!("\n    {}", cell(item)),
    };
    let list = |(name, heading): &(&str, &str)| {
        let items = response[name].as_array().filter(|items| !items.is_empty())?;
        Some(format!("\n  {heading}:{}", items.iter().map(line).collect::<String>()))
    };
    lists.iter().filter_map(list).collect()
}
