//! Writes rows as CSV in which users' text cannot become a spreadsheet formula.

use serde_json::Value;

/// A spreadsheet evaluates a cell that starts with one of these.
const FORMULA_STARTS: [char; 7] = ['=', '+', '-', '@', '\t', '\r', '\n'];
/// The amounts that can be negative. They hold no text of a user.
const SIGNED_COLUMNS: [&str; 2] = ["net_saved_usd", "previous_net_saved_usd"];

/// Returns a header line and the rows. A null is an empty cell.
pub(super) fn write(header: Vec<String>, rows: impl Iterator<Item = Vec<Value>>) -> Vec<u8> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    let is_signed: Vec<_> = header.iter().map(|name| SIGNED_COLUMNS.contains(&name.as_str())).collect();
    for row in std::iter::once(header.into_iter().map(Value::String).collect()).chain(rows) {
        let cells = row.into_iter().enumerate().map(|(at, value)| cell(value, is_signed[at]));
        writer.write_record(cells).expect("every row has the header's length");
    }
    writer.into_inner().expect("writing to memory does not fail")
}

fn cell(value: Value, is_signed: bool) -> String {
    if let Value::String(text) = value {
        return if !is_signed && text.trim_start_matches(' ').starts_with(FORMULA_STARTS) {
            format!("'{text}")
        } else {
            text
        };
    }
    if value.is_null() { String::new() } else { value.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn text_stays_text() {
        let rows = [json!("=1+1"), json!(" @x"), json!("a,\"b\"\nc"), json!(null), json!(7)];
        let csv =
            write(vec!["a".to_owned(), "b".to_owned()], rows.into_iter().map(|it| vec![it, json!("0.5")]));
        assert_eq!(
            String::from_utf8(csv).unwrap(),
            "a,b\n'=1+1,0.5\n' @x,0.5\n\"a,\"\"b\"\"\nc\",0.5\n,0.5\n7,0.5\n"
        );
    }
}
