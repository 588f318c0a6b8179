//! Reads durations such as `30s`, `1h30m`, `1.5 hours` and `90d`.

use crate::number;

const UNITS: [(&[&str], u64); 6] = [
    (&["ms", "msec", "millisecond"], 1),
    (&["s", "sec", "second"], 1_000),
    (&["m", "min", "minute"], 60_000),
    (&["h", "hr", "hour"], 3_600_000),
    (&["d", "day"], 86_400_000),
    (&["w", "wk", "week"], 604_800_000),
];

/// Returns a duration in milliseconds.
///
/// # Errors
/// It has no unit, or one without a fixed length.
pub fn millis(text: &str) -> Result<u64, String> {
    let invalid = || format!("{text:?} is not a duration such as 90d, 48h, 15m, 30s or 500ms");
    let (mut rest, mut total) = (text.trim(), 0_u64);
    loop {
        let (number, tail) = rest.split_at(rest.find(char::is_alphabetic).ok_or_else(invalid)?);
        let (unit, tail) = tail.split_at(tail.find(|it: char| !it.is_alphabetic()).unwrap_or(tail.len()));
        let lower = unit.to_ascii_lowercase();
        if unit == "M" && total == 0 {
            return Err(format!("{text:?} may be minutes or months: write min, or a number of days"));
        }
        if ["mo", "month", "y", "yr", "year"].contains(&lower.trim_end_matches('s')) {
            return Err(format!("{text:?} has no fixed length: write a number of days, such as 30d"));
        }
        let find = |name: &str| UNITS.iter().find(|(names, _)| names.contains(&name));
        let (_, factor) = find(&lower).or_else(|| find(lower.strip_suffix('s')?)).ok_or_else(invalid)?;
        total =
            number::times(number, *factor).and_then(|part| total.checked_add(part)).ok_or_else(invalid)?;
        if tail.is_empty() {
            return Ok(total);
        }
        rest = tail;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_units_of_a_fixed_length() {
        for text in ["90m", "1h30m", "1H 30M", " 1.5 Hours", "5,400s", "5400000ms"] {
            assert_eq!(millis(text), Ok(5_400_000), "{text}");
        }
        for text in ["", "5", "d", "-1d", "1M", "1 month", "1h30", "0.5ms", "9999999999999999d"] {
            assert!(millis(text).is_err(), "{text}");
        }
    }
}
