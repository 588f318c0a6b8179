//! The check for models in routes that retire, or that their providers do not know.

use super::findings::{Findings, Severity};
use crate::admin_client::{Client, decode};
use crate::error::CliError;
use quorate_gateway_admin::internal::{List, Retirement};

const CHECK: &str = "models";

pub(super) async fn examine(client: &Client, findings: &mut Findings) {
    match client.get("/retirements").await.and_then(|it| decode::<List<Retirement>>(&it)) {
        Ok(list) if list.items.is_empty() => {
            findings.ok(CHECK, "no model in a route is known to retire soon");
        }
        Ok(list) => {
            for Retirement { message, command, .. } in list.items {
                findings.add(CHECK, (Severity::Warn, message), &format!("run `{command}`"));
            }
        }
        // An older release does not report it.
        Err(CliError::Refused { status: 404, .. }) => {}
        Err(error) => {
            findings.add(CHECK, (Severity::Warn, format!("not checked: {error}")), "run the command again");
        }
    }
}
