//! Sets aside what is not the traffic of a model, and reports it.

use super::model_names::matches;
use crate::bill::Bill;
use crate::day::Days;
use crate::decimal::Decimal;
use crate::statement::{BillLine, BillLineKind};
use std::collections::BTreeMap;

/// The warning names at most this many parts of its sum.
const PARTS_SHOWN: usize = 12;

/// The amounts that do not count, by what they are for and by whether they are negative.
pub(super) struct LeftOut<'a> {
    days: Days,
    sums: BTreeMap<(&'a str, bool), Decimal>,
}

impl<'a> LeftOut<'a> {
    /// Begins the sums of these days.
    pub(super) const fn new(days: Days) -> Self {
        Self { days, sums: BTreeMap::new() }
    }

    /// Returns the lines that may be traffic. A negative amount is not, because it would hide some.
    pub(super) fn keep_traffic(&mut self, bill: &Bill, mut lines: Vec<&'a BillLine>) -> Vec<&'a BillLine> {
        let mut ignored = BTreeMap::new();
        lines.retain(|&line| {
            let is_ignored = || bill.ignore.iter().any(|pattern| matches(pattern, &line.item));
            let name = match line.kind {
                BillLineKind::NotUsage if line.item.is_empty() => "unnamed lines",
                BillLineKind::NotUsage => &line.item,
                _ if line.usd < Decimal::ZERO => "refunds and corrections",
                _ if *ignored.entry(line.item.as_str()).or_insert_with(is_ignored) => "ignored lines",
                BillLineKind::Usage | BillLineKind::OtherService => return true,
            };
            self.add(name, line);
            false
        });
        lines
    }

    pub(super) fn add_other_service(&mut self, line: &BillLine) {
        self.add("other services", line);
    }

    /// Returns the sum. It comes with its parts if one is negative, because they may cancel each other.
    pub(super) fn warning(&self) -> Option<String> {
        let mut parts: Vec<_> = self.sums.iter().map(|((name, _), usd)| (*name, *usd)).collect();
        let sum: Decimal = parts.iter().map(|(_, usd)| *usd).sum();
        let sentence = format!("{sum} USD of taxes, credits, other services and ignored lines is left out");
        if parts.iter().all(|(_, usd)| *usd > Decimal::ZERO) {
            return (!parts.is_empty()).then_some(sentence);
        }
        parts.sort_by_key(|(_, usd)| std::cmp::Reverse(usd.abs()));
        let shown = parts.iter().take(PARTS_SHOWN).map(|(name, usd)| format!("{name} {usd}"));
        let rest = (parts.len() > PARTS_SHOWN).then(|| format!("and {} more", parts.len() - PARTS_SHOWN));
        Some(format!("{sentence}: {}", shown.chain(rest).collect::<Vec<_>>().join(", ")))
    }

    fn add(&mut self, name: &'a str, line: &BillLine) {
        if self.days.contains(line.day) && line.usd != Decimal::ZERO {
            *self.sums.entry((name, line.usd < Decimal::ZERO)).or_default() += line.usd;
        }
    }
}
