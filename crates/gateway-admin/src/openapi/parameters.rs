//! The parameters of operations, in the groups that the extractors read.

use crate::cluster::node_actions::NodeAction;
use quorate_records::Field;
use schemars::SchemaGenerator;
use serde_json::{Value, json};

const TIMES: [&str; 5] = ["from", "to", "period", "time_zone", "week_starts"];

/// A group of query parameters or headers.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Parameters {
    Read,
    Paged,
    Conditional,
    Planned,
    BySubject,
    ByState,
    ByOrganisation,
    ByTeam,
    ByUserAndLabel,
    Balances,
    Spent,
    ByChange,
    OfObject,
    HealthBy,
    Records,
    ByRecord,
    ByRun,
    Scan,
    Apply,
    Bodies,
    Report,
    Callback,
    Bootstrap,
    Reason,
}

impl Parameters {
    pub(super) fn render(self) -> Vec<Value> {
        let one = |name: &str, schema: Value| json!({ "name": name, "in": if name.contains('-') { "header" } else { "query" }, "schema": schema });
        let text = |name: &str| one(name, json!({ "type": "string" }));
        let flag = |name| one(name, json!({ "type": "boolean" }));
        let number = |name, min: u64, max: u64| {
            one(name, json!({ "type": "integer", "minimum": min, "maximum": max }))
        };
        let choice = |name, values: &[&str]| one(name, json!({ "type": "string", "enum": values }));
        let (consistency, revision) = (
            choice("consistency", &["local"]),
            one("expected_revision", json!({ "type": "integer", "minimum": 0 })),
        );
        match self {
            Self::Read => vec![consistency],
            Self::Paged => vec![consistency, number("limit", 1, 1_000), text("cursor"), text("search")],
            Self::Conditional => vec![revision, text("If-Match"), choice("If-None-Match", &["*"])],
            Self::Planned => vec![flag("dry_run"), revision, text("expected_voters")],
            Self::BySubject => vec![text("subject")],
            Self::ByState => {
                vec![choice("state", &["pending", "approved", "declined", "withdrawn", "expired", "ended"])]
            }
            Self::ByOrganisation => vec![text("organisation")],
            Self::ByTeam => vec![text("team")],
            Self::ByUserAndLabel => vec![text("user"), text("label")],
            Self::Balances => vec![flag("balances")],
            Self::Spent => vec![text("spent")],
            Self::ByChange => vec![text("object"), text("actor")],
            Self::OfObject => {
                vec![
                    json!({ "name": "object", "in": "query", "required": true, "schema": { "type": "string" } }),
                ]
            }
            Self::HealthBy => vec![choice("by", &["model", "provider"])],
            Self::Records => {
                vec![number("timeout_ms", 100, 10_000), choice("source", &["nodes", "clickhouse"])]
            }
            Self::ByRecord => Field::NAMED
                .iter()
                .map(|field| text(&field.to_string()))
                .chain(["response_id", "run", "run_label"].map(text))
                .chain(TIMES.map(text))
                .collect(),
            Self::ByRun => [text("run"), flag("live")].into_iter().chain(TIMES.map(text)).collect(),
            Self::Apply => {
                let flags = ["dry_run", "prune", "revoke_keys", "keep_existing", "replace"].map(flag);
                flags.into_iter().chain([text("X-Quorate-Source")]).collect()
            }
            Self::Scan => vec![number("scan_ms", 0, 10_000)],
            Self::Bodies => vec![flag("bodies")],
            Self::Report => vec![
                text("group_by"),
                choice("interval", &["hour", "day", "week", "month"]),
                choice("format", &["json", "csv", "focus"]),
                flag("partial"),
                flag("compare"),
            ],
            Self::Callback => ["state", "code", "error", "error_description"].map(text).into(),
            Self::Bootstrap => vec![text("X-Quorate-Bootstrap-Secret")],
            Self::Reason => vec![text("X-Quorate-Reason")],
        }
    }
}

/// Returns the parameters in braces.
pub(super) fn of_path(path: &str, schemas: &mut SchemaGenerator) -> Vec<Value> {
    let names = path.split('/').filter_map(|segment| segment.strip_circumfix('{', '}'));
    let render = |name: &str| {
        let schema = match name {
            "id" => schemas.subschema_for::<u64>(),
            "action" => schemas.subschema_for::<NodeAction>(),
            _ => schemas.subschema_for::<String>(),
        };
        json!({ "name": name.trim_start_matches('*'), "in": "path", "required": true, "schema": schema })
    };
    names.map(render).collect()
}
