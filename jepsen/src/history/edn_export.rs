//! Exports a history as EDN, one map per line, so that Jepsen's own checkers can read it.

use super::{Event, History, Kind, Process};
use anyhow::Result;
use serde_json::Value;
use std::fmt::Write as _;
use std::io::Write;

/// Writes the whole history.
///
/// # Errors
/// Fails if the writer fails.
pub(crate) fn write(history: &History, mut to: impl Write) -> Result<()> {
    for (index, event) in history.events().iter().enumerate() {
        to.write_all(line(index, event).as_bytes())?;
    }
    Ok(())
}

fn line(index: usize, event: &Event) -> String {
    let mut text = String::new();
    let (process, kind) = match &event.process {
        Process::Client(number) => (number.to_string(), event.kind),
        // Jepsen expects `:info` on every event of a process that is not a client.
        Process::Other(name) => (keyword(name), Kind::Info),
    };
    let kind = match kind {
        Kind::Invoke => ":invoke",
        Kind::Ok => ":ok",
        Kind::Fail => ":fail",
        Kind::Info => ":info",
    };
    let (f, time) = (keyword(&event.f), event.time);
    let _infallible =
        write!(text, "{{:index {index}, :time {time}, :type {kind}, :process {process}, :f {f}, :value ");
    value(&event.value, &mut text);
    if let Some(node) = &event.node {
        text.push_str(", :node ");
        value(&Value::String(node.clone()), &mut text);
    }
    text.push_str("}\n");
    text
}

fn value(json: &Value, text: &mut String) {
    match json {
        Value::Null => text.push_str("nil"),
        // JSON and EDN write booleans, numbers and strings alike, including the escapes.
        Value::Bool(_) | Value::Number(_) | Value::String(_) => text.push_str(&json.to_string()),
        Value::Array(items) => {
            text.push('[');
            separated(items, text, value);
            text.push(']');
        }
        Value::Object(fields) => {
            text.push('{');
            separated(fields, text, |(name, field), text| {
                // Budget names can contain characters that are illegal in a keyword.
                let name = if is_word(name) { keyword(name) } else { Value::from(name.as_str()).to_string() };
                text.push_str(&name);
                text.push(' ');
                value(field, text);
            });
            text.push('}');
        }
    }
}

fn separated<T>(items: impl IntoIterator<Item = T>, text: &mut String, write: impl Fn(T, &mut String)) {
    for (number, item) in items.into_iter().enumerate() {
        if number > 0 {
            text.push(' ');
        }
        write(item, text);
    }
}

fn is_word(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_' || letter == '-')
}

fn keyword(name: &str) -> String {
    let legal = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '-' };
    format!(":{}", name.chars().map(legal).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn values_are_those_that_jepsen_reads() {
        let history = History::read(
            r#"{"process":0,"type":"invoke","f":"cas","value":["x",[1,2]],"time":1,"node":"n1"}
               {"process":0,"type":"fail","f":"cas","value":["x",null],"time":2,"node":"n1"}
               {"process":"nemesis","type":"ok","f":"break","value":{"crash_charged":1,"team:a":["say \"hi\"",true]},"time":3}"#
                .as_bytes(),
        );
        let mut text = Vec::new();
        write(&history.expect("events"), &mut text).expect("memory");
        expect![[r#"
            {:index 0, :time 1, :type :invoke, :process 0, :f :cas, :value ["x" [1 2]], :node "n1"}
            {:index 1, :time 2, :type :fail, :process 0, :f :cas, :value ["x" nil], :node "n1"}
            {:index 2, :time 3, :type :info, :process :nemesis, :f :break, :value {:crash-charged 1 "team:a" ["say \"hi\"" true]}}
        "#]]
        .assert_eq(&String::from_utf8(text).expect("text"));
    }
}
