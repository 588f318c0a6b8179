//! Decides whether the name of a cloud's meter means a model.
//!
//! The versions must be equal, and each word that only one side has must be known to mean nothing there. So a
//! word that is new to us, such as that of a smaller model, leaves a meter unrecognised and never finds the
//! wrong model.

use super::vocabulary::{
    ADDED, CLASSES, FAMILIES, MAKERS, MARKS, MEDIA, MODALITIES, OMITTED, OUTPUTS, PREPOSITIONS, TERMS, ZONES,
    is_in,
};
use super::words::{Piece, Words, is_number, pieces, without_makers};
use std::collections::BTreeSet;

/// The first letters of AWS's codes for its regions, such as `USE1`.
const AWS_AREAS: &str = "af ap ca cn eu il me mx sa ug us";

/// A billed item, taken apart.
pub(super) struct Meter {
    phrases: Vec<Phrase>,
    /// The [`FAMILIES`] that the item names anywhere.
    families: BTreeSet<String>,
    is_output: bool,
}

/// A part of an item that may be a model's name.
struct Phrase {
    name: Words,
    /// The words that follow a space, and so are not part of an id.
    spaced: Vec<String>,
    /// Whether a class of tokens or a zone stands beside it.
    is_metered: bool,
    /// Whether it begins one of Azure's meters.
    may_lack_family: bool,
}

impl Meter {
    /// Reads the segments of an item in lower case. `known` are the words that it may join.
    pub(super) fn new<'a>(segments: impl Iterator<Item = &'a str>, known: &BTreeSet<&str>) -> Self {
        let mut meter = Self { phrases: Vec::new(), families: BTreeSet::new(), is_output: false };
        for segment in segments {
            let terms: Vec<_> = segment.split_whitespace().map(bare_id).collect();
            let all = pieces(&terms.join(" "), known);
            for word in all.iter().filter_map(Piece::word) {
                let family = if word == "openai" { "gpt" } else { word };
                meter.families.extend(is_in(&[FAMILIES], family).then(|| family.to_owned()));
                meter.is_output |= is_in(&[OUTPUTS], word);
            }
            meter.phrases.extend(phrases(&all, &all));
            // Any words may come before an id, as in `production gpt-4o input`.
            let before_numbers =
                terms.iter().take_while(|term| !term.contains(|it: char| it.is_ascii_digit()));
            let at = before_numbers.count();
            if at > 0 && terms.get(at).is_some_and(|term| term.contains('-') && !is_number(term)) {
                let found = phrases(&pieces(&terms[at..].join(" "), known), &all);
                meter.phrases.extend(found.into_iter().map(|it| Phrase { may_lack_family: false, ..it }));
            }
        }
        meter
    }

    /// Returns how many words differ between the item and a model, or `None` if it means another model.
    pub(super) fn distance(&self, model: &Words) -> Option<usize> {
        self.phrases.iter().filter_map(|phrase| self.distance_of(phrase, model)).min()
    }

    fn distance_of(&self, phrase: &Phrase, model: &Words) -> Option<usize> {
        let name = &phrase.name;
        if name.version != model.version || !name.may_be_same_snapshot(model) {
            return None;
        }
        let says_something = |word: &String| name.has(word) && !is_in(&[MODALITIES, MAKERS], word);
        if model.version.is_empty() && !model.words.iter().any(says_something) {
            return None;
        }
        let missing: Vec<_> = model.words.iter().filter(|word| !name.has(word)).collect();
        let (modalities, added): (Vec<_>, Vec<_>) =
            name.words.iter().filter(|word| !model.has(word)).partition(|word| is_in(&[MODALITIES], word));
        let fits = missing.iter().all(|word| may_omit(model, word) || self.implies(phrase, model, word))
            && added.iter().all(|word| may_add(phrase, model, word))
            && self.has_meters_for(phrase, model, &modalities);
        // A modality does not count: `Flash Image Input` fits both the model Flash and the model Flash Image.
        fits.then_some(missing.len() + added.len())
    }

    /// Returns whether a word is the model's family, and the item names no other.
    fn implies(&self, phrase: &Phrase, model: &Words, word: &str) -> bool {
        phrase.may_lack_family
            && model.words.first().is_some_and(|first| first == word)
            && is_in(&[FAMILIES], word)
            && !is_in(&[MARKS], word)
            && (self.families.is_empty() || self.families.contains(word))
    }

    /// Returns whether modalities describe the tokens of this model, and are not part of another model's
    /// name.
    fn has_meters_for(&self, phrase: &Phrase, model: &Words, modalities: &[&String]) -> bool {
        match modalities {
            _ if !phrase.is_metered && !modalities.iter().all(|it| phrase.spaced.contains(it)) => false,
            _ if model.words.iter().any(|word| is_in(&[MEDIA], word)) => true,
            [] => true,
            [only] if *only == "text" => true,
            // Only a model with `audio` or the like in its name takes audio at OpenAI.
            [only] => !(self.is_output || (*only == "audio" && model.has("gpt"))),
            _ => false,
        }
    }
}

/// Splits `pieces` where a name ends. They are all or the end of `segment`.
fn phrases(pieces: &[Piece], segment: &[Piece]) -> Vec<Phrase> {
    let words = || segment.iter().filter_map(Piece::word);
    let has_zone = words().any(|word| is_in(&[ZONES], word));
    let is_metered = has_zone || words().any(|word| is_in(&[OUTPUTS, CLASSES], word));
    let marks: BTreeSet<_> = words().filter(|word| is_in(&[MARKS], word)).collect();
    let last_snapshot = Words::of(&segment[segment.len().saturating_sub(1)..]).snapshot;
    let ends_name = |piece: &Piece| {
        is_in(&[OUTPUTS, CLASSES], piece.word().unwrap_or_default())
            || spaced_word(piece).is_some_and(|word| is_in(&[PREPOSITIONS], word))
    };
    let phrase = |(at, pieces): (usize, &[Piece])| {
        let mut name = Words::of(pieces);
        name.words.extend(marks.iter().map(|mark| (*mark).to_owned()));
        name.snapshot = name.snapshot.or_else(|| last_snapshot.clone());
        let spaced = pieces.iter().filter_map(spaced_word).map(str::to_owned).collect();
        Phrase { name, spaced, is_metered, may_lack_family: at == 0 && has_zone }
    };
    pieces.split(ends_name).enumerate().filter(|(_, pieces)| !pieces.is_empty()).map(phrase).collect()
}

fn spaced_word(piece: &Piece) -> Option<&str> {
    piece.word().filter(|_| matches!(piece, Piece::Word { follows_space: true, .. }))
}

/// Removes AWS's region, the path and the maker from the start of an id.
fn bare_id(term: &str) -> &str {
    let is_region = |code: &str| match code.as_bytes() {
        [_, _, b'a'..=b'z', b'0'..=b'9'] => code.get(..2).is_some_and(|area| is_in(&[AWS_AREAS], area)),
        _ => code == "eu",
    };
    let term = term.split_once('-').filter(|(code, _)| is_region(code)).map_or(term, |(_, rest)| rest);
    without_makers(term.rsplit('/').next().unwrap_or(term))
}

fn may_add(phrase: &Phrase, model: &Words, word: &str) -> bool {
    // After a space it is a mode, and in an id it makes another model.
    let is_mode = word == "thinking" && phrase.spaced.iter().any(|it| it == word);
    is_mode || is_in(&[ZONES, TERMS, MAKERS], word) || is_listed(ADDED, model, word)
}

fn may_omit(model: &Words, word: &str) -> bool {
    let has_size = model.words.iter().any(|word| is_number(word) && word.ends_with('b'));
    match word {
        // `o1-preview` is not `o1`, and `gpt-35-turbo-instruct` is not `gpt-35-turbo`.
        "preview" => !model.has("o"),
        "instruct" | "it" | "maas" | "fp8" => has_size,
        "text" => model.has("ada"),
        // Azure sells no other Grok 4.1.
        "fast" => model.has("grok") && model.version == "41",
        // The number of experts follows from the size.
        _ if is_number(word) && word.ends_with('e') => has_size,
        _ => is_in(&[MAKERS], word) || is_listed(OMITTED, model, word),
    }
}

fn is_listed(table: &[(&str, &str)], model: &Words, word: &str) -> bool {
    table.iter().any(|(condition, words)| model.has(condition) && is_in(&[words], word))
}
