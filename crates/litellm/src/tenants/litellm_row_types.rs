//! The rows of LiteLLM's tables, from its API or from an export as CSV, JSON or JSON lines.

use crate::parse_loose_values::is_unset;
use serde_json::{Deserializer, Value};

/// Columns whose text stays text, even if it looks like a boolean or an array.
const TEXT_ENDINGS: [&str; 5] = ["_id", "alias", "_name", "_email", "token"];

/// Rows by table. Empty cells are left out.
#[derive(Debug, Default)]
#[expect(missing_docs, reason = "the names say it")]
pub struct Tables {
    pub organisations: Vec<Value>,
    pub teams: Vec<Value>,
    pub users: Vec<Value>,
    pub keys: Vec<Value>,
    pub budgets: Vec<Value>,
    pub deleted_keys: Vec<Value>,
    pub customers: Vec<Value>,
    pub models: Vec<Value>,
    pub credentials: Vec<Value>,
    /// The rows of `LiteLLM_Config`.
    pub settings: Vec<Value>,
    /// The setting `max_end_user_budget_id`.
    pub default_customer_budget: Option<String>,
    /// Whether the source has the archive of deleted keys, even an empty one.
    pub has_archive: bool,
}

impl Tables {
    /// Adds the rows of an exported table, which it knows by its columns.
    ///
    /// # Errors
    /// The text is malformed, or is of another table.
    pub fn add_file(&mut self, text: &str) -> Result<(), String> {
        let text = text.trim_start();
        if text.is_empty() {
            return Err("it is empty; the export of an empty table has its header, or is []".to_owned());
        }
        // A spreadsheet's note of its delimiter.
        let text =
            text.strip_prefix("sep=").and_then(|rest| rest.split_once('\n')).map_or(text, |(_, rest)| rest);
        if text.starts_with(['[', '{']) {
            return Deserializer::from_str(text)
                .into_iter()
                .try_for_each(|rows| self.add(rows.map_err(|error| error.to_string())?));
        }
        let header = text.lines().next().unwrap_or_default();
        let delimiter = header.bytes().find(|byte| b",;\t".contains(byte)).unwrap_or(b',');
        let mut reader = csv::ReaderBuilder::new()
            .delimiter(delimiter)
            .flexible(true)
            .trim(csv::Trim::All)
            .from_reader(text.as_bytes());
        let names: Vec<_> =
            reader.headers().map_err(|error| error.to_string())?.iter().map(column_name).collect();
        let has = |column: &str| names.iter().any(|name| name == column);
        self.has_archive |= has("token") && has("deleted_at");
        for record in reader.records() {
            let record = record.map_err(|error| error.to_string())?;
            if !record.as_slice().is_empty() {
                if record.len() != names.len() {
                    let line = record.position().map_or(0, csv::Position::line);
                    return Err(format!(
                        "line {line} has {} cells, and the header has {}",
                        record.len(),
                        names.len()
                    ));
                }
                let cells = names.iter().zip(&record).map(|(name, text)| (name, cell(name, text)));
                let row = cells.filter(|(_, value)| !is_unset(value)).collect();
                self.table_for(&row, has)?.push(row);
            }
        }
        Ok(())
    }

    /// Adds a row, or a list of rows.
    ///
    /// # Errors
    /// A row is of another table.
    pub fn add(&mut self, mut rows: Value) -> Result<(), String> {
        if let Value::Array(rows) = rows {
            return rows.into_iter().try_for_each(|row| self.add(row));
        }
        let table = self.table_for(&rows, |column| rows.get(column).is_some())?;
        rows.as_object_mut().into_iter().for_each(|cells| cells.retain(|_, value| !is_unset(value)));
        table.push(rows);
        Ok(())
    }

    fn table_for(&mut self, row: &Value, has: impl Fn(&str) -> bool) -> Result<&mut Vec<Value>, String> {
        let Self {
            organisations,
            teams,
            users,
            keys,
            budgets,
            deleted_keys,
            has_archive,
            customers,
            models,
            credentials,
            settings,
            ..
        } = self;
        let is_deleted = !is_unset(&row["deleted_at"]);
        if has("token") && is_deleted {
            *has_archive = true;
            return Ok(deleted_keys);
        }
        let tables = [
            ("token", keys),
            ("user_email", users),
            ("team_alias", teams),
            ("organization_alias", organisations),
            ("max_budget", budgets),
            ("allowed_model_region", customers),
            ("model_name", models),
            ("credential_values", credentials),
            ("param_name", settings),
        ];
        // The archive of deleted teams has the same columns, and `deleted_at`.
        let found = tables.into_iter().find(|(column, _)| has(column) && !is_deleted);
        let tables = "VerificationToken, DeletedVerificationToken, UserTable, TeamTable, OrganizationTable, \
            BudgetTable, EndUserTable, ProxyModelTable, CredentialsTable or Config";
        found
            .map(|(_, rows)| rows)
            .ok_or_else(|| format!("it does not have the column names of LiteLLM's {tables}"))
    }
}

/// Reads `Max Budget` and `maxBudget` as `max_budget`.
fn column_name(header: &str) -> String {
    let mut name = String::new();
    for letter in header.chars() {
        name.extend((letter.is_uppercase() && name.ends_with(char::is_lowercase)).then_some('_'));
        name.push(if letter.is_alphanumeric() { letter } else { '_' });
    }
    name.to_ascii_lowercase()
}

/// Reads PostgreSQL's text forms of booleans, JSON and arrays.
fn cell(column: &str, text: &str) -> Value {
    match text {
        "" | "NULL" | "null" | "\\N" => Value::Null,
        _ if TEXT_ENDINGS.iter().any(|ending| column.ends_with(ending)) => text.into(),
        "{}" | "f" | "false" | "False" | "FALSE" => Value::Null,
        _ if text.starts_with(['[', '{', '"']) => match serde_json::from_str(text) {
            // LiteLLM stores some JSON as a JSON string.
            Ok(Value::String(inner)) => cell(column, &inner),
            Ok(value) => value,
            Err(_) => text.trim_matches(['{', '}']).split(',').map(|item| item.trim_matches('"')).collect(),
        },
        _ => text.into(),
    }
}
