//! The differences between two questions that embeddings miss: numbers, negations, names and the order of words.
//!
//! The word lists are English. Digits, capitals and order work in any language that has spaces.

use serde::{Deserialize, Serialize};

/// A longer question is cached only exactly, since embedding models cut long texts off.
const WORDS_MAX: usize = 200;
const NEGATIONS: [&str; 24] = [
    "aint", "arent", "cannot", "cant", "couldnt", "didnt", "doesnt", "dont", "except", "hasnt", "havent",
    "isnt", "neither", "never", "no", "nobody", "none", "nor", "not", "nothing", "shouldnt", "wasnt",
    "without", "wont",
];
/// Words that stand for a number or a date.
const NUMBER_WORDS: [&str; 66] = [
    "zero",
    "one",
    "two",
    "three",
    "four",
    "five",
    "six",
    "seven",
    "eight",
    "nine",
    "ten",
    "eleven",
    "twelve",
    "thirteen",
    "fourteen",
    "fifteen",
    "sixteen",
    "seventeen",
    "eighteen",
    "nineteen",
    "twenty",
    "thirty",
    "forty",
    "fifty",
    "sixty",
    "seventy",
    "eighty",
    "ninety",
    "hundred",
    "thousand",
    "million",
    "billion",
    "half",
    "first",
    "second",
    "third",
    "fourth",
    "fifth",
    "sixth",
    "seventh",
    "eighth",
    "ninth",
    "tenth",
    "eleventh",
    "twelfth",
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
    "today",
    "tomorrow",
    "yesterday",
    "january",
    "february",
    "march",
    "april",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
/// A capital at the start of a sentence marks a name if one of these follows, or a word that ends like a verb, unless
/// the word is one of `NO_NAMES`.
const AFTER_SUBJECT: [&str; 9] = ["and", "can", "did", "gave", "had", "paid", "said", "sent", "will"];
const VERB_ENDINGS: [&str; 2] = ["ed", "s"];
const NO_NAMES: [&str; 25] = [
    "a", "are", "can", "do", "does", "he", "here", "how", "is", "it", "my", "she", "that", "the", "there",
    "this", "we", "what", "when", "where", "which", "who", "why", "will", "you",
];
/// The full stop after these ends no sentence.
const ABBREVIATIONS: [&str; 8] = ["dr", "mr", "mrs", "ms", "mt", "prof", "st", "vs"];
const NEGATING_PREFIXES: [&str; 7] = ["un", "de", "dis", "non", "in", "im", "il"];
const OPPOSITES: [[&str; 2]; 16] = [
    ["on", "off"],
    ["enable", "disable"],
    ["increase", "decrease"],
    ["add", "remove"],
    ["open", "close"],
    ["before", "after"],
    ["more", "less"],
    ["highest", "lowest"],
    ["maximum", "minimum"],
    ["buy", "sell"],
    ["start", "stop"],
    ["import", "export"],
    ["upload", "download"],
    ["encrypt", "decrypt"],
    ["include", "exclude"],
    ["best", "worst"],
];

/// The words of a question as hashes, so that the index holds no text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Wording {
    words: Vec<u32>,
    /// The words that are capitalized within a sentence, in order.
    names: Vec<u32>,
    /// The words whose opposite is among these.
    opposites: Vec<u32>,
    /// The numbers and operators in order, and the count of negations.
    facts: u32,
}

/// FNV-1a.
fn hash(text: &str) -> u32 {
    text.bytes().fold(0x811C_9DC5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

impl Wording {
    /// Returns `None` if the text has no words or too many.
    pub(super) fn of(text: &str) -> Option<Self> {
        let (mut words, mut names, mut opposites) = (Vec::new(), Vec::new(), Vec::new());
        let (mut facts, mut negations, mut starts_sentence) = (String::new(), 0, true);
        let mut tokens = text.split_whitespace().take(WORDS_MAX + 1).peekable();
        while let Some(token) = tokens.next() {
            let token = token.replace('’', "'");
            let bare = token.trim_matches(|it: char| !it.is_alphanumeric());
            let word = bare.to_lowercase();
            let is_symbol = |it: char| "+*/<>=%$€£^#".contains(it);
            // Addresses, file names, identifiers and placeholders count like numbers.
            if word.contains(char::is_numeric)
                || word.contains(['@', '.', '_', '\\'])
                || token.contains(is_symbol)
                || token == "-"
            {
                facts.extend([token.trim_end_matches(['.', ',', '?', '!']).to_lowercase().as_str(), " "]);
            } else if word.split('-').any(|part| NUMBER_WORDS.contains(&part)) {
                facts.extend([word.as_str(), " "]);
            }
            negations += usize::from(word.ends_with("n't") || NEGATIONS.contains(&word.as_str()));
            let is_pronoun = word == "i" || word.starts_with("i'");
            let is_verb = |next: &&str| {
                AFTER_SUBJECT.contains(next) || VERB_ENDINGS.iter().any(|it| next.ends_with(it))
            };
            let is_subject = word.ends_with("'s") || tokens.peek().is_some_and(is_verb);
            let word = word.strip_suffix("'s").unwrap_or(&word);
            let may_be_name = !starts_sentence || (is_subject && !NO_NAMES.contains(&word));
            if bare.starts_with(char::is_uppercase) && may_be_name && !is_pronoun {
                names.push(hash(word));
            }
            let stems = NEGATING_PREFIXES.iter().filter_map(|prefix| word.strip_prefix(prefix));
            opposites.extend(
                stems.map(|stem| stem.trim_start_matches('-')).filter(|stem| stem.len() > 3).map(hash),
            );
            let pairs = OPPOSITES.iter().flat_map(|[one, other]| [(one, other), (other, one)]);
            opposites.extend(pairs.filter(|(one, _)| **one == word).map(|(_, other)| hash(other)));
            words.push(hash(word));
            starts_sentence = token.ends_with(['.', '?', '!']) && !ABBREVIATIONS.contains(&word);
        }
        let facts = hash(&format!("{facts}{negations}"));
        (1..=WORDS_MAX).contains(&words.len()).then_some(Self { words, names, opposites, facts })
    }

    /// Returns whether the two questions must not share a response, however similar their embeddings are.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        self.facts != other.facts
            || self.differs_from(other)
            || other.differs_from(self)
            || self.is_reversed_in(other)
    }

    fn position(&self, word: u32) -> Option<usize> {
        self.words.iter().position(|own| *own == word)
    }

    fn differs_from(&self, other: &Self) -> bool {
        let mut names: Vec<_> =
            self.names.iter().map(|name| (self.position(*name), other.position(*name))).collect();
        names.sort_unstable();
        let keeps_names =
            names.iter().all(|(_, there)| there.is_some()) && names.is_sorted_by_key(|(_, there)| *there);
        let has_opposite =
            self.opposites.iter().any(|it| other.words.contains(it) && !self.words.contains(it));
        // "from Paris" against "to Paris".
        let after = |wording: &Self, word| -> Vec<u32> {
            wording.words.windows(2).filter(|pair| pair[0] == hash(word)).map(|pair| pair[1]).collect()
        };
        let (origins, destinations) =
            (after(self, "from"), [after(other, "to"), after(other, "into")].concat());
        let is_turned =
            origins.iter().any(|it| destinations.contains(it) && !after(other, "from").contains(it));
        !keeps_names || has_opposite || is_turned
    }

    /// Checks whether three shared words come in opposite order, as when two swap places around a third.
    fn is_reversed_in(&self, other: &Self) -> bool {
        let is_unique =
            |wording: &Self, word: u32| wording.words.iter().filter(|own| **own == word).count() == 1;
        let shared = self.words.iter().filter(|word| is_unique(self, **word) && is_unique(other, **word));
        let there: Vec<_> = shared.filter_map(|word| other.position(*word)).collect();
        let is_pivot = |at: usize| {
            there[..at].iter().any(|it| *it > there[at]) && there[at + 1..].iter().any(|it| *it < there[at])
        };
        // The same words in another order always mean something else, as far as an embedding can tell.
        let is_shuffled =
            self.words.len() == other.words.len() && self.words.iter().all(|it| other.words.contains(it));
        (0..there.len()).any(is_pivot) || (is_shuffled && !there.is_sorted())
    }

    pub(super) const fn bytes(&self) -> usize {
        (self.words.capacity() + self.names.capacity() + self.opposites.capacity()) * size_of::<u32>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conflicts([one, other]: [&str; 2]) -> bool {
        let (one, other) = (Wording::of(one).unwrap(), Wording::of(other).unwrap());
        assert_eq!(one.conflicts_with(&other), other.conflicts_with(&one));
        one.conflicts_with(&other)
    }

    #[test]
    fn near_misses_conflict() {
        for pair in [
            ["Book a flight from Paris to Rome", "Book a flight from Rome to Paris"],
            ["how do i convert euros to dollars", "how can i convert dollars to euros"],
            ["trains from berlin tonight", "trains to berlin tonight"],
            ["What is the weather in Paris?", "What is the weather in Rome?"],
            ["Anna owes Ben money", "Ben owes Anna money"],
            ["Where is order 1234?", "Where is order 1243?"],
            ["What is 8 - 3?", "What is 8 + 3?"],
            ["Round -1.5", "Round 1.5"],
            ["a table for two", "a table for six"],
            ["Why was my card accepted?", "Why wasn’t my card accepted?"],
            ["a pizza with cheese", "a pizza without cheese"],
            ["How do I block my card?", "How do I unblock my card?"],
            ["Book a visit with Dr. Smith", "Book a visit with Dr. Jones"],
            ["Alice owes me money", "Maria owes me money"],
            ["who was the fourth president", "who was the fifth president"],
            ["is it open in march", "is it open in august"],
            ["Turn alerts on", "Turn alerts off"],
            ["Write to [EMAIL_KQZPWMXHTB]", "Write to [EMAIL_KQZPWMXHTC]"],
            ["[EMAIL_7QZ2WMXHTB41KD]'s orders?", "[EMAIL_7QZ2WMXHTB41KE]'s orders?"],
            ["call ([PHONE_AAAAAAAAAA],[PHONE_BBBBBBBBBB])", "call ([PHONE_BBBBBBBBBB],[PHONE_AAAAAAAAAA])"],
        ] {
            assert!(conflicts(pair), "{pair:?}");
        }
    }

    #[test]
    fn paraphrases_do_not() {
        for pair in [
            ["How do I reset my password?", "how can I reset the password"],
            ["Please, where is order 1234?", "Where's my order 1234 please"],
            ["I can't log in", "I cannot log in."],
            ["Write to [EMAIL_KQZPWMXHTB]", "Please write to [EMAIL_KQZPWMXHTB]."],
            ["flights from paris to rome", "Show me flights from Paris to Rome"],
        ] {
            assert!(!conflicts(pair), "{pair:?}");
        }
    }
}
