//! Searches for the words that a password follows in sentences, commands and files, all in one pass.

use super::scan::{Cursor, Decided, Input, Match, NeedMore, Scan};
use super::{assignments, command_operands, connection_strings, password_words, sentences};
use aho_corasick::{AhoCorasick, MatchKind};

/// How far the search for cues outside ASCII goes before it skips ASCII text again.
const WINDOW_BYTES: usize = 512;

/// Returns the match that follows the cue that ends here.
type Reader = fn(Input<'_>, usize) -> Decided<Option<Match>>;

/// No cue may contain another.
///
/// The vector search takes up to 32 cues in ASCII at full speed, those of [`password_words`] included. It looks for
/// their first four bytes, in groups of every eighth cue. The cues start and are ordered so that source code seldom
/// has a mixture of a group's bytes. After a change, compare the scanning speed of `make bench`.
const READERS: &[(&[&str], Reader)] = &[
    (&["net user "], command_operands::windows_user),
    (&["cho ", "intf "], command_operands::piped),
    (&["sqlplus "], command_operands::oracle_login),
    (&["NTIFIED ", "ntified "], command_operands::identified_by),
    (&["o-SecureString "], command_operands::secure_string),
    (&["alue:", "alue=", "alue\"", "alue\\"], assignments::value_before_name),
    (&[":543", "6432:", ":6543:", "*:*:"], connection_strings::pgpass),
    (&[" <<<"], command_operands::here_string),
    (&["bitmqctl "], command_operands::rabbitmq_user),
];

#[derive(Clone, Copy)]
enum Cue {
    Other(Reader),
    /// A part of these words for "password".
    PasswordWord(&'static str, &'static [&'static str]),
}

pub(super) struct Cues {
    searcher: AhoCorasick,
    cues: Vec<Cue>,
    is_ascii: bool,
}

impl Cues {
    /// Returns a scanner for the cues in ASCII, and one for the others.
    pub(super) fn scanners() -> [Self; 2] {
        [true, false].map(|is_ascii| {
            let others =
                READERS.iter().flat_map(|(texts, read)| texts.iter().map(|it| (*it, Cue::Other(*read))));
            let words =
                password_words::BY_STEM.iter().map(|(stem, words)| (*stem, Cue::PasswordWord(stem, words)));
            let (texts, cues): (Vec<_>, _) =
                others.chain(words).filter(|it| it.0.is_ascii() == is_ascii).unzip();
            let searcher = AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(texts);
            Self { searcher: searcher.expect("the cues are few and short"), cues, is_ascii }
        })
    }

    fn find(&self, text: &[u8], mut from: usize) -> Option<aho_corasick::Match> {
        let search = |range| self.searcher.find(aho_corasick::Input::new(text).span(range));
        if self.is_ascii {
            return search(from..text.len());
        }
        let margin = self.searcher.max_pattern_len();
        loop {
            let first =
                from + text.get(from..)?.chunks(WINDOW_BYTES).position(|it| !it.is_ascii())? * WINDOW_BYTES;
            let end = text.len().min(first + WINDOW_BYTES + margin);
            if let Some(found) = search(first.saturating_sub(margin).max(from)..end) {
                return Some(found);
            }
            from = first + WINDOW_BYTES;
        }
    }
}

impl Cue {
    fn read(self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let (stem, words) = match self {
            Self::Other(read) => return read(input, at),
            Self::PasswordWord(stem, words) => (stem, words),
        };
        let Some(word) = password_words::around(input, at, stem, words)? else { return Ok(None) };
        match connection_strings::netrc(input, word.end)? {
            None => sentences::password_after(input, word),
            found => Ok(found),
        }
    }
}

impl Scan for Cues {
    /// Reads from the end of each cue, so that a stream is held back only from there.
    fn scan(&self, input: Input<'_>, cursor: &mut Cursor, report: &mut dyn FnMut(Match)) {
        let mut from = cursor.at.saturating_sub(self.searcher.max_pattern_len());
        while let Some(cue) = self.find(input.text.as_bytes(), from) {
            from = cue.start() + 1;
            if cue.end() < cursor.at {
                continue;
            }
            match self.cues[cue.pattern().as_usize()].read(input, cue.end()) {
                Err(NeedMore) => {
                    cursor.at = cue.end();
                    return;
                }
                Ok(Some(found)) => {
                    cursor.at = found.range.end;
                    report(found);
                }
                Ok(None) => {}
            }
        }
        cursor.at = input.text.len();
    }
}
