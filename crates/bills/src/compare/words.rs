//! Splits a name into its words, its version and its snapshot.

use super::vocabulary::SPELLINGS;
use std::collections::BTreeSet;

/// A longer run of letters is not taken for joined words.
const JOINED_LETTERS_MAX: usize = 40;
/// A shorter word would be found inside others by chance.
const JOINED_WORD_LETTERS_MIN: usize = 3;

/// What identifies a model, however its name is spelled.
#[derive(Clone, Debug, Default)]
pub(super) struct Words {
    /// The words in their order. A size such as `70b` is one.
    pub(super) words: Vec<String>,
    /// The digits of the version, without zeros that stand alone: `5.4`, `5-4` and `54` are the same.
    pub(super) version: String,
    /// The month and day of the snapshot, or else its number.
    pub(super) snapshot: Option<String>,
}

/// One piece of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Piece {
    Word { text: String, follows_space: bool },
    Version(String),
    Snapshot(String),
}

/// A run of letters or of digits.
struct Run {
    text: String,
    /// The character before it, unless it touches the previous run.
    separator: Option<char>,
}

impl Words {
    /// Reads a model's id.
    pub(super) fn of_model(id: &str) -> Self {
        let id = id.to_lowercase();
        let id = id.rsplit('/').next().unwrap_or_default().replacen("ft:", "ft-", 1);
        // Azure's fine-tuned models end with the job's id.
        let id = id.find(".ft-").map_or(id.as_str(), |at| &id[..at + ".ft".len()]);
        // A colon begins a variant or the owner of a fine-tuned model, unless it is that of Bedrock's
        // `-v1:0`.
        let id = id.split_once(':').filter(|(_, rest)| !is_number(rest)).map_or(id, |(id, _)| id);
        Self::of(&pieces(without_makers(id.trim_end_matches("@default")), &BTreeSet::new()))
    }

    pub(super) fn of(pieces: &[Piece]) -> Self {
        let mut name = Self::default();
        for piece in pieces {
            match piece {
                Piece::Word { text, .. } => name.words.push(text.clone()),
                Piece::Version(digits) => name.version.push_str(digits),
                Piece::Snapshot(date) => name.snapshot = name.snapshot.or_else(|| Some(date.clone())),
            }
        }
        name
    }

    pub(super) fn has(&self, word: &str) -> bool {
        self.words.iter().any(|it| it == word)
    }

    /// Returns whether both name one model, apart from its snapshot.
    pub(super) fn is_same_model(&self, other: &Self) -> bool {
        let has_all = |one: &Self, other: &Self| other.words.iter().all(|word| one.has(word));
        let is_empty = self.words.is_empty() && self.version.is_empty();
        !is_empty && self.version == other.version && has_all(self, other) && has_all(other, self)
    }

    /// Returns whether the two do not name different snapshots.
    pub(super) fn may_be_same_snapshot(&self, other: &Self) -> bool {
        self.snapshot.is_none() || other.snapshot.is_none() || self.snapshot == other.snapshot
    }
}

impl Piece {
    pub(super) fn word(&self) -> Option<&str> {
        if let Self::Word { text, .. } = self { Some(text) } else { None }
    }
}

/// Removes the region and the maker that Bedrock puts first, as in `us.anthropic.`.
pub(super) fn without_makers(mut id: &str) -> &str {
    while let Some((label, rest)) = id.split_once('.')
        && (label.bytes().all(|byte| byte.is_ascii_alphabetic()) || ["us-gov", "ai21"].contains(&label))
        && rest.len() >= 2
        && rest.bytes().take(2).all(|byte| byte.is_ascii_alphabetic())
        && rest != "ft"
    {
        id = rest;
    }
    id
}

/// Splits a text in lower case. Letters that are made up of `known` words, as in `novapro`, are split too.
pub(super) fn pieces(text: &str, known: &BTreeSet<&str>) -> Vec<Piece> {
    let (runs, mut pieces) = (runs(text), Vec::new());
    let mut rest = runs.as_slice();
    while let [first, following @ ..] = rest {
        let word = |text: String| Piece::Word { text, follows_space: first.separator == Some(' ') };
        let used = if let Some(length) = revision(rest) {
            length
        } else if let Some(length) = size(rest) {
            pieces.push(word(rest[..length].iter().map(|run| run.text.as_str()).collect()));
            length
        } else if let Some((length, date)) = snapshot(rest) {
            pieces.push(Piece::Snapshot(date));
            length
        } else if is_number(&first.text) {
            pieces.push(Piece::Version(first.text.clone()));
            1
        } else if first.text.len() == 1 && first.separator.is_none() {
            // `4o` is not `o4`.
            pieces.push(word(format!("_{}", first.text)));
            1
        } else {
            let touches_number = following.first().is_some_and(|next| next.separator.is_none());
            let words = split(&first.text, touches_number, known).unwrap_or_else(|| vec![&first.text]);
            pieces.extend(words.into_iter().flat_map(in_full).map(|text| word(text.to_owned())));
            1
        };
        rest = &rest[used..];
    }
    pieces
}

fn runs(text: &str) -> Vec<Run> {
    let (mut runs, mut previous) = (Vec::<Run>::new(), ' ');
    for character in text.chars() {
        let touches = previous.is_alphanumeric();
        match runs.last_mut() {
            _ if !character.is_alphanumeric() => {}
            Some(run) if touches && previous.is_ascii_digit() == character.is_ascii_digit() => {
                run.text.push(character);
            }
            Some(_) | None => {
                runs.push(Run { text: character.into(), separator: (!touches).then_some(previous) });
            }
        }
        previous = character;
    }
    runs
}

/// Returns the length of what says nothing about the model: `latest`, the zero of `2.0`, and Bedrock's
/// `v1:0`.
fn revision(runs: &[Run]) -> Option<usize> {
    let follows = |at: usize, separator| {
        runs.get(at).is_some_and(|run| run.separator == Some(separator) && is_number(&run.text))
    };
    let text = |at: usize| runs.get(at).map_or("", |run| run.text.as_str());
    match (text(0), text(1)) {
        ("v", "0" | "1") if !follows(2, '.') => Some(2),
        ("latest" | "0", _) => Some(1),
        ("1", _) if follows(1, ':') => Some(1),
        _ => follows(0, ':').then_some(1),
    }
}

/// Returns the length of a size such as `70b`, `128e`, `a22b`, `1m` or `fp8`.
fn size(runs: &[Run]) -> Option<usize> {
    let touching = runs.iter().enumerate().take_while(|(at, run)| *at == 0 || run.separator.is_none());
    let texts: Vec<_> = touching.take(3).map(|(_, run)| run.text.as_str()).collect();
    match texts.as_slice() {
        ["a", _, "b"] => Some(3),
        ["fp", _, ..] | [_, "b" | "e" | "k" | "m", ..] => Some(2),
        _ => None,
    }
}

/// Returns the length of a snapshot's date or number, and what all its spellings have in common.
fn snapshot(runs: &[Run]) -> Option<(usize, String)> {
    let first = runs.first().filter(|run| is_number(&run.text) && run.separator != Some('.'))?.text.as_str();
    let digits = |at: usize, count: usize| {
        runs.get(at).map(|run| run.text.as_str()).filter(|text| is_number(text) && text.len() == count)
    };
    let is_year = |at: usize| digits(at, 4).is_some_and(|text| text.starts_with("20"));
    match (first.len(), digits(1, 2), digits(2, 2)) {
        (4, Some(month), Some(day)) if is_year(0) => Some((3, [month, day].concat())),
        (4, Some(month), None) if is_year(0) => Some((2, month.to_owned())),
        (8, ..) => Some((1, if first.starts_with("20") { &first[4..] } else { &first[..4] }.to_owned())),
        (2, None, None) if is_year(1) => Some((2, first.to_owned())),
        (2, Some(day), _) if first.starts_with('0') => Some((2, [first, day].concat())),
        (3, ..) if first.starts_with('0') => Some((1, first.to_owned())),
        (4, ..) => Some((1, first.to_owned())),
        _ => None,
    }
}

/// Splits letters into known words, longest first. One letter may be left before a number, as in
/// `deepseekr1`.
fn split<'a>(mut letters: &'a str, touches_number: bool, known: &BTreeSet<&str>) -> Option<Vec<&'a str>> {
    (letters.len() <= JOINED_LETTERS_MAX).then_some(())?;
    let mut words = Vec::new();
    while letters.len() > usize::from(touches_number) {
        let mut starts = (JOINED_WORD_LETTERS_MIN..=letters.len()).rev().filter_map(|end| letters.get(..end));
        let word = starts.find(|start| known.contains(start))?;
        words.push(word);
        letters = &letters[word.len()..];
    }
    words.extend(Some(letters).filter(|rest| !rest.is_empty()));
    Some(words)
}

fn in_full(word: &str) -> impl Iterator<Item = &str> {
    SPELLINGS.iter().find(|(short, _)| *short == word).map_or(word, |(_, full)| full).split(' ')
}

pub(super) fn is_number(text: &str) -> bool {
    text.starts_with(|it: char| it.is_ascii_digit())
}
