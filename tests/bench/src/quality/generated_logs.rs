//! Generates logs in common formats from a seed, and knows which of their values are personal.

use anyhow::{Context, Result};
use std::fmt::Write as _;

const FORMATS: &str = include_str!("log_formats.txt");
const FIELDS: [(&str, &str); 11] = [
    ("account", "<000000000000-999999999999>"),
    ("date", "<2019-2030>-<01-12>-<01-28>"),
    ("email", "user.<x6>@mail<1-99>.example"),
    ("epoch", "<1500000000-1900000000>"),
    ("ip", "<1-126>.<0-255>.<0-255>.<1-254>"),
    ("long", "<1-9223372036854775807>"),
    ("ms", "<000-999>"),
    ("pid", "<1-99999>"),
    ("time", "<00-23>:<00-59>:<00-59>"),
    ("uuid", "<x8>-<x4>-4<x3>-<x4>-<x12>"),
    ("version", "<0-20>.<0-20>.<0-30>.<0-200>"),
];

/// The lines of one format.
pub(super) struct Log {
    pub(super) text: String,
    pub(super) personal: Vec<String>,
    random_state: u64,
}

/// Returns a log of about this size for each format.
pub(super) fn logs(seed: u64, n_bytes: usize) -> impl Iterator<Item = Result<Log>> {
    FORMATS.lines().filter(|line| !line.starts_with('#')).zip(seed << 32..).map(
        move |(format, random_state)| {
            let mut log = Log { text: String::new(), personal: Vec::new(), random_state };
            while log.text.len() < n_bytes {
                log.write(format)?;
                log.text.push('\n');
            }
            Ok(log)
        },
    )
}

impl Log {
    fn write(&mut self, format: &str) -> Result<()> {
        for (index, part) in format.split(['<', '>']).enumerate() {
            let start = self.text.len();
            if index % 2 == 0 {
                self.text.push_str(part);
            } else if let Some((name, format)) = FIELDS.iter().find(|(name, _)| *name == part) {
                self.write(format)?;
                self.personal.extend(matches!(*name, "ip" | "email").then(|| self.text[start..].to_owned()));
            } else if let Some(length) = part.strip_prefix(['x', 'X']) {
                let digits = if part.starts_with('x') { b"0123456789abcdef" } else { b"0123456789ABCDEF" };
                for _ in 0..length.parse::<usize>()? {
                    let digit = digits[usize::try_from(self.random() % 16)?];
                    self.text.push(digit.into());
                }
            } else {
                let (low, high) = part.split_once('-').with_context(|| format!("unknown field {part}"))?;
                let (width, low, high) = (low.len(), low.parse::<u64>()?, high.parse::<u64>()?);
                let number = low + self.random() % (high - low + 1);
                write!(self.text, "{number:0width$}")?;
            }
        }
        Ok(())
    }

    /// Returns the next number of SplitMix64.
    const fn random(&mut self) -> u64 {
        self.random_state = self.random_state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.random_state ^ (self.random_state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }
}
