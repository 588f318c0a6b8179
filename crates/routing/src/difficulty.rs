//! Estimates a prompt's difficulty from its text alone, without calling a model. Knowledge questions tend to
//! have long words, and reasoning problems short ones.
//!
//! The crate's `measure_difficulty.py` fits the weights and measures their effect. See `docs/routing.md`.

/// The most characters that are read, so that a book takes no longer than a page.
const CHARS_READ: usize = 4 << 10;
/// Length stops counting at 2^8 bytes. Longer prompts are harder still, but their cost at the strong model
/// grows as much.
const LONG_BITS: u32 = 8;
/// The bounds on the mean word length, in hundredths of a letter. They keep languages with long words from
/// always scoring as easy.
const LETTERS_FEW: u32 = 420;
const LETTERS_MANY: u32 = 500;
/// The points that are subtracted for each halving of the length, and for each extra letter per word.
const PER_HALVING: u32 = 15;
const PER_LETTER: u32 = 85;

/// Returns a prompt's estimated difficulty, from 0 to 100. At equal word length, a longer prompt never scores
/// lower. This takes microseconds, and does not allocate.
#[must_use]
pub fn difficulty(prompt: &str) -> u8 {
    let halvings = LONG_BITS.saturating_sub(prompt.len().saturating_add(1).ilog2());
    let letters = letters_of_a_word(prompt).clamp(LETTERS_FEW, LETTERS_MANY) - LETTERS_FEW;
    let easier = PER_HALVING * halvings + PER_LETTER * letters / 100;
    u8::try_from(100_u32.saturating_sub(easier)).unwrap_or(100)
}

/// Returns the mean word length, in hundredths of a letter.
///
/// Only cased letters count, because other scripts have no spaces or have words of incomparable length. A
/// prompt without cased letters has no long words, and so counts as hard.
fn letters_of_a_word(prompt: &str) -> u32 {
    let (mut n_letters, mut n_words, mut is_word) = (0, 0_u32, false);
    for char in prompt.chars().take(CHARS_READ) {
        let is_letter = char.is_lowercase() || char.is_uppercase();
        n_letters += u32::from(is_letter);
        n_words += u32::from(is_letter && !is_word);
        is_word = is_letter;
    }
    100 * n_letters / n_words.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::{any, prop_assert, proptest};

    #[test]
    fn short_prompts_and_long_words_score_as_easy() {
        let riddle = "If you have just overtaken the second person in a race, where are you now? ";
        let knowledge = "Which international organisations supervise agricultural negotiations? ";
        for (prompt, expected) in [
            ("", 0),
            ("hello", 0),
            (riddle, 70),
            (&riddle.repeat(4), 100),
            (knowledge, 2),
            (&knowledge.repeat(4), 32),
            ("fn f(x: u8) -> u8 { x + 1 }", 40),
            ("法国的首都是哪里？", 40),
        ] {
            assert_eq!(difficulty(prompt), expected, "{prompt}");
        }
    }

    #[test]
    fn of_a_huge_prompt_the_beginning_counts() {
        let (page, words) = ("to be or not ".repeat(400), "internationalisation ".repeat(10_000));
        assert_eq!(difficulty(&format!("{page}{words}")), 100);
    }

    proptest! {
        #[test]
        fn the_score_is_at_most_100_and_repeating_a_prompt_never_lowers_it(prompt in any::<String>()) {
            let (once, twice) = (difficulty(&prompt), difficulty(&format!("{prompt}\n{prompt}")));
            prop_assert!(once <= twice && twice <= 100);
        }
    }
}
