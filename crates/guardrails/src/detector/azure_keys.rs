//! Finds Azure's keys, which have a signature at a fixed place in their middle.

use super::scan::{Decided, Finder, Input, Match};
use aho_corasick::{AhoCorasick, MatchKind};
use std::ops::{Range, RangeInclusive};

pub(super) const AZURE_KEY: &str = "AZURE_KEY";
/// No signature ends later than this.
const LEAD: usize = 80;

struct Format {
    signatures: &'static [&'static str],
    offset: usize,
    /// Without padding.
    length: RangeInclusive<usize>,
    punctuation: &'static [u8],
}

const FORMATS: [Format; 4] = [
    // Azure OpenAI, the other AI services and DevOps.
    Format { signatures: &["JQQJ9"], offset: 52, length: 84..=86, punctuation: b"" },
    // Storage, Cosmos DB and Batch.
    Format { signatures: &["+ASt", "ACDb", "+ABa"], offset: 76, length: 86..=86, punctuation: b"+/" },
    // Service Bus, Event Hubs and Cache for Redis.
    Format { signatures: &["+ASb", "+AEh", "AzCa"], offset: 33, length: 43..=43, punctuation: b"+/" },
    // Entra's client secrets.
    Format { signatures: &["7Q~", "8Q~"], offset: 3, length: 37..=40, punctuation: b"_-.~" },
];

pub(super) struct AzureKeys(AhoCorasick);

impl AzureKeys {
    pub(super) fn new() -> Self {
        let signatures = FORMATS.iter().flat_map(|format| format.signatures);
        let searcher = AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(signatures);
        Self(searcher.expect("the signatures are few and short"))
    }
}

impl Finder for AzureKeys {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let signature = from + self.0.find(&text[from..])?.start();
        Some(signature.saturating_sub(LEAD)..signature + 1)
    }

    fn lead(&self) -> usize {
        LEAD
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        azure_key(input, at)
    }
}

/// Returns the key that starts here.
pub(super) fn azure_key(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    if !input.starts_word(at) || matches!(input.before(at, 1), b'+' | b'/') {
        return Ok(None);
    }
    for Format { signatures, offset, length, punctuation } in &FORMATS {
        let is_part = |byte: u8| byte.is_ascii_alphanumeric() || punctuation.contains(&byte);
        let end = input.run(at, *length.end(), is_part)?;
        if length.contains(&(end - at))
            && signatures.iter().any(|it| input.text[at + offset..end].starts_with(it))
            && !input.byte(end)?.is_ascii_alphanumeric()
        {
            return Ok(Some(Match::new(at..input.run(end, 2, |byte| byte == b'=')?, AZURE_KEY)));
        }
    }
    Ok(None)
}
