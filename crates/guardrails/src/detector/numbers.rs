//! Finds cards, IBANs, IP addresses and phone numbers in one pass, so that none is mistaken for another.

use super::scan::{Decided, Finder, Input, Match};
use super::{account_numbers, ip_addresses, phone_numbers};
use std::ops::Range;

pub(super) const CARD: &str = "CARD";
pub(super) const IBAN: &str = "IBAN";
pub(super) const IP: &str = "IP";
pub(super) const PHONE: &str = "PHONE";
/// Each has a digit or a colon among its first five bytes.
const LEAD: usize = 5;
/// The bytes that are tested at once, which the compiler does with vector instructions.
const BLOCK: usize = 16;

/// Returns the end of a match that starts at a position.
type Recognizer = fn(Input<'_>, usize) -> Decided<Option<usize>>;

pub(super) struct Numbers {
    pub(super) labels: Vec<&'static str>,
}

impl Finder for Numbers {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let is_telling = |byte: &u8| (b'0'..=b':').contains(byte);
        let blocks = text[from..].as_chunks::<BLOCK>().0.iter();
        let skipped =
            blocks.take_while(|block| !block.iter().fold(false, |any, byte| any | is_telling(byte))).count();
        let start = from + skipped * BLOCK;
        let found = start + text[start..].iter().position(is_telling)?;
        let digits = text[found..].iter().take_while(|byte| is_telling(byte)).take(BLOCK).count();
        Some(found.saturating_sub(LEAD - 1)..found + digits)
    }

    fn lead(&self) -> usize {
        LEAD
    }

    #[inline]
    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let recognizers: &[(Recognizer, &str)] = match input.byte(at)? {
            _ if !input.starts_word(at) => return Ok(None),
            b'0'..=b'9' => &[
                (ip_addresses::version_6, IP),
                (ip_addresses::version_4, IP),
                (account_numbers::card, CARD),
                (phone_numbers::phone, PHONE),
            ],
            b'a'..=b'z' | b'A'..=b'Z' => &[(account_numbers::iban, IBAN), (ip_addresses::version_6, IP)],
            b'+' | b'(' => &[(phone_numbers::phone, PHONE)],
            _ => return Ok(None),
        };
        for (recognize, label) in recognizers {
            if let Some(end) = recognize(input, at)? {
                return Ok(Some(Match::new(at..end, label)));
            }
        }
        Ok(None)
    }

    fn is_wanted(&self, found: &Match) -> bool {
        found.label.is_some_and(|label| self.labels.contains(&label))
    }
}
