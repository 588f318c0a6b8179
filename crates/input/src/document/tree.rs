//! The tree that every parser builds, and the limits and conversions that the parsers share.

use crate::number;
use serde_json::Value;

const DEPTH_MAX: usize = 64;

/// A value and the line on which it, or its key, begins.
///
/// A number with a point or an exponent is kept as text, so that money loses no digit.
#[derive(Clone, Debug)]
pub struct Document {
    pub(super) line: usize,
    pub(super) content: Content,
}

#[derive(Clone, Debug)]
pub(super) enum Content {
    Scalar(Value),
    /// Unquoted text with a point, which may be a number.
    Decimal(String),
    List(Vec<Document>),
    Table(Vec<(String, Document)>),
}

/// Returns a number as an integer if it is written as one, and otherwise as text without an exponent.
pub(super) fn exact_number(text: &str) -> Content {
    let integer = text.parse::<u64>().map(Value::from).or_else(|_| text.parse::<i64>().map(Value::from));
    let expanded = || number::decimal(text, 0).ok().filter(|_| text.contains(['e', 'E']));
    integer.map_or_else(|_| Content::Decimal(expanded().unwrap_or_else(|| text.to_owned())), Content::Scalar)
}

pub(super) fn check_depth(depth: usize, line: usize) -> Result<(), String> {
    if depth > DEPTH_MAX {
        Err(format!("line {line}: values are nested more than {DEPTH_MAX} deep"))
    } else {
        Ok(())
    }
}

/// The offsets at which lines end.
pub(super) struct LineEnds(Vec<usize>);

impl LineEnds {
    pub(super) fn of(text: &str) -> Self {
        Self(text.match_indices('\n').map(|(offset, _)| offset).collect())
    }

    pub(super) fn line_at(&self, offset: usize) -> usize {
        self.0.partition_point(|end| *end < offset) + 1
    }
}
