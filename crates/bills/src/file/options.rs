//! What a user can state about an ambiguous file, and the error that asks for it.

use crate::dates::DateOrder;
use schemars::JsonSchema;
use serde::Deserialize;

/// The notation of a file. What is not given is detected.
#[derive(Clone, Copy, Debug, Default)]
pub struct FileOptions {
    /// The unit of amounts whose column names none.
    pub amounts_in: Option<AmountUnit>,
    /// The character before the decimals.
    pub decimal_mark: Option<DecimalMark>,
    /// The order of day and month.
    pub date_order: Option<DateOrder>,
}

/// The unit of a column of US dollars.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AmountUnit {
    /// Dollars.
    Dollars,
    /// Hundredths of a dollar.
    Cents,
}

/// The character before the decimals. The other one separates thousands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DecimalMark {
    /// As in `1,234.5`.
    Point,
    /// As in `1.234,5`.
    Comma,
}

/// The reason that a file cannot be read, with its line and the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FileError(pub(super) String);

impl FileError {
    pub(super) fn at(line: u64, reason: impl std::fmt::Display) -> Self {
        Self(format!("line {line}: {reason}"))
    }
}

/// Quotes a cell for a message, and cuts a long one off.
pub(super) fn quoted(cell: &str) -> String {
    format!("{:?}", cell.chars().take(60).collect::<String>())
}
