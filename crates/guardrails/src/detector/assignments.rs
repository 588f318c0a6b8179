//! Finds secrets by the name that they are assigned to, and after `Bearer` and `Basic`.
//!
//! A match is tested at the end of a name, so that a stream is held back only from there. It covers the value
//! alone, so that a file is still valid when the value is replaced.

use super::azure_keys::azure_key;
use super::context::{ends_with_word, has_word, spellings, split_gap, split_run, strip_word};
use super::interface_texts::{is_colour, is_route, is_translation};
use super::literals::{VALUE_BYTES_MAX, blank, quoted, spaces};
use super::scan::{Decided, Finder, Input, Match};
use super::secret_values::{
    BASE64, PASSWORD, count_numbers, decode_base64, is_description, is_evident_password, is_password,
    is_token,
};
use super::secrets::{AWS_KEY, prefixed_secret};
use super::stems::Stems;
use super::{pairs, sentences};
use std::ops::Range;

pub(super) const SECRET: &str = "SECRET";
const NAME_BYTES_MAX: usize = 64;
const PASSWORD_BYTES: Range<usize> = 6..129;
/// Every name has one of these, or one of [`EXACT_STEMS`], within its last [`STEM_DISTANCE_BYTES`].
const STEMS: [&str; 8] = ["pass", "pwd", "secret", "token", "key", "auth", "bearer", "basic"];
/// These count in this spelling alone, because the vector search slows down above 32 spellings.
const EXACT_STEMS: [&str; 7] = ["ig=", "gnature", "GNATURE", "_PW", "_pw", "pw ", "pw:"];
const STEM_DISTANCE_BYTES: usize = 16;
/// The last letters of every name that [`Kind::of`] knows. They rule out most words with a stem cheaply.
#[rustfmt::skip]
const ENDINGS: [&[u8; 3]; 20] = [
    b"key", b"ken", b"ord", b"swd", b"ase", b"ass", b"pwd", b"ret", b"uth", b"ion", b"ure", b"sig", b"rer",
    b"sic", b"lue", b"rod", b"dev", b"ata", b"_pw", b" pw",
];
/// In a connection string of libpq, one of these comes before the password.
const LIBPQ_PARAMETERS: &[&str] = &["host", "hostaddr", "port", "dbname", "user", "sslmode"];
#[rustfmt::skip]
const PASSWORD_NAMES: &[&str] = &[
    "password", "pgpassword", "passwd", "passphrase", "requirepass", "sshpass",
];
/// A key is a secret only after one of these, because maps and caches have keys too.
#[rustfmt::skip]
const KEY_KINDS: &[&str] = &[
    "api", "secret", "access", "account", "private", "master", "admin", "auth", "app", "client", "service",
    "shared", "signing", "encryption", "license", "subscription", "functions",
];
/// After one of these, a key or a token opens nothing.
#[rustfmt::skip]
const PUBLIC_KINDS: &[&str] = &[
    "public", "pub", "publishable", "site", "gpg", "cache", "next", "page", "pagination", "continuation",
    "idempotency", "request", "client", "sync", "change", "lock", "key", "partition", "object",
    "starting", "forward", "backward", "creation",
];

/// What a name says about its value.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    /// A person may have chosen it, so that it can be any word.
    Password,
    /// It can be a word only in an environment file.
    Secret,
    /// It is a secret only if it is random.
    Token,
    Bearer,
    Basic,
}

/// What stands between a name and its value.
#[derive(Clone, Copy, PartialEq)]
enum Operator {
    /// `NAME=value`, as in environment files, flags, queries and connection strings, or a shell's
    /// `${NAME:-value}`.
    Tight,
    /// `name = value`.
    Spaced,
    /// `name: value`.
    Colon,
    /// `--name value`, or the arguments of a call.
    Space,
    /// `<name>value<`.
    Tag,
    /// `name: NAME, value: value`.
    Pair,
    /// `<property name="name">value<`, which is also how Android writes translations.
    Element,
}

struct Assignment<'a> {
    name: &'a [u8],
    kind: Kind,
    operator: Operator,
    /// The text before the name.
    before: &'a [u8],
}

pub(super) struct Assignments(Stems);

impl Assignments {
    pub(super) fn new() -> Self {
        let stems: Vec<_> =
            STEMS.into_iter().flat_map(spellings).chain(EXACT_STEMS.map(String::from)).collect();
        Self(Stems::new(&stems))
    }
}

impl Finder for Assignments {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let mut start = from.saturating_sub(STEM_DISTANCE_BYTES);
        loop {
            start += self.0.find(&text[start..])?;
            let length = text[start..].iter().take(STEM_DISTANCE_BYTES).position(|it| !is_word_byte(*it));
            // A kubeconfig has `client-key-data`.
            let has_data = |end: usize| text[end..].starts_with(b"-data") && text.len() > end + 5;
            match length.map(|length| start + length).map(|end| if has_data(end) { end + 5 } else { end }) {
                Some(end) if end >= from && may_end_name(text, end) => return Some(end..end + 1),
                Some(end) => start = end,
                None => start += 1,
            }
        }
    }

    fn lead(&self) -> usize {
        0
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let (before, name) = split_run(input.behind(at, NAME_BYTES_MAX), is_name_byte);
        let Some(kind) = Kind::of(before, name) else { return Ok(None) };
        // These spellings are too common in code to be cues.
        if matches!(name, b"pass" | b"pw" | b"pwd" | b"passwd" | b"PASSWORD")
            && before.strip_suffix(b" ").is_some_and(|it| ends_with_word(it, &["my", "the", "our"]))
            && let Some(found) = sentences::password_after(input, at - name.len()..at)?
        {
            return Ok(Some(found));
        }
        let Some((operator, start)) = operator(input, at, before, name.starts_with(b"--"))? else {
            return Ok(None);
        };
        Assignment { name, kind, operator, before }.find(input, start)
    }
}

/// Reads an object that has a secret's value before its name, from the byte after the word `value`.
pub(super) fn value_before_name(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    let Some((start, name)) = pairs::reversed(input, at - 1)? else { return Ok(None) };
    let (before, name) = split_run(&input.text.as_bytes()[name], is_name_byte);
    let Some(kind) = Kind::of(before, name) else { return Ok(None) };
    Assignment { name, kind, operator: Operator::Pair, before }.find(input, start)
}

/// Returns whether the word that ends here may be a name, judging by its last letters and the next byte.
fn may_end_name(text: &[u8], end: usize) -> bool {
    let ending =
        || split_gap(&text[..end]).0.last_chunk().map(|it: &[u8; 3]| it.map(|it| it.to_ascii_lowercase()));
    matches!(
        text[end],
        b' ' | b'\t' | b'\r' | b'\n' | b'(' | b'=' | b':' | b'<' | b'>' | b'"' | b'\'' | b'\\' | b','
    ) && ending().is_some_and(|it| ENDINGS.contains(&&it))
}

const fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

const fn is_name_byte(byte: u8) -> bool {
    is_word_byte(byte) || matches!(byte, b'-' | b'.')
}

fn is_capitals(name: &[u8]) -> bool {
    !name.iter().any(u8::is_ascii_lowercase)
}

impl Kind {
    fn of(before: &[u8], name: &[u8]) -> Option<Self> {
        let (name, number) = split_gap(name);
        // Neural networks number their pointwise layers.
        if !number.is_empty() && ends_with_word(name, &["pw"]) {
            return None;
        }
        let name = split_gap(strip_word(name, &["base", "value", "prod", "dev"]).unwrap_or(name)).0;
        let qualifier = |word| strip_word(name, &[word]).map(|head| split_gap(head).0);
        if let Some(head) = qualifier("key") {
            if ends_with_word(if head.is_empty() { before.trim_ascii_end() } else { head }, KEY_KINDS) {
                return Some(Self::Secret);
            }
            return (!head.is_empty() && is_capitals(name) && !has_word(head, PUBLIC_KINDS))
                .then_some(Self::Token);
        }
        if let Some(head) = qualifier("token") {
            return (!ends_with_word(head, PUBLIC_KINDS)).then_some(Self::Token);
        }
        let is = |words| ends_with_word(name, words);
        Some(match name {
            _ if is(PASSWORD_NAMES) => Self::Password,
            // Tests pass, and so do compilers.
            _ if is(&["pass", "pwd", "pw"])
                && (before.ends_with(b";") || (is_capitals(name) && name.len() > 4)) =>
            {
                Self::Password
            }
            _ if is(&["secret", "apikey", "secretkey", "pass", "pwd", "pw"]) => Self::Secret,
            _ if is(&[
                "authtoken",
                "accesstoken",
                "auth",
                "authorization",
                "amz signature",
                "client key data",
            ]) =>
            {
                Self::Token
            }
            b"sig" if matches!(before, [.., b'?' | b'&' | b';']) => Self::Token,
            _ if is(&["bearer"]) => Self::Bearer,
            _ if is(&["basic"]) => Self::Basic,
            _ => return None,
        })
    }
}

/// Reads the operator after a name, and returns where the value or its quote starts.
fn operator(
    input: Input<'_>,
    name_end: usize,
    before: &[u8],
    is_option: bool,
) -> Decided<Option<(Operator, usize)>> {
    if pairs::opens_name(before) {
        if let Some(start) = pairs::element_after(input, name_end)? {
            return Ok(Some((Operator::Tag, start)));
        }
        if let Some(start) = pairs::value_after(input, name_end)? {
            return Ok(Some((Operator::Pair, start)));
        }
    }
    if before.ends_with(b"${") && input.starts_with(name_end, ":-")? {
        return Ok(Some((Operator::Tight, name_end + 2)));
    }
    let closed = input.run(name_end, 3, |byte| b"\\\"']".contains(&byte))?;
    let at = spaces(input, closed)?;
    let end = input.run(at, 3, |byte| b"=:>".contains(&byte))?;
    // Markdown's `**Name:** value`
    let start =
        spaces(input, if before.ends_with(b"**") { input.run(end, 2, |byte| byte == b'*')? } else { end })?;
    Ok(Some(match &input.text.as_bytes()[at..end] {
        b"=" if start == name_end + 1 => (Operator::Tight, start),
        b"=" | b":=" | b"=>" => (Operator::Spaced, start),
        // Such a colon may be a part of an ARN or of an image's tag, so it counts no more than a space.
        b":" if start == name_end + 1 && !b"\"'".contains(&input.byte(start)?) => (Operator::Space, start),
        b":" => {
            // `name: &str = value`
            let is_type = |byte| is_word_byte(byte) || b"&[].".contains(&byte);
            let type_end = spaces(input, input.run(start, NAME_BYTES_MAX, is_type)?)?;
            let has_type = input.before(type_end, 1) == b' ' && input.starts_with(type_end, "= ")?;
            if has_type { (Operator::Spaced, type_end + 2) } else { (Operator::Colon, start) }
        }
        b">" if before.ends_with(b"<") => (Operator::Tag, start),
        b">" if closed > name_end && pairs::opens_name(before) => (Operator::Element, start),
        // `setName("value")` and `set("name", "value")`
        b"" if input.starts_with(name_end, "(\"")? || input.starts_with(name_end, "('")? => {
            (Operator::Space, name_end + 1)
        }
        b"" if (matches!(before, [.., b'(', b'"' | b'\'']) || (is_option && closed > name_end))
            && input.byte(at)? == b',' =>
        {
            (Operator::Space, spaces(input, at + 1)?)
        }
        b"" if closed == name_end && start > name_end => (Operator::Space, start),
        _ => return Ok(None),
    }))
}

impl Assignment<'_> {
    /// Returns the secret that starts here, with its vendor's label if it has one.
    fn find(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let Some(found) = self.read(input, at)? else { return Ok(None) };
        let known = prefixed_secret(input, found.range.start)?.or(azure_key(input, found.range.start)?);
        Ok(Some(Match { label: known.map_or(found.label, |known| known.label), ..found }))
    }

    /// Returns the value that starts here, if it is a secret.
    fn read(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let literal = quoted(input, at)?.or(self.braced(input, at)?);
        let is_quoted = literal.is_some();
        let range = literal.map_or_else(|| self.bare(input, at), Ok)?;
        let Some(value) = input.text.get(range.clone()).filter(|it| it.len() >= PASSWORD_BYTES.start) else {
            return Ok(None);
        };
        // A comment of YAML ends the line.
        let has_comment = self.operator == Operator::Colon && input.starts_with(range.end, " # ")?;
        let next = if has_comment && is_capitals(self.name) { b'\n' } else { input.byte(range.end)? };
        if value.len() == 40
            && ends_with_word(self.name, &["secret access key"])
            && value.bytes().all(|it| BASE64.contains(&it))
            && is_password(value)
        {
            return Ok(Some(Match::new(range, AWS_KEY)));
        }
        let is_secret = match self.kind {
            _ if self.is_in_element() && !input.starts_with(range.end, "</")? => false,
            _ if self.operator == Operator::Element && !is_evident_password(value) => false,
            // A shell runs what stands between backticks.
            _ if self.operator == Operator::Tight && input.byte(at)? == b'`' && value.contains(' ') => false,
            Kind::Basic => has_user_and_password(value),
            _ if !is_quoted && self.is_expression(value, next) => false,
            _ if !is_quoted && self.is_syntax(input, &range)? => false,
            Kind::Bearer => is_token(value),
            _ if self.may_be_prose(is_quoted) => self.is_specific() && is_token(value),
            Kind::Token => is_token(value),
            Kind::Password | Kind::Secret => is_token(value) || self.is_chosen(value, is_quoted, next),
        };
        let is_secret = is_secret
            && !is_route(value)
            && (self.is_setting() || !is_colour(value))
            && !is_translation(self.name, value, self.is_setting() && self.operator != Operator::Tag);
        Ok(is_secret.then(|| Match::new(range, if self.kind == Kind::Password { PASSWORD } else { SECRET })))
    }

    /// Returns the content of the braces that ODBC uses as quotes. Templates have the name of a variable there.
    fn braced(&self, input: Input<'_>, at: usize) -> Decided<Option<Range<usize>>> {
        if !self.is_parameter() || input.byte(at)? != b'{' {
            return Ok(None);
        }
        let end = input.run(at + 1, PASSWORD_BYTES.end, |byte| byte.is_ascii_graphic() && byte != b'}')?;
        let is_password = is_evident_password(&input.text[at + 1..end].replace([';', '='], ""));
        Ok((input.byte(end)? == b'}' && is_password).then_some(at + 1..end))
    }

    const fn is_in_element(&self) -> bool {
        matches!(self.operator, Operator::Tag | Operator::Element)
    }

    /// Returns whether it is the value of an option, as in `--from-literal=password=` and `--set db.password=`.
    fn follows_option(&self) -> bool {
        let before = split_run(self.before, |byte| b"\"'".contains(&byte)).0;
        let Some((b'=' | b' ', head)) = before.split_last() else { return false };
        matches!(split_run(head, is_name_byte), ([.., b' '], [b'-', _, ..]))
    }

    /// Returns whether it follows a comma in the options of `mount`, or after the address of a Redis server.
    fn is_in_list(&self) -> bool {
        let Some(before) = self.before.strip_suffix(b",") else { return false };
        let (head, list) = split_run(before, |byte| byte != b' ');
        head.ends_with(b" -o ") || list.windows(4).any(|it| it == b":637" || it == b":638")
    }

    /// Returns whether it follows another parameter of libpq, which has only spaces between them.
    fn is_libpq_parameter(&self) -> bool {
        let Some(before) = self.before.strip_suffix(b" ").filter(|it| !it.ends_with(b",")) else {
            return false;
        };
        let head = split_run(before, |byte| !b" =".contains(&byte)).0;
        head.strip_suffix(b"=").is_some_and(|name| ends_with_word(name, LIBPQ_PARAMETERS))
    }

    /// Returns whether the name may be just the word before the value in a sentence.
    fn may_be_prose(&self, is_quoted: bool) -> bool {
        // SQL, Java and PHP.
        let sets_password = is_quoted && (self.name == b"PASSWORD" || self.name.ends_with(b"setPassword"));
        let is_defined =
            is_quoted && matches!(self.before.split_last(), Some((_, head)) if head.ends_with(b"define("));
        self.operator == Operator::Space && !self.is_setting() && !sets_password && !is_defined
    }

    /// Returns whether the name introduces a secret even in a sentence.
    fn is_specific(&self) -> bool {
        let is_compound = self.name.iter().any(|byte| matches!(byte, b'_' | b'-'));
        // In `<input type=password id=a1>`, the name is itself a value.
        !self.before.ends_with(b"=")
            && (self.kind == Kind::Password || is_compound || self.name.eq_ignore_ascii_case(b"token"))
    }

    /// Returns whether it is a part of a connection string or a query.
    const fn is_parameter(&self) -> bool {
        matches!(self.before, [.., b';' | b'?' | b'&'] | [.., b';', b' '])
    }

    /// Returns whether a value without quotes is a literal here, and no variable.
    fn is_setting(&self) -> bool {
        match self.operator {
            Operator::Tight => {
                self.name.starts_with(b"-")
                    || is_capitals(self.name)
                    // The start of a connection string.
                    || (self.name == b"Password" && matches!(self.before, [] | [.., b'\n' | b'"' | b'\'']))
                    || (self.is_parameter() && !self.name.contains(&b'.'))
                    || self.is_libpq_parameter()
                    || self.follows_option()
                    || self.is_in_list()
            }
            Operator::Space => {
                self.name.starts_with(b"--") || self.name == b"requirepass" || self.before.ends_with(b"ENV ")
            }
            Operator::Tag | Operator::Element => true,
            // The environment of a container, or the parameters of a template.
            Operator::Pair => is_capitals(self.name) || self.before.ends_with(b"ParameterKey="),
            Operator::Spaced | Operator::Colon => false,
        }
    }

    /// Returns a value without quotes.
    fn bare(&self, input: Input<'_>, at: usize) -> Decided<Range<usize>> {
        let (mut end, mut n_operators) = (at, 0);
        let delimiter = if self.before.trim_ascii_end().ends_with(b";") { b';' } else { b'&' };
        while end < at + VALUE_BYTES_MAX {
            let is_over = match input.byte(end)? {
                ..=b' ' | b'"' | b'\'' | b'`' | b'\\' => true,
                b'<' => !self.is_setting() || self.is_in_element() || input.byte(end + 1)? == b'/',
                // The names in a connection string may have spaces, as `User Id` does.
                b';' if input.byte(end + 1)?.is_ascii_uppercase()
                    && input
                        .byte(input.run(end + 1, 32, |it| it == b' ' || it.is_ascii_alphabetic())?)?
                        == b'=' =>
                {
                    true
                }
                byte if byte == delimiter && self.is_parameter() => true,
                // These may be in a password, unless another parameter follows.
                b';' | b'&' | b',' => {
                    let name = end + 1 + usize::from(input.starts_with(end, ",$")?);
                    matches!(input.byte(input.run(name, 32, is_name_byte)?)?, b'=' | b':')
                }
                b'}' => self.before.ends_with(b"${"),
                // The end of a link in Markdown.
                b')' | b']' => matches!(input.byte(end + 1)?, b']' | b'('),
                // Without a limit, a chain of assignments would be read again from each of its names.
                b'=' | b':' | b'>' => {
                    n_operators += 1;
                    n_operators > 4 && end > at + NAME_BYTES_MAX
                }
                0x80.. => self.kind != Kind::Password,
                _ => false,
            };
            if is_over {
                break;
            }
            end += 1;
        }
        if self.is_in_element() {
            return Ok(at..end);
        }
        Ok(at..at + split_run(&input.text.as_bytes()[at..end], |byte| b",;.:)]}>".contains(&byte)).0.len())
    }

    /// Returns whether a value that is not random is still a password.
    fn is_chosen(&self, value: &str, is_quoted: bool, next: u8) -> bool {
        let has_digit = value.contains(|it: char| it.is_ascii_digit());
        let is_mixed = has_digit || value.contains(['!', '@', '#', '$', '%', '^', '*']);
        let is_lower_case = value.bytes().all(|it| it.is_ascii_lowercase() || b" -".contains(&it));
        let is_password_name = self.kind == Kind::Password;
        let ends_line = matches!(next, 0 | b'\n' | b'\r');
        // Kubernetes and vaults name their secrets like `shop/tls-1`.
        let is_resource =
            value.contains('/') || value.contains("%2F") || (value.contains('-') && !is_capitals(self.name));
        let is_plausible = match self.operator {
            _ if !is_password_name && (is_resource || !value.is_ascii()) => false,
            _ if is_quoted && has_digit && value.bytes().all(|it| it.is_ascii_alphanumeric()) => true,
            _ if !self.is_setting() && is_description(value) => false,
            _ if value.contains(' ') => {
                is_password_name && (self.is_setting() || (is_lower_case && value.split(' ').count() >= 4))
            }
            Operator::Space => is_mixed || (is_quoted && self.name == b"PASSWORD"),
            _ if self.is_setting() => {
                is_password_name || is_mixed || (is_capitals(self.name) && !is_description(value))
            }
            // Translations and labels begin with a capital, and are short or in a map.
            _ if is_quoted => {
                is_mixed
                    || (is_password_name
                        && (is_lower_case || (self.operator != Operator::Colon && value.len() >= 10)))
            }
            // In code, punctuation follows a variable.
            _ if is_mixed => next <= b' ' || b"\"'\\".contains(&next) || !value.bytes().all(is_name_byte),
            // A plain word counts in YAML, and in INI files, which do not indent as code does.
            Operator::Colon | Operator::Pair => is_password_name && is_lower_case && ends_line,
            Operator::Tight | Operator::Spaced | Operator::Tag | Operator::Element => {
                is_password_name && is_lower_case && ends_line && matches!(self.before, [] | [.., b'\n'])
            }
        };
        is_plausible && PASSWORD_BYTES.contains(&value.len()) && is_password(value)
    }

    /// Returns whether a word after a colon is a YAML tag, such as `!vault`, or a variable in an object.
    fn is_syntax(&self, input: Input<'_>, value: &Range<usize>) -> Decided<bool> {
        let is_word = |it: &[u8]| self.operator == Operator::Colon && it.iter().all(u8::is_ascii_alphabetic);
        Ok(match &input.text.as_bytes()[value.clone()] {
            [b'!', tag @ ..] => is_word(tag) && input.byte(value.end)? == b' ',
            word if is_word(word) && !word.iter().any(u8::is_ascii_uppercase) => {
                matches!(self.before, [.., b'\'' | b'"', b',', b' '])
                    || (self.before.ends_with(b" ") && input.byte(blank(input, value.end)?)? == b'}')
            }
            _ => false,
        })
    }

    /// Returns whether a value without quotes is a variable, a call, a type or a member.
    fn is_expression(&self, value: &str, next: u8) -> bool {
        let rest = value.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || "_&!*?$".contains(it));
        let is_member = rest.starts_with('.') && !is_token(value);
        if self.is_setting() {
            return (value.contains(['(', '[']) && b"\"')]".contains(&next))
                || (value.ends_with('(') && !is_token(value))
                || (is_member && is_description(value));
        }
        let is_variable = rest.is_empty()
            && (value.starts_with('_') || b",;)}".contains(&next))
            && count_numbers(value.as_bytes()) < 2;
        let is_number = (value.starts_with("0x") && value.len() <= 18)
            || ["u32", "i32", "u64", "i64"]
                .contains(&value.trim_start_matches(|it: char| it.is_ascii_digit()));
        is_member
            || is_variable
            || is_number
            || next == b'<'
            || value.contains(['(', '[', '{', '|'])
            || value.trim_end_matches('=').contains("==")
            || value.contains("::")
            || value.contains("->")
    }
}

/// Returns whether a value is the Base64 of `USER:PASSWORD`.
fn has_user_and_password(value: &str) -> bool {
    let decoded = decode_base64(value).unwrap_or_default();
    str::from_utf8(&decoded).is_ok_and(|text| text.contains(':') && !text.contains(char::is_control))
}
