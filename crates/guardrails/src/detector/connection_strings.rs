//! Finds the passwords of connection strings and login files that neither name them nor are URLs.

use super::commands::{command_before, password, runs};
use super::context::split_run;
use super::literals::{Word, blank, word};
use super::scan::{Decided, Finder, Input, Match};
use super::secret_values::is_evident_password;
use std::ops::Range;

const USER_BYTES_MAX: usize = 64;
const PASSWORD_BYTES_MAX: usize = 128;
const ENTRY_BYTES_MAX: usize = 256;
/// What follows the sign in a data source name of Go's driver for MySQL.
const GO_NETWORKS: [&str; 6] = ["tcp(", "tcp4(", "tcp6(", "unix(", "cloudsql(", "/"];
#[rustfmt::skip]
const ORACLE_PROGRAMS: &[&str] = &[
    "sqlplus", "sql", "sqlldr", "exp", "imp", "expdp", "impdp", "rman", "dgmgrl", "connect", "conn",
];

/// Finds `USER:PASSWORD@HOST` and Oracle's `USER/PASSWORD@HOST`. A match is tested at the separator.
pub(super) struct Logins;

const fn is_password_byte(byte: u8) -> bool {
    byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\'' | b'`' | b'\\')
}

const fn is_user_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.')
}

impl Finder for Logins {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        memchr::memchr_iter(b'@', &text[from..]).find_map(|offset| {
            let before = &text[from + offset.saturating_sub(PASSWORD_BYTES_MAX + 1)..from + offset];
            let token = split_run(before, |byte| is_password_byte(byte) && byte != b'@').1;
            let separator = token.iter().position(|byte| matches!(byte, b':' | b'/'))?;
            Some(from + offset - token.len() + separator..from + offset)
        })
    }

    fn lead(&self) -> usize {
        PASSWORD_BYTES_MAX + 2
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let separator = input.byte(at)?;
        if !matches!(separator, b':' | b'/') {
            return Ok(None);
        }
        let (before, user) = split_run(input.behind(at, USER_BYTES_MAX), is_user_byte);
        let is_jdbc = [&b":thin:"[..], b":oci:", b":oci8:"].iter().any(|it| before.ends_with(it));
        // Otherwise it is a part of a URL, a path or the password.
        let is_user = is_jdbc || !matches!(before, [.., b'/' | b':' | b'@']);
        if user.is_empty() || !is_user || input.byte(at + 1)? == b'/' {
            return Ok(None);
        }
        let first_sign =
            input.run(at + 1, PASSWORD_BYTES_MAX, |byte| is_password_byte(byte) && byte != b'@')?;
        if input.byte(first_sign)? != b'@' {
            return Ok(None);
        }
        // A password may itself have an `@`.
        let end = input.run(first_sign, PASSWORD_BYTES_MAX, |byte| is_password_byte(byte) && byte != b',')?;
        let sign = first_sign + input.text[first_sign..end].rfind('@').unwrap_or(0);
        let (text, address) = (&input.text[at + 1..sign], &input.text[sign + 1..end]);
        let is_login = if separator == b'/' {
            is_jdbc || is_oracle_address(address) || is_oracle_command(input, at - user.len())
        } else {
            let is_go = GO_NETWORKS.iter().any(|it| address.starts_with(it));
            !text.contains("://")
                && (is_go || (has_port(address.trim_start_matches('(')) && is_evident_password(text)))
        };
        Ok(is_login.then(|| password(input, &Word { text, range: at + 1..sign, end: sign })).flatten())
    }
}

/// Returns whether an address starts with `HOST:PORT`. The digest of a container's image does not.
fn has_port(address: &str) -> bool {
    address.split_once(':').is_some_and(|(host, rest)| {
        let port = rest.split(|it: char| !it.is_ascii_alphanumeric()).next().unwrap_or_default();
        host.starts_with(char::is_alphanumeric)
            && host.bytes().all(is_user_byte)
            && port.len() > 1
            && port.parse::<u16>().is_ok()
    })
}

fn is_oracle_address(address: &str) -> bool {
    address.starts_with("//") || address.starts_with("(DESCRIPTION") || address.contains(":1521")
}

fn is_oracle_command(input: Input<'_>, user_start: usize) -> bool {
    let command = command_before(input, user_start, b"@");
    // `cx_Oracle.connect("…")`
    let call = split_run(command, |byte| b"(\"'".contains(&byte)).0;
    runs(command, ORACLE_PROGRAMS) || call.ends_with(b".connect")
}

/// Reads a line of `.pgpass`, `HOST:PORT:DATABASE:USER:PASSWORD`, from a position before its password.
pub(super) fn pgpass(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    let is_field_byte = |byte: u8| is_user_byte(byte) || byte == b'*';
    let (before, head) = split_run(input.behind(at, ENTRY_BYTES_MAX), |it| is_field_byte(it) || it == b':');
    let n_colons = memchr::memchr_iter(b':', head).count();
    if n_colons > 4 || matches!(before, [.., b'/' | b'[']) {
        return Ok(None);
    }
    let mut start = at;
    for _ in n_colons..4 {
        start = input.run(start, USER_BYTES_MAX, is_field_byte)? + 1;
        if input.byte(start - 1)? != b':' {
            return Ok(None);
        }
    }
    let fields: Vec<_> = input.text[at - head.len()..start].split(':').collect();
    // An IPv6 address has hexadecimal groups, and an ARN has empty ones.
    let is_name = |it: &str| it == "*" || !it.bytes().all(|it| it.is_ascii_hexdigit());
    let is_entry = matches!(fields[..], [host, port, database, user, ""]
        if !host.is_empty() && (port == "*" || port.parse::<u16>().is_ok()) && !database.is_empty() && is_name(user));
    // A manual describes the fields, as in `hostname:*:*:dbuser:dbpass`.
    let is_legend = |it: &str| fields[0] == "hostname" && (it.ends_with("pass") || it.ends_with("password"));
    let value = word(input, start)?
        .filter(|it| is_entry && !it.text.starts_with('*') && !it.text.contains(":*") && !is_legend(it.text));
    Ok(value.and_then(|it| password(input, &it)))
}

/// Reads an entry of `.netrc`, from the end of its word `password`.
pub(super) fn netrc(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    let before = input.behind(at, ENTRY_BYTES_MAX).strip_suffix(b"password").unwrap_or_default();
    if !matches!(before, [.., b' ' | b'\t' | b'\n'] | [.., b'\\', b'n']) || input.byte(at)? != b' ' {
        return Ok(None);
    }
    let mut words = before
        .rsplit(|it| it.is_ascii_whitespace() || b"\\\"'".contains(it))
        .filter(|it| !matches!(*it, b"" | b"n"));
    // The letter of an escaped line break may come before a keyword.
    let is = |word: Option<&[u8]>, keyword: &str| {
        word.is_some_and(|it| it.trim_prefix(b"n") == keyword.as_bytes())
    };
    let [value, keyword, earlier, first] = std::array::from_fn(|_| words.next());
    let is_entry = (is(keyword, "login") && (is(first, "machine") || is(earlier, "default")))
        || (is(keyword, "machine") && value.is_some_and(|host| host.contains(&b'.')));
    if !is_entry {
        return Ok(None);
    }
    Ok(word(input, blank(input, at)?)?.and_then(|it| password(input, &it)))
}
