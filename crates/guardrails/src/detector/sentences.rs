//! Finds a password that a sentence gives away, as in "my password is hunter2".
//!
//! The value must follow the word for "password" directly, or after a word that links the two. Unless it is in
//! quotes, it must also look like a password, because "my password is wrong" has the same form.

use super::context::{ends_with_word, has_word, split_run};
use super::literals::{blank, spaces};
use super::scan::{Decided, Input, Match};
use super::secret_values::{
    PASSWORD, has_all_kinds, is_description, is_evident_password, is_generated_password, is_password,
    is_technical,
};
use std::ops::Range;

const WORDS_MAX: usize = 9;
const WORD_BYTES_MAX: usize = 128;
/// A shorter word for "password" is also the end of other words, such as "enclave".
const COMPOUND_BYTES_MIN: usize = 8;
const ENDING_BYTES_MAX: usize = 4;
/// These say that what follows is the password.
#[rustfmt::skip]
const COPULAS: &[&str] = &[
    "is", "was", "be", "'s", "ist", "lautet", "war", "es", "era", "sería", "é", "est", "était", "c'est", "è",
    "jest", "brzmi", "je", "är", "on", "adalah", "ialah", "là", "это", "був", "был", "هي", "هو", "是", "为",
    "為", "就是", "应该是", "还是", "改成", "改为", "改成了", "设为", "设置为", "设置成", "重置为", "は", "が", "を", "는",
    "은", "가", "를", "คือ",
];
/// These change nothing.
#[rustfmt::skip]
const FILLERS: &[&str] = &[
    "now", "still", "just", "simply", "currently", "actually", "always", "should", "will", "has", "been", "set",
    "changed", "reset", "jetzt", "nun", "ahora", "actual", "agora", "atual", "actuel", "nu", "saya", "baru",
    "nueva", "nova", "temporal", "temporária", "temporaire", "provisoire", "mới", "الخاصة", "بي",
];
/// These begin the name of what the password is for.
#[rustfmt::skip]
const PREPOSITIONS: &[&str] = &[
    "for", "of", "to", "on", "i", "you", "we", "für", "von", "vom", "des", "der", "de", "del", "do", "da", "du",
    "pour", "para", "per", "di", "della", "voor", "van", "dla", "untuk", "của", "cho", "от", "для", "к",
];
/// These link a new password to a verb, as in "changed the password to", but also have other uses.
const TARGETS: &[&str] =
    &["to", "as", "auf", "zu", "a", "por", "para", "en", "par", "in", "naar", "na", "на", "thành"];
const CHANGES: &[&str] = &["set", "setting", "reset", "change", "changed", "changing", "update", "updated"];
/// A program says these of a password, and people quote it.
const VERDICTS: &[&str] = &["weak", "strong", "wrong", "compromised", "insecure"];
/// These end a description such as "2FA-protected".
const PARTICIPLES: [&str; 5] = ["-protected", "-encrypted", "-encoded", "-hashed", "-based"];
/// These also mean "key" and "word", so a plain word in quotes may be just that.
const AMBIGUOUS_NAMES: [&str; 2] = ["clave", "parola"];
const QUOTES: [(char, char); 9] = [
    ('"', '"'),
    ('\'', '\''),
    ('`', '`'),
    ('“', '”'),
    ('‘', '’'),
    ('„', '“'),
    ('«', '»'),
    ('「', '」'),
    ('『', '』'),
];

/// How firmly the words so far announce a password.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Link {
    None,
    /// The value must have small letters, capitals and digits.
    Weak,
    /// The value must look like a password.
    Adjacent,
    /// The value may also be a number.
    Colon,
    /// The value may also be any word in quotes.
    Copula,
}

/// Returns the password in the rest of the sentence that has the word for it in this range.
pub(super) fn password_after(input: Input<'_>, word: Range<usize>) -> Decided<Option<Match>> {
    let Some((mut at, mut link)) = start(input, &word)? else { return Ok(None) };
    // Whether the words since the first have named the password's account.
    let mut has_owner = false;
    for _ in 0..WORDS_MAX {
        at = input.run(spaces(input, at)?, 2, |byte| byte == b'*')?;
        let first = input.char(at)?;
        if matches!(first, ':' | '：' | '=' | '-' | '–' | '—' | '\u{a0}') {
            let names_user = ends_with_word(input.behind(at, 16), &["user", "account", "username"]);
            let colon = if names_user || first == '\u{a0}' { link } else { Link::Colon };
            (at, link) = (at + first.len_utf8(), if link > colon { link } else { colon });
            // "The password is:" may end its line.
            at = if link == Link::Copula { blank(input, at)? } else { at };
            continue;
        }
        let Some((range, end)) = token(input, at)? else { return Ok(None) };
        let text = &input.text[range.clone()];
        let is_ambiguous =
            AMBIGUOUS_NAMES.iter().any(|it| it.eq_ignore_ascii_case(&input.text[word.clone()]));
        if link.admits(text, range.start > at && !is_ambiguous) {
            return Ok(Some(Match::new(range, PASSWORD)));
        }
        let text = text.to_lowercase();
        let is = |words: &[&str]| words.contains(&text.as_str());
        let is_linked = link > Link::Adjacent;
        has_owner |= !is_linked && is(PREPOSITIONS);
        link = match () {
            // Finnish says "on" for "is".
            () if is(COPULAS) && (text != "on" || input.text[word.clone()].ends_with("sana")) => Link::Copula,
            () if is(FILLERS) => link,
            () if text == "to" && has_word(input.behind(at, 48), CHANGES) => Link::Colon,
            () if is(TARGETS) => Link::Weak,
            // Russian has no word for "is".
            () if has_owner && !is_linked => {
                if text.starts_with(|it| ('а'..='я').contains(&it)) {
                    Link::Weak
                } else {
                    Link::None
                }
            }
            () => return Ok(None),
        };
        at = end;
    }
    Ok(None)
}

/// Returns the end of the word for "password" with its ending, and how it links what follows directly.
fn start(input: Input<'_>, word: &Range<usize>) -> Decided<Option<(usize, Link)>> {
    let (text, before) = (&input.text[word.clone()], input.char_before(word.start));
    if text.starts_with(|it| it > '\u{e00}') {
        return Ok(Some((word.end, Link::Colon)));
    }
    if before.is_alphabetic() && text.len() < COMPOUND_BYTES_MIN {
        return Ok(None);
    }
    let is_english = text.is_ascii() && text[1..].starts_with("ass") && !text.ends_with('t');
    let mut end = word.end;
    while !is_english && end < word.end + ENDING_BYTES_MAX && input.char(end)?.is_lowercase() {
        end += input.char(end)?.len_utf8();
    }
    let is_identifier = before.is_ascii_alphanumeric() || "_.$-/".contains(before);
    if !is_english {
        // The name of a field.
        let quote = end + usize::from(input.byte(end)? == b'\\');
        let closed = if b"\"'".contains(&input.byte(quote)?) { quote + 1 } else { end };
        let is_over = closed > end || !input.char(end)?.is_alphanumeric();
        return Ok((is_over && input.byte(end)? != b'-').then_some((closed, Link::Adjacent)));
    }
    // An assignment has its own rules, which know code.
    let is_assigned = matches!(input.byte(spaces(input, end)?)?, b':' | b'=');
    let earlier = if before == ' ' { input.behind(word.start - 1, 48) } else { &[] };
    let earlier = split_run(earlier, |byte| byte != b'\n').1;
    let follows_user = earlier.ends_with(b",")
        && has_word(earlier, &["user", "username", "login"])
        && !earlier.iter().any(|it| b"{(\"'".contains(it));
    let is_sentence =
        follows_user || ends_with_word(earlier, &["my", "the", "our", "your", "and", "with", "new"]);
    let is_word =
        matches!(input.byte(end)?, b' ' | b':') || input.starts_with(end, "'s ")? || input.byte(end)? >= 0x80;
    let is_sql = ends_with_word(earlier, &["with", "encrypted"]) && input.starts_with(end, " '")?;
    let link = if is_identifier {
        Link::None
    } else if is_sql {
        Link::Copula
    } else {
        Link::Adjacent
    };
    Ok((is_word && (!is_assigned || is_sentence)).then_some((end, link)))
}

/// Returns the word or the text in quotes that starts here, and the position after it.
fn token(input: Input<'_>, at: usize) -> Decided<Option<(Range<usize>, usize)>> {
    let is_escaped = input.byte(at)? == b'\\';
    let open = at + usize::from(is_escaped);
    let first = input.char(open)?;
    let run = |start: usize, is_part: &dyn Fn(char) -> bool| {
        let mut end = start;
        while end < start + WORD_BYTES_MAX && !input.char(end)?.is_control() && is_part(input.char(end)?) {
            end += input.char(end)?.len_utf8();
        }
        Ok(end)
    };
    if input.before(at, 1) != b' ' && input.starts_with(at, "'s ")? {
        return Ok(Some((at..at + 2, at + 2)));
    }
    if let Some((_, close)) = QUOTES.into_iter().find(|it| it.0 == first) {
        let start = open + first.len_utf8();
        let end = run(start, &|it| it != close && it != '\\')?;
        let after = end + usize::from(is_escaped && input.byte(end)? == b'\\');
        let is_closed = input.char(after)? == close;
        // French has spaces within its quotes.
        let margin = if first == '«' { end - start - input.text[start..end].trim().len() } else { 0 } / 2;
        let range = start + margin..end - margin;
        let is_field = start == input.value_start && input.byte(end)? == 0;
        let after = if is_closed { after + close.len_utf8() } else { end };
        return Ok(
            ((is_closed || is_field) && input.text.get(range.clone()).is_some()).then_some((range, after))
        );
    }
    // Chinese, Japanese and Korean have no space around a value.
    let is_latin =
        |it: char| it.is_alphabetic() && (it < '\u{250}' || ('\u{1e00}'..'\u{1f00}').contains(&it));
    let end = if first.is_ascii() || is_latin(first) {
        run(at, &|it| is_latin(it) || (it.is_ascii_graphic() && !"\"`\\<".contains(it)))?
    } else {
        run(at, &|it| it.is_alphabetic() && !is_latin(it))?
    };
    let end = at + input.text[at..end].trim_end_matches(['.', ',', ';', ':', '?', ')', '\'', '*']).len();
    Ok((end > at).then_some((at..end, end)))
}

impl Link {
    fn admits(self, value: &str, is_quoted: bool) -> bool {
        let is_number = || {
            (6..=20).contains(&value.len())
                && value.bytes().all(|it| it.is_ascii_digit())
                && is_password(value)
        };
        let is_words = || {
            (4..=64).contains(&value.len())
                && value.bytes().all(|it| it.is_ascii_alphanumeric() || it == b' ')
                && is_password(value)
                && !is_description(value)
                && !VERDICTS.contains(&value)
                && !value.starts_with("too ")
        };
        // Elsewhere, `MyDog2Rex` reads as a description and `1990-Summer` as an amount.
        let is_mixed = || {
            (8..=64).contains(&value.len())
                && has_all_kinds(value)
                && value
                    .trim_start_matches(|it: char| it.is_ascii_digit() || it == '-')
                    .bytes()
                    .all(|it| it.is_ascii_alphanumeric())
                && !is_technical(value)
                && is_password(value)
        };
        match self {
            _ if PARTICIPLES.iter().any(|it| value.ends_with(it)) => false,
            Self::None => false,
            Self::Weak => has_all_kinds(value) && is_evident_password(value),
            Self::Adjacent => is_evident_password(value),
            Self::Colon => is_evident_password(value) || is_number(),
            Self::Copula => {
                Self::Colon.admits(value, is_quoted)
                    || is_generated_password(value)
                    || is_mixed()
                    || (is_quoted && is_words())
            }
        }
    }
}
