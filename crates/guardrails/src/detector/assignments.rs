//! Finds secrets by the name that they are assigned to, and after `Bearer` and `Basic`.
//!
//! A match is tested at the end of a name, so that a stream is held back only from there. It covers the value
//! alone, so that a file is still valid when the value is replaced.

use super::azure_keys::azure_key;
use super::context::{ends_with_word, has_word, searcher, split_gap, split_run, strip_word};
use super::scan::{Decided, Finder, Input, Match};
use super::secret_values::{count_numbers, is_description, is_password, is_token};
use super::secrets::{AWS_KEY, PASSWORD, prefixed_secret};
use aho_corasick::AhoCorasick;
use std::ops::Range;

pub(super) const SECRET: &str = "SECRET";
const NAME_BYTES_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 4_096;
const PASSWORD_BYTES: Range<usize> = 6..129;
const BASE64: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const SPACES_MAX: usize = 32;
/// Every name has one of these within its last [`STEM_DISTANCE_BYTES`].
const STEMS: [&str; 9] = ["pass", "pwd", "secret", "token", "key", "auth", "bearer", "basic", "sig"];
const STEM_DISTANCE_BYTES: usize = 16;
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
    /// `NAME=value`, as in environment files, flags, queries and connection strings.
    Tight,
    /// `name = value`.
    Spaced,
    /// `name: value`.
    Colon,
    /// `--name value`, or the arguments of a call.
    Space,
    /// `<name>value<`.
    Tag,
}

struct Assignment<'a> {
    name: &'a [u8],
    kind: Kind,
    operator: Operator,
    /// The text before the name.
    before: &'a [u8],
}

pub(super) struct Assignments(AhoCorasick);

impl Assignments {
    pub(super) fn new() -> Self {
        Self(searcher(STEMS))
    }
}

impl Finder for Assignments {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let mut start = from.saturating_sub(STEM_DISTANCE_BYTES);
        loop {
            start += self.0.find(&text[start..])?.start();
            let length = text[start..].iter().take(STEM_DISTANCE_BYTES).position(|it| !is_word_byte(*it));
            match length.map(|length| start + length) {
                Some(end) if end >= from => return Some(end..end + 1),
                Some(_) | None => start += 1,
            }
        }
    }

    fn lead(&self) -> usize {
        0
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        if !b" \t\r\n(=:>\"'\\".contains(&input.byte(at)?) {
            return Ok(None);
        }
        let (before, name) = split_run(input.behind(at, NAME_BYTES_MAX), is_name_byte);
        let Some(kind) = Kind::of(before, name) else { return Ok(None) };
        let Some((operator, start)) = operator(input, at, before)? else { return Ok(None) };
        let Some(found) = Assignment { name, kind, operator, before }.read(input, start)? else {
            return Ok(None);
        };
        // A vendor's own label says more.
        let known = prefixed_secret(input, found.range.start)?.or(azure_key(input, found.range.start)?);
        Ok(Some(Match { label: known.map_or(found.label, |known| known.label), ..found }))
    }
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
        let name = split_gap(name).0;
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
            _ if is(&["pass", "pwd"])
                && (before.ends_with(b";") || (is_capitals(name) && name.len() > 4)) =>
            {
                Self::Password
            }
            _ if is(&["secret", "apikey", "secretkey", "pass", "pwd"]) => Self::Secret,
            _ if is(&["authtoken", "accesstoken", "auth", "authorization", "amz signature"]) => Self::Token,
            b"sig" if matches!(before, [.., b'?' | b'&' | b';']) => Self::Token,
            _ if is(&["bearer"]) => Self::Bearer,
            _ if is(&["basic"]) => Self::Basic,
            _ => return None,
        })
    }
}

fn spaces(input: Input<'_>, at: usize) -> Decided<usize> {
    input.run(at, SPACES_MAX, |byte| matches!(byte, b' ' | b'\t'))
}

/// Reads the operator after a name, and returns where the value or its quote starts.
fn operator(input: Input<'_>, name_end: usize, before: &[u8]) -> Decided<Option<(Operator, usize)>> {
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
        // `<add key="name" value="value"/>`
        b"" if closed > name_end && input.starts_with(at, "value=")? => {
            (Operator::Spaced, at + "value=".len())
        }
        // The environment of a container in Kubernetes.
        b"" if before.ends_with(b"name: ") => {
            let field = input.run(at, SPACES_MAX, |byte| byte.is_ascii_whitespace())?;
            return Ok(input
                .starts_with(field, "value: ")?
                .then_some((Operator::Colon, field + "value: ".len())));
        }
        // `setName("value")` and `set("name", "value")`
        b"" if input.starts_with(name_end, "(\"")? || input.starts_with(name_end, "('")? => {
            (Operator::Space, name_end + 1)
        }
        b"" if matches!(before, [.., b'(', b'"' | b'\'']) && input.byte(at)? == b',' => {
            (Operator::Space, spaces(input, at + 1)?)
        }
        b"" if closed == name_end && start > name_end => (Operator::Space, start),
        _ => return Ok(None),
    }))
}

/// Returns the content of the string literal that starts here, which may itself be within a JSON string.
fn quoted(input: Input<'_>, at: usize) -> Decided<Option<Range<usize>>> {
    let is_nested = input.byte(at)? == b'\\';
    let start = input.run(at, 1, |byte| b"\\br".contains(&byte))? + 1;
    let quote = input.byte(start - 1)?;
    if !b"\"'`".contains(&quote) {
        return Ok(None);
    }
    // The value of a field is decoded already, and has no closing quote.
    let (is_field, mut end) = (start == input.value_start, start);
    while end < start + VALUE_BYTES_MAX {
        match input.byte(end)? {
            0 | b'\n' | b'\r' => return Ok(is_field.then_some(start..end)),
            _ if is_field => end += 1,
            b'\\' if is_nested && input.byte(end + 1)? == quote => return Ok(Some(start..end)),
            b'\\' => end += 2,
            byte if byte == quote => return Ok(Some(start..end)),
            _ => end += 1,
        }
    }
    Ok(None)
}

impl Assignment<'_> {
    /// Returns the value that starts here, if it is a secret.
    fn read(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let literal = quoted(input, at)?;
        let is_quoted = literal.is_some();
        let range = literal.map_or_else(|| self.bare(input, at), Ok)?;
        let Some(value) = input.text.get(range.clone()).filter(|it| it.len() >= PASSWORD_BYTES.start) else {
            return Ok(None);
        };
        let next = input.byte(range.end)?;
        if value.len() == 40
            && ends_with_word(self.name, &["secret access key"])
            && value.bytes().all(|it| BASE64.contains(&it))
            && is_password(value)
        {
            return Ok(Some(Match::new(range, AWS_KEY)));
        }
        let is_secret = match self.kind {
            _ if self.operator == Operator::Tag && !input.starts_with(range.end, "</")? => false,
            Kind::Basic => has_user_and_password(value),
            _ if !is_quoted && self.is_expression(value, next) => false,
            Kind::Bearer => is_token(value),
            _ if self.may_be_prose(is_quoted) => self.is_specific() && is_token(value),
            Kind::Token => is_token(value),
            Kind::Password | Kind::Secret => is_token(value) || self.is_chosen(value, is_quoted, next),
        };
        Ok(is_secret.then(|| Match::new(range, if self.kind == Kind::Password { PASSWORD } else { SECRET })))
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
        self.kind == Kind::Password || is_compound || self.name.eq_ignore_ascii_case(b"token")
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
            }
            Operator::Space => {
                self.name.starts_with(b"--") || self.name == b"requirepass" || self.before.ends_with(b"ENV ")
            }
            Operator::Tag => true,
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
                b'<' => !self.is_setting() || self.operator == Operator::Tag || input.byte(end + 1)? == b'/',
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
                    matches!(input.byte(input.run(end + 1, 32, is_name_byte)?)?, b'=' | b':')
                }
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
        if self.operator == Operator::Tag {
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
        let is_resource = value.contains('/') || (value.contains('-') && !is_capitals(self.name));
        let is_plausible = match self.operator {
            _ if !is_password_name && (is_resource || !value.is_ascii()) => false,
            _ if is_quoted && has_digit && value.bytes().all(|it| it.is_ascii_alphanumeric()) => true,
            _ if !self.is_setting() && is_description(value) => false,
            _ if value.contains(' ') => {
                is_password_name && (self.is_setting() || (is_lower_case && value.split(' ').count() >= 4))
            }
            Operator::Space => is_mixed,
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
            Operator::Colon => is_password_name && is_lower_case && ends_line,
            Operator::Tight | Operator::Spaced | Operator::Tag => {
                is_password_name && is_lower_case && ends_line && matches!(self.before, [] | [.., b'\n'])
            }
        };
        is_plausible && PASSWORD_BYTES.contains(&value.len()) && is_password(value)
    }

    /// Returns whether a value without quotes is a variable, a call, a type or a member.
    fn is_expression(&self, value: &str, next: u8) -> bool {
        let rest = value.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || "_&!*?$".contains(it));
        let is_member = rest.starts_with('.') && !is_token(value);
        if self.is_setting() {
            return (value.contains(['(', '[']) && b"\"')]".contains(&next))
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
            || value.contains("::")
            || value.contains("->")
    }
}

/// Returns whether a value is the Base64 of `USER:PASSWORD`.
fn has_user_and_password(value: &str) -> bool {
    let (mut bits, mut decoded) = (0_usize, Vec::new());
    for (index, byte) in value.trim_end_matches('=').bytes().enumerate() {
        let Some(digit) = memchr::memchr(byte, BASE64) else { return false };
        bits = bits << 6 | digit;
        decoded.extend((index % 4 > 0).then(|| (bits >> (6 - index % 4 * 2)).to_le_bytes()[0]));
    }
    str::from_utf8(&decoded).is_ok_and(|text| text.contains(':') && !text.contains(char::is_control))
}
