//! Reads numbers from their digits, never through a float.

use quorate_domain::NanoUsd;

const SEPARATORS: [char; 6] = [',', '_', ' ', '\'', '\u{a0}', '\u{202f}'];
const MULTIPLIERS: [(&str, i32); 7] =
    [("thousand", 3), ("million", 6), ("billion", 9), ("k", 3), ("m", 6), ("g", 9), ("b", 9)];

/// Returns a number times `10^shift` as plain digits with perhaps a point. It may have separators and an exponent.
///
/// # Errors
/// It is not a number from zero up, or a comma may be a decimal point.
pub fn decimal(text: &str, shift: i32) -> Result<String, String> {
    let (trimmed, invalid) =
        (text.trim().trim_start_matches('+'), || format!("{text:?} is not a number from 0 up"));
    let (mantissa, exponent) = trimmed.split_once(['e', 'E']).unwrap_or((trimmed, "0"));
    let exponent = i32::from(exponent.parse::<i8>().map_err(|_| invalid())?) + shift;
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole, fraction].concat().replace(SEPARATORS, "");
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(invalid());
    }
    let has_thousands = whole.split_once(SEPARATORS).is_none_or(|(first, rest)| {
        matches!(first.len(), 1..=3)
            && !first.starts_with('0')
            && rest.split(SEPARATORS).all(|it| it.len() == 3)
    });
    if !has_thousands || fraction.contains(SEPARATORS) {
        return Err(format!(
            "{text:?} is ambiguous: write decimals after a point, and thousands as in 1,234.50"
        ));
    }
    let zeros = "0".repeat(exponent.unsigned_abs() as usize);
    let padded = format!("{zeros}{digits}{zeros}");
    let point = (zeros.len() + digits.len() - fraction.len()).saturating_add_signed(exponent as isize);
    let (whole, fraction) = (padded[..point].trim_start_matches('0'), padded[point..].trim_end_matches('0'));
    Ok(format!("{whole:0>1}.{fraction}").trim_end_matches('.').to_owned())
}

/// Like [`decimal`], for a number that may end in `k`, `M`, `G` or `million`.
pub(crate) fn abbreviated(text: &str) -> Result<String, String> {
    let lower = text.trim().to_ascii_lowercase();
    let shifted = MULTIPLIERS.iter().find_map(|(suffix, shift)| Some((lower.strip_suffix(suffix)?, *shift)));
    shifted
        .filter(|(number, _)| !number.contains(char::is_alphabetic))
        .map_or_else(|| decimal(text, 0), |(number, shift)| decimal(number, shift))
}

/// Reads a whole number, such as `1,000` or `1.5M`.
///
/// # Errors
/// It is none, or a point may separate thousands.
pub fn count(text: &str) -> Result<u64, String> {
    if text.trim().rsplit_once('.').is_some_and(|(_, group)| group.len() == 3 && group.parse::<u16>().is_ok())
    {
        return Err(format!(
            "{text:?} is ambiguous: a count has no decimals, and thousands are written as in 1,000"
        ));
    }
    let digits = abbreviated(text)?;
    digits.parse().map_err(|_| {
        format!("{text:?} is {}", if digits.contains('.') { "not a whole number" } else { "too large" })
    })
}

/// Reads dollars, such as `$1,200.50`.
///
/// # Errors
/// It is not a number with at most nine decimals.
pub fn dollars(text: &str) -> Result<NanoUsd, String> {
    abbreviated(text.trim().trim_start_matches('$'))?.parse::<NanoUsd>().map_err(|error| error.to_string())
}

/// Reads a size in bytes, such as `256 MiB` or `1.5GB`.
pub(crate) fn bytes(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let unit = unit.trim().to_ascii_lowercase();
    let (power, rest) = (1..)
        .zip("kmgt".chars())
        .find_map(|(power, it)| Some((power, unit.strip_prefix(it)?)))
        .unwrap_or((0, &unit));
    let factor = match (rest, power) {
        ("b", _) | ("" | "bytes", 0) => Some(1_000_u64.pow(power)),
        ("i" | "ib", 1..) => Some(1_024_u64.pow(power)),
        _ => None,
    };
    factor
        .and_then(|factor| times(number, factor))
        .ok_or_else(|| format!("{text:?} is not a size such as 256MiB or 2GB"))
}

/// Multiplies a decimal number, if the product is whole.
pub(crate) fn times(number: &str, factor: u64) -> Option<u64> {
    let millionths = decimal(number, 6).ok()?.parse::<u128>().ok()?.checked_mul(factor.into())?;
    u64::try_from(millionths / 1_000_000).ok().filter(|_| millionths.is_multiple_of(1_000_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_kept_exactly() {
        for (text, shift, expected) in [
            ("1.5e-07", 6, "0.15"),
            ("1,234,567.123456789012", 0, "1234567.123456789012"),
            (".5", -2, "0.005"),
            ("1 000", 1, "10000"),
            ("0.0", 0, "0"),
        ] {
            assert_eq!(decimal(text, shift).unwrap(), expected);
        }
        assert_eq!(
            [bytes("1.5 GiB"), bytes("2mb"), count("1.250M")],
            [Ok(3 << 29), Ok(2_000_000), Ok(1_250_000)]
        );
    }

    #[test]
    fn a_number_with_two_readings_is_refused() {
        for text in ["12,50", "0,150", "1.000,50", "1234,567", "1.000", "1,5M"] {
            assert!(count(text).unwrap_err().contains("ambiguous"), "{text}");
        }
        assert!(bytes("5M").is_err() && decimal("1e999", 0).is_err() && decimal("-1", 0).is_err());
    }
}
