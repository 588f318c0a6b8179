//! Finds cards, IBANs, IP addresses, phone numbers and national ids in one pass, so that none is mistaken for
//! another.

use super::named_numbers::NamedNumber;
use super::neighbours::continues_token;
use super::scan::{Decided, Finder, Input, Match};
use super::{account_numbers, ip_addresses};
use quorate_dialect::wire::byte_masks::{Block, positions};
use std::ops::Range;

pub(super) const IBAN: &str = "IBAN";
pub(super) const IP: &str = "IP";
/// Each has a digit or a colon among its first seven bytes.
const LEAD: usize = 7;

pub(super) struct Numbers {
    pub(super) labels: Vec<&'static str>,
    pub(super) national_ids: Vec<NamedNumber>,
}

impl Finder for Numbers {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let numbers_and_colons = |block: Block| {
            let digits = block.within(&(b'0'..=b'9'));
            digits & !(digits << 1) | block.equal(b':')
        };
        positions(text, from, numbers_and_colons).find_map(|at| Some(earliest_start(text, at)?..at + 1))
    }

    fn lead(&self) -> usize {
        LEAD
    }

    #[inline]
    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let first = input.byte(at)?;
        if !(first.is_ascii_alphanumeric() || matches!(first, b'+' | b'(')) || !input.starts_word(at) {
            return Ok(None);
        }
        if let Some(end) = ip_addresses::version_6(input, at)?.or(ip_addresses::version_4(input, at)?) {
            return Ok(Some(Match::new(at..end, IP)));
        }
        let others: &[_] = if first.is_ascii_alphabetic() {
            if let Some(end) = account_numbers::iban(input, at)? {
                return Ok(Some(Match::new(at..end, IBAN)));
            }
            &[]
        } else if is_short(&input.text.as_bytes()[at..]) {
            return Ok(None);
        } else {
            &[NamedNumber::Card, NamedNumber::Phone]
        };
        if continues_token(input, at) {
            return Ok(None);
        }
        for kind in self.national_ids.iter().chain(others) {
            if let Some(end) = kind.read(input, at, || kind.is_named(input, at))? {
                return Ok(Some(Match::new(at..end, kind.label())));
            }
        }
        Ok(None)
    }

    fn is_wanted(&self, found: &Match) -> bool {
        found.label.is_some_and(|label| self.labels.contains(&label))
    }
}

/// Returns whether a text surely starts with fewer digits, however grouped, than a card, phone or id has.
#[inline]
fn is_short(text: &[u8]) -> bool {
    // The text is padded with spaces, so a number that may go on is not short.
    let block = Block::<1>::of(text);
    // A slash may follow an area code.
    let slashes = if text[0] == b'0' { 0 } else { block.equal(b'/') };
    let others = block.within(&(b':'..=b'~')) | block.equal(b',') | block.equal(b'\n') | slashes;
    others != 0 && (block.within(&(b'0'..=b'9')) & (others - 1) & !others).count_ones() < 6
}

/// Returns where a match could start whose first digit or colon is at this position.
#[inline]
fn earliest_start(text: &[u8], at: usize) -> Option<usize> {
    let (before, rest) = text.split_at(at);
    if rest[0] == b':' {
        return at.checked_sub(4).filter(|start| before[*start..].iter().all(u8::is_ascii_hexdigit));
    }
    if before.last().is_some_and(u8::is_ascii_alphabetic) {
        // The letter of an escape such as `\n` may come before the match.
        let n_letters = before.iter().rev().take(LEAD).take_while(|it| it.is_ascii_alphabetic()).count();
        return (!before[..at - n_letters].last().is_some_and(u8::is_ascii_alphanumeric))
            .then_some(at - n_letters);
    }
    // An IPv4 address has the fewest digits, and has a dot among its first four bytes.
    let is_possible = !is_short(rest) || rest.iter().take(4).any(|byte| *byte == b'.');
    is_possible.then(|| if matches!(before, [.., b'+' | b'(' | b'-']) { at.saturating_sub(2) } else { at })
}
