//! Tells a secret from what else stands in its place: a reference, a name, a description or a dummy.

use super::context::has_word;

pub(super) const PASSWORD: &str = "PASSWORD";
pub(super) const BASE64: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/// A value with one of these words is a dummy.
#[rustfmt::skip]
const DUMMY_WORDS: &[&str] = &[
    "your", "example", "sample", "dummy", "fake", "mock", "placeholder", "change me", "change it",
    "replace", "redacted", "masked", "hidden", "filtered", "todo", "here", "insert", "foo", "foobar",
];
/// These are common in the names of secrets and in messages about them.
#[rustfmt::skip]
const DESCRIBING_WORDS: &[&str] = &[
    "password", "passwords", "passwd", "passphrase", "pass", "pwd", "pw", "secret", "token", "key",
    "credential", "credentials", "auth", "test", "testing", "my", "mypassword", "mysecret", "the", "a",
    "to", "of", "is", "not", "no", "for", "be", "user", "username", "name", "value", "text", "string",
    "str", "bytes", "bool", "boolean", "number", "object", "any", "true", "false", "null", "none",
    "undefined", "unknown", "empty", "default", "required", "optional", "invalid", "incorrect", "missing",
    "expired", "enabled", "disabled", "failed", "bar", "option", "flag", "argument", "parameter", "switch", "always", "never",
];
/// With a number, these name an algorithm, an encoding, a standard or a type.
#[rustfmt::skip]
const TECHNICAL_WORDS: &[&str] = &[
    "aes", "argon", "base", "bcrypt", "blake", "chacha", "char", "crc", "des", "ed", "hmac", "int", "ipv", "iso",
    "krb", "latin", "md", "mschapv", "ntlmv", "nvarchar", "oauth", "pbkdf", "pkcs", "rc", "rfc", "rsa", "scram",
    "sha", "smd", "ssha", "tls", "tlsv", "ucs", "uint", "utf", "v", "varchar", "x",
];
/// After a number, these make a length or a time.
const UNITS: &[&str] =
    &["bit", "bits", "byte", "bytes", "chars", "characters", "days", "digits", "min", "minutes"];
const DUMMY_BYTES_MAX: usize = 128;
const TOKEN_BYTES_MIN: usize = 12;

/// Returns whether a value stands in for a secret: `${NAME}`, `<password>`, `****`, a mask or a path.
fn is_stand_in(value: &str) -> bool {
    const STARTS: [&str; 15] = [
        "&lt;",
        "'$",
        "'.$",
        "\".$",
        ".$_",
        "$\\{",
        "./",
        "../",
        "~/",
        "arn:",
        "urn:",
        "your",
        "env:",
        "os.environ",
        "ENC[",
    ];
    const PARTS: [&str; 16] = [
        "{$", "' + ", "\" + ", "%{", "${", "$(", "{{", "#{", "{}", "%(", "://", "...", "…", "***", "xxxx",
        "XXXX",
    ];
    let is_name = |name: &[u8]| {
        name.iter().all(|it| it.is_ascii_alphanumeric() || b"_.:->/".contains(it))
            && (!name.iter().any(u8::is_ascii_digit)
                || !name.iter().any(u8::is_ascii_lowercase)
                || !name.iter().any(u8::is_ascii_uppercase))
    };
    let is_reference = match value.as_bytes() {
        []
        | [b'\\' | b' ', ..]
        | [b'%', .., b'%']
        | [b'@', b'A'..=b'Z', .., b'A'..=b'Z', b'@']
        | [b'%', _] => true,
        [b'{' | b'<' | b'[' | b']' | b'(', rest @ ..] | [b'+', rest @ .., b'+'] => {
            !is_random(rest) || rest.iter().any(|byte| b"}>])".contains(byte))
        }
        [b'$' | b'@' | b':' | b'/' | b'*' | b'&' | b'-' | b'.', name @ ..] if is_name(name) => {
            !is_random(name)
        }
        [b'+', rest @ ..] if rest.ends_with(b")") || rest.windows(2).any(|it| it == b")," || it == b")+") => {
            true
        }
        [b'$', name @ .., b'}' | b']'] if name.first().is_some_and(u8::is_ascii_lowercase) => true,
        [first, rest @ ..] => rest.iter().all(|byte| byte == first),
    };
    is_reference
        || STARTS.iter().any(|start| value.starts_with(start))
        || PARTS.iter().any(|part| value.contains(part))
        || (!is_random(value.as_bytes())
            && (has_word(value.as_bytes(), DUMMY_WORDS) || value.ends_with("%s")))
}

/// Returns whether a value changes between digits, small letters and capitals more often than names do.
fn is_random(value: &[u8]) -> bool {
    let is_change = |pair: &&[u8]| match pair[0] {
        b'a'..=b'z' => pair[1].is_ascii_uppercase() || pair[1].is_ascii_digit(),
        b'A'..=b'Z' => pair[1].is_ascii_digit(),
        b'0'..=b'9' => pair[1].is_ascii_alphabetic(),
        _ => false,
    };
    let n_changes = value.windows(2).filter(is_change).count();
    let is_name =
        || is_mostly_words(value) || has_word(value, &["token", "secret", "password", "key", "auth"]);
    n_changes >= 3 && n_changes * 8 >= value.len().min(64) && (count_numbers(value) >= 3 || !is_name())
}

/// Counts the numbers that a letter follows. Names seldom have more than one.
pub(super) fn count_numbers(value: &[u8]) -> usize {
    value.windows(2).filter(|pair| pair[0].is_ascii_digit() && pair[1].is_ascii_alphabetic()).count()
}

/// Returns whether most letters are in words: three or more letters, with enough vowels and no inner capital.
fn is_mostly_words(value: &[u8]) -> bool {
    let is_word = |part: &&[u8]| {
        let n_vowels = part.iter().filter(|it| b"aeiouy".contains(&it.to_ascii_lowercase())).count();
        part.len() >= 3 && n_vowels * 6 >= part.len() && !part.iter().all(u8::is_ascii_hexdigit)
    };
    let parts = value.chunk_by(|left, right| left.is_ascii_alphabetic() && right.is_ascii_lowercase());
    let in_words: usize = parts.filter(is_word).map(<[u8]>::len).sum();
    in_words * 4 >= value.iter().filter(|it| it.is_ascii_alphabetic()).count() * 3
}

/// Returns whether the text after a vendor's prefix is no key, as in `sk-learn-…` and `sk-YOUR_KEY_HERE`.
pub(super) fn is_name_or_dummy(body: &str) -> bool {
    let is_name = !body.bytes().any(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase());
    let is_words = || {
        body.split(['-', '_', '.']).all(|word| word.len() < TOKEN_BYTES_MIN)
            && body.bytes().filter(u8::is_ascii_uppercase).count() < 2
    };
    is_name
        || (body.len() <= DUMMY_BYTES_MAX && !is_random(body.as_bytes()) && (is_stand_in(body) || is_words()))
}

/// Returns whether a value looks like a key that a machine made.
pub(super) fn is_token(value: &str) -> bool {
    // A name of this length has separators or capitals between its words.
    let is_unbroken = || {
        value.len() >= 20
            && value.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit())
            && value.contains(|it: char| it.is_ascii_digit())
            && value.contains(char::is_alphabetic)
    };
    value.len() >= TOKEN_BYTES_MIN
        && value.bytes().all(|it| it.is_ascii_graphic())
        && (is_random(value.as_bytes()) || is_unbroken())
        && !is_stand_in(value)
}

/// Returns whether a literal could be a password that a person chose.
pub(super) fn is_password(value: &str) -> bool {
    let is_constant = value.contains('_')
        && value.bytes().all(|it| matches!(it, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
        && count_numbers(value.as_bytes()) == 0;
    let is_dummy = value
        .split([' ', '_', '-', '.'])
        .all(|word| DESCRIBING_WORDS.iter().any(|it| it.eq_ignore_ascii_case(word)));
    let is_foreign_prose = value.bytes().filter(|it| !it.is_ascii()).count() > 24;
    let is_oid = value.matches('.').count() >= 3 && value.bytes().all(|it| it.is_ascii_digit() || it == b'.');
    value.contains(char::is_alphanumeric)
        && !is_oid
        && !is_constant
        && !is_dummy
        && !is_foreign_prose
        && !is_stand_in(value)
}

/// Returns whether a word looks like a password even in a sentence: it mixes letters with digits or symbols, and is
/// no technical term, amount, address or piece of code.
pub(super) fn is_evident_password(value: &str) -> bool {
    let is_digit = |it: char| it.is_ascii_digit();
    let inner = value.trim_matches(['!', '*', '#', '$', '@', '%', '&']);
    let is_mixed = value.contains(is_digit) || inner.contains(['!', '@', '#', '$', '%', '^', '*']);
    let is_possible = |it: char| {
        (it.is_ascii_graphic() || it.is_alphabetic())
            && it < '\u{250}'
            && !"()[]{}<>/\\|=;:,\"'`".contains(it)
    };
    if !(6..=64).contains(&value.len())
        || !value.contains(char::is_alphabetic)
        || !value.chars().all(is_possible)
    {
        return false;
    }
    let unit = value.trim_start_matches(is_digit);
    let is_amount = unit.len() < value.len() && (unit.starts_with(['-', '.']) || UNITS.contains(&unit));
    let is_address =
        value.rsplit_once('.').is_some_and(|(_, last)| last.bytes().all(|it| it.is_ascii_lowercase()));
    let is_format =
        (value.starts_with(['%', '&', '#', '$']) && !is_random(value.as_bytes())) || value.contains("&#");
    (is_mixed || is_token(value))
        && !(is_technical(value) || is_amount || is_address || is_format)
        && is_password(value)
        && !is_description(value)
}

/// Returns whether a word has small letters, capitals and digits, which few other words do.
pub(super) fn has_all_kinds(value: &str) -> bool {
    let kinds = [u8::is_ascii_lowercase, u8::is_ascii_uppercase, u8::is_ascii_digit];
    kinds.into_iter().all(|is_kind| value.as_bytes().iter().any(is_kind))
}

/// Returns whether a word looks like the password of a generator, which may have any punctuation.
pub(super) fn is_generated_password(value: &str) -> bool {
    (10..=64).contains(&value.len())
        && value.bytes().all(|it| it.is_ascii_graphic())
        && has_all_kinds(value)
        && value.split(|it: char| !it.is_ascii_alphanumeric()).all(|part| !is_technical(part))
        && !is_mostly_words(value.as_bytes())
        && is_password(value)
}

/// Returns whether a word starts with the name of an algorithm or the like. Short names also occur by chance.
pub(super) fn is_technical(value: &str) -> bool {
    let first_word = value.split(|it: char| !it.is_ascii_alphabetic()).next().unwrap_or_default();
    let is_plain = count_numbers(value.as_bytes()) == 0 && !value.contains(['!', '@', '#', '$']);
    TECHNICAL_WORDS.iter().any(|it| it.eq_ignore_ascii_case(first_word))
        && (first_word.len() > 2 || (is_plain && value.len() > first_word.len()))
}

/// Returns whether a literal could be the password of a URL or a command. That is no variable, so a number sets
/// it apart from a dummy.
pub(super) fn is_url_password(value: &str) -> bool {
    let has_number = value.as_bytes().windows(2).any(|pair| pair.iter().all(u8::is_ascii_digit));
    is_password(value)
        || (has_number && value.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-!".contains(&it)))
}

/// Decodes Base64. Returns `None` if a value has another character.
pub(super) fn decode_base64(value: &str) -> Option<Vec<u8>> {
    let (mut bits, mut decoded) = (0_usize, Vec::new());
    for (index, byte) in value.trim_end_matches('=').bytes().enumerate() {
        bits = bits << 6 | memchr::memchr(byte, BASE64)?;
        decoded.extend((index % 4 > 0).then(|| (bits >> (6 - index % 4 * 2)).to_le_bytes()[0]));
    }
    Some(decoded)
}

/// Returns whether a value is words about a secret, such as `new_password2` or `test-api-key-123`.
pub(super) fn is_description(value: &str) -> bool {
    let is_digit = |it: char| it.is_ascii_digit();
    let is_phrase = value.contains([' ', '_', '-', '.', '/', ':'])
        || !value.trim_end_matches(['1', '2']).ends_with(is_digit);
    let has_year = value.len() - value.trim_end_matches(is_digit).len() == 4;
    is_phrase
        && !has_year
        && value.bytes().all(|it| it.is_ascii_alphanumeric() || b" _-.:/,".contains(&it))
        && has_word(value.as_bytes(), DESCRIBING_WORDS)
}
