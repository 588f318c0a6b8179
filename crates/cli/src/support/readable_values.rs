//! Writes amounts, durations and settings for people.

use crate::output::{Output, cell};
use serde_json::{Map, Value, json};

const NANOS_PER_CENT: u128 = 10_000_000;
const NANOS_PER_DOLLAR: u128 = 100 * NANOS_PER_CENT;

/// Rounds the admin API's dollars to cents, or to two significant digits if they are less than a cent.
pub(crate) fn dollars(amount: &Value) -> String {
    if let Some(loss) = amount.as_str().and_then(|text| text.strip_prefix('-')) {
        return format!("-{}", dollars(&loss.into()));
    }
    let Some(Ok(nanos)) = amount.as_str().map(quorate_input::number::dollars) else { return cell(amount) };
    let nanos = u128::from(nanos.get());
    let step = match nanos {
        1..NANOS_PER_CENT => 10_u128.pow(nanos.ilog10().saturating_sub(1)),
        _ => NANOS_PER_CENT,
    };
    let rounded = (nanos + step / 2) / step * step;
    let fraction = format!("{:09}", rounded % NANOS_PER_DOLLAR);
    format!("${}.{:0<2}", rounded / NANOS_PER_DOLLAR, fraction.trim_end_matches('0'))
}

/// Writes a number in the largest of `units` that divides it.
pub(crate) fn in_largest_unit(number: u64, units: &[(u64, &str)]) -> String {
    let unit = units.iter().find(|(size, _)| number > 0 && number.is_multiple_of(*size));
    unit.map_or_else(|| number.to_string(), |(size, name)| format!("{}{name}", number / size))
}

/// Prints an object. People get one setting on each line, with durations as the flags take them.
pub(crate) fn show_settings(object: &Value, output: &Output) {
    output.show(&output.for_people(object, |object| {
        let mut lines = Map::new();
        add_settings(&mut lines, "", object);
        *object = lines.into();
    }));
}

/// Removes the top-level switches that are off, which is their default.
pub(crate) fn drop_switches_that_are_off(object: &mut Value) {
    if let Value::Object(fields) = object {
        fields.retain(|_, value| *value != false);
    }
}

fn add_settings(lines: &mut Map<String, Value>, prefix: &str, object: &Value) {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s"), (1, "ms")];
    for (name, value) in object.as_object().into_iter().flatten() {
        if let Some((name, millis)) = name.strip_suffix("_ms").zip(value.as_u64()) {
            lines.insert(format!("{prefix}{name}"), json!(in_largest_unit(millis, &units)));
        } else if value.is_object() {
            add_settings(lines, &format!("{prefix}{name}."), value);
        } else {
            lines.insert(format!("{prefix}{name}"), value.clone());
        }
    }
}

/// Writes a key's owner as subjects, such as `user:ann, team:search`.
pub(crate) fn owner(key: &Value) -> Value {
    let subject = |(kind, field): (&str, &str)| Some(format!("{kind}:{}", key["owner"][field].as_str()?));
    [("user", "user"), ("team", "team"), ("org", "organisation")].into_iter().filter_map(subject).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dollars_are_rounded_but_never_to_zero() {
        let amounts = ["0", "800", "6.435", "0.999", "0.0026025", "0.00999", "0.000000001"];
        let expected = ["$0.00", "$800.00", "$6.44", "$1.00", "$0.0026", "$0.01", "$0.000000001"];
        assert_eq!(amounts.map(|amount| dollars(&json!(amount))), expected);
    }
}
