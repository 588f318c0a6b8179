//! A number from 0 to 1 that replicas store exactly.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const ONE: u32 = 1_000_000;

/// A number from 0 to 1, written as `0.01`, `"0.01"` or `"1%"`. It is stored in millionths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "NumberOrText", into = "f64")]
pub struct Fraction(u32);

#[derive(Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a number from 0 to 1, or a percentage such as \"1%\"")]
#[schemars(inline)]
enum NumberOrText {
    Number(f64),
    Text(String),
}

impl Fraction {
    /// Creates a fraction from hundredths, at most 100.
    #[must_use]
    pub const fn percent(percent: u32) -> Self {
        Self(if percent < 100 { percent * (ONE / 100) } else { ONE })
    }

    /// Returns the value, from 0 to 1.
    #[must_use]
    pub fn get(self) -> f64 {
        f64::from(self.0) / f64::from(ONE)
    }
}

impl From<Fraction> for f64 {
    fn from(fraction: Fraction) -> Self {
        fraction.get()
    }
}

impl TryFrom<NumberOrText> for Fraction {
    type Error = String;

    fn try_from(written: NumberOrText) -> Result<Self, String> {
        let (value, shown) = match written {
            NumberOrText::Number(number) => (Some(number), number.to_string()),
            NumberOrText::Text(text) => {
                let (digits, divisor) = text.trim().strip_suffix('%').map_or((&*text, 1.0), |it| (it, 100.0));
                (digits.trim().parse::<f64>().ok().map(|number| number / divisor), format!("{text:?}"))
            }
        };
        let value = value.filter(|value| (0.0..=1.0).contains(value));
        let invalid = || format!("{shown} is neither a number from 0 to 1 nor a percentage such as \"1%\"");
        value.map(|value| Self((value * f64::from(ONE)).round() as u32)).ok_or_else(invalid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_percentages_are_read_and_survive_json() {
        for written in ["0.01", r#""0.01""#, r#""1%""#, r#"" 1 % ""#] {
            assert_eq!(serde_json::from_str::<Fraction>(written).unwrap(), Fraction::percent(1), "{written}");
        }
        for wrong in ["5", "-0.1", r#""101%""#, r#""NaN""#, r#""1,5%""#, "true"] {
            assert!(serde_json::from_str::<Fraction>(wrong).is_err(), "{wrong}");
        }
        for fraction in (0..=ONE).step_by(997).map(Fraction) {
            assert_eq!(
                serde_json::from_str::<Fraction>(&serde_json::to_string(&fraction).unwrap()).unwrap(),
                fraction
            );
        }
    }
}
