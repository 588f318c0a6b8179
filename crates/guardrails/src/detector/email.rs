//! Finds email addresses, also percent-encoded as in a URL.

use super::commands::runs;
use super::context::{ends_with_word, split_gap, split_run, strip_word};
use super::scan::{Decided, Finder, Input, Match, is_spaced_letter};
use std::ops::Range;

pub(super) const EMAIL: &str = "EMAIL";
/// The limits of RFC 5321.
const LOCAL_BYTES_MAX: usize = 64;
const DOMAIN_BYTES_MAX: usize = 255;
/// The sign as it is, encoded once, and encoded twice as in a redirect's URL.
const SIGNS: [&str; 3] = ["@", "%40", "%2540"];
/// These end the names of files such as `icon@2x.png` and of systemd's units, and no domain.
const FILE_ENDINGS: &[&str] = &[
    "avif", "css", "gif", "html", "ico", "jpeg", "jpg", "js", "json", "mjs", "pdf", "png", "svg", "ts",
    "tsx", "txt", "webp", "yaml", "yml", "mount", "scope", "service", "slice", "socket", "target", "timer",
];
/// SSH names its algorithms like addresses at these.
const SSH_DOMAINS: [&str; 2] = ["openssh.com", "libssh.org"];
/// Most of those names have a hyphen. These have none.
const SSH_EXTENSIONS: [&str; 7] = ["zlib", "keepalive", "statvfs", "fstatvfs", "hardlink", "fsync", "eow"];
/// At these, `git` is a login even without a path, as in `ssh -T git@github.com`.
const GIT_HOSTS: [&str; 4] = ["bitbucket.", "codeberg.", "git", "ssh."];
/// No person has these mailboxes. Claude Code names one in every request.
const NO_REPLY: [&str; 2] = ["noreply", "no-reply"];

/// Templates have these for the reader to replace. The first is in every new catalogue of gettext.
const STAND_INS: [&str; 2] = ["LL@li.org", "changeme@"];
/// So are these, as in `your.name@example.com`.
const STAND_IN_MAILBOXES: &[&str] = &["your email", "your email address", "your name", "your username"];
/// A mailing list takes commands at its name with one of these, as in `<list>-request@example.com`.
const LIST_COMMANDS: [&str; 6] = ["request", "subscribe", "unsubscribe", "owner", "join", "leave"];

pub(super) struct Email;

const fn is_local_punctuation(byte: u8) -> bool {
    matches!(byte, b'.' | b'_' | b'%' | b'+' | b'-' | b'\'')
}

impl Finder for Email {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let is_sign = |at: &usize| SIGNS.iter().any(|sign| text[*at..].starts_with(sign.as_bytes()));
        let sign = memchr::memchr2_iter(b'@', b'%', &text[from..]).map(|at| from + at).find(is_sign)?;
        let may_be_local =
            |byte: &&u8| byte.is_ascii_alphanumeric() || is_local_punctuation(**byte) || !byte.is_ascii();
        let length = text[from..sign].iter().rev().take(LOCAL_BYTES_MAX).take_while(may_be_local).count();
        Some(sign - length..sign + 1)
    }

    fn lead(&self) -> usize {
        LOCAL_BYTES_MAX + "%2540".len()
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        if !starts_address(input, at)? {
            return Ok(None);
        }
        let Some(sign) = sign(input, at)? else { return Ok(None) };
        let end = letters(input, sign.end, DOMAIN_BYTES_MAX, |byte| matches!(byte, b'.' | b'-'))?;
        let Some(length) = domain_length(&input.text[sign.end..end]) else { return Ok(None) };
        let end = sign.end + length;
        let is_personal = is_mailbox(input, at..sign.start, sign.end..end)?;
        Ok(Some(Match { range: at..end, label: is_personal.then_some(EMAIL) }))
    }

    fn is_wanted(&self, found: &Match) -> bool {
        found.label.is_some()
    }
}

/// Returns whether a word starts here, and not the rest of an escape such as `\n` or `%20`.
fn starts_address(input: Input<'_>, at: usize) -> Decided<bool> {
    let first = input.char(at)?;
    if first == '%' {
        // An encoded letter such as `é`.
        return Ok(escape(input, at + 1)?.is_some_and(|(byte, _)| (0xc3..=0xdf).contains(&byte)));
    }
    // The prefix of a string literal, unlike the start of `o'brien`.
    if matches!(first, 'b' | 'f' | 'r' | 'u') && input.byte(at + 1)? == b'\'' {
        return Ok(false);
    }
    Ok(is_spaced_letter(first)
        && match input.behind(at, 6) {
            [.., b'\\'] if first == 'u' => !input.starts_with(at, "u00")?,
            [.., b'\\'] => !matches!(first, 'n' | 'r' | 't'),
            [.., b'%'] | [.., b'%', b'2', b'5'] => escape(input, at)?.is_none(),
            [.., b'%', b'0'..=b'9' | b'A'..=b'B', last]
            | [.., b'%', b'2', b'5', b'0'..=b'9' | b'A'..=b'B', last]
            | [b'\\', b'u', b'0', b'0', _, last]
                if last.is_ascii_hexdigit() =>
            {
                true
            }
            _ => !is_spaced_letter(input.char_before(at)),
        })
}

/// Decodes the digits after a `%`, also if it is encoded itself. Returns the byte and their end.
fn escape(input: Input<'_>, at: usize) -> Decided<Option<(u8, usize)>> {
    let start = if input.starts_with(at, "25")? { at + 2 } else { at };
    let end = input.run(start, 2, |byte| byte.is_ascii_hexdigit())?;
    Ok(u8::from_str_radix(&input.text[start..end], 16)
        .ok()
        .filter(|_| end == start + 2)
        .map(|byte| (byte, end)))
}

/// Reads a local part, and returns the range of the sign after it.
fn sign(input: Input<'_>, at: usize) -> Decided<Option<Range<usize>>> {
    let mut end = at;
    while let Some(left) = (at + LOCAL_BYTES_MAX).checked_sub(end) {
        end = letters(input, end, left, |byte| byte != b'%' && is_local_punctuation(byte))?;
        end = match input.byte(end)? {
            b'@' => return Ok(Some(end..end + 1)),
            b'%' => match escape(input, end + 1)? {
                Some((b'@', next)) => return Ok(Some(end..next)),
                Some((byte, next)) if is_local_punctuation(byte) || !byte.is_ascii() => next,
                Some(_) => break,
                None => end + 1,
            },
            _ => break,
        };
    }
    Ok(None)
}

/// Rules out logins, code, stand-ins and the senders of automatic mail.
fn is_mailbox(input: Input<'_>, local: Range<usize>, domain: Range<usize>) -> Decided<bool> {
    let (before, end) = (input.behind(local.start, LOCAL_BYTES_MAX), domain.end);
    let next = input.byte(end)?;
    let is_stand_in = STAND_INS.iter().any(|it| input.text[local.start..end].starts_with(it));
    let (local, domain) = (&input.text[local], &input.text[domain]);
    let is_in_authority =
        split_run(before, |it| it.is_ascii_graphic() && !b"/?\"',;|<>".contains(&it)).0.ends_with(b"://");
    // In `smtp://ann@example.com:password@host`, the user's name is an address.
    let is_user = next == b'@' || (next == b':' && input.byte(end + 1)?.is_ascii_alphabetic());
    let is_login = (is_in_authority && !is_user)
        || (before.ends_with(b":") && matches!(local, "pass" | "password"))
        || ends_with_word(split_run(before, |it| b" =".contains(&it)).0, &["ssh"])
        || follows_ssh_options(before)
        // The prompt of a shell.
        || input.starts_with(end, " ~ $")?
        || input.starts_with(end, " ~]")?
        || (next == b':' && matches!(input.byte(end + 1)?, b'/' | b'~'));
    let is_repository = local == "git"
        && (matches!(next, b':' | b'/') || GIT_HOSTS.iter().any(|host| domain.starts_with(host)));
    // Python multiplies matrices with the sign.
    let is_code = domain.split_once('.').is_some_and(|(object, member)| {
        ["self", "np", "torch"].contains(&object) && !member.starts_with("edu") && member != "com"
    }) || (SSH_DOMAINS.contains(&domain)
        && (local.contains('-') || SSH_EXTENSIONS.contains(&local)));
    // In `f'@functools.wraps'`, a string starts with a decorator.
    let is_code = is_code || local.ends_with('\'');
    // Such ids are also in the URLs of mail archives, and in the events of calendars.
    let may_be_id = before.ends_with(b"/") || before.ends_with(b"UID:");
    let is_message_id =
        ends_with_word(split_gap(before).0, &["message id", "msgid", "in-reply-to", "content id", "cid"])
            || (may_be_id && local.bytes().filter(u8::is_ascii_digit).count() > 13);
    Ok(!is_login
        && !is_stand_in
        && !is_template(before, local)
        && !is_message_id
        && !is_repository
        && !is_code
        && !NO_REPLY.iter().any(|it| it.eq_ignore_ascii_case(local)))
}

/// Returns whether a local part is one that a program or the reader fills in.
fn is_template(before: &[u8], local: &str) -> bool {
    match before {
        // In a list of addresses, the sign may be a separator.
        [.., last, b'$'] if last.is_ascii_alphanumeric() => false,
        [.., b'$'] => local.bytes().all(|it| it.is_ascii_alphabetic() || it == b'_'),
        [.., b'%'] => local.len() == 1,
        [.., b'>' | b'}', b'-'] => LIST_COMMANDS.iter().any(|it| it.eq_ignore_ascii_case(local)),
        _ => strip_word(local.as_bytes(), STAND_IN_MAILBOXES).is_some_and(<[u8]>::is_empty),
    }
}

/// Returns whether a text ends with a command such as `ssh -p 22 -v `, which has no argument but options so far.
fn follows_ssh_options(before: &[u8]) -> bool {
    let line = split_run(before, |byte| byte != b'\n').1;
    let Some(first_option) = memchr::memmem::find(line, b" -") else { return false };
    let (command, options) = line.split_at(first_option);
    let words: Vec<_> = options.trim_ascii().split(|byte| *byte == b' ').collect();
    runs(split_run(command, |byte| byte != b' ').1, &["ssh", "sftp", "ssh-copy-id"])
        && line.ends_with(b" ")
        && words.windows(2).all(|pair| pair.iter().any(|word| word.len() == 2 && word[0] == b'-'))
}

/// Returns the end of a run of letters, digits and some punctuation.
fn letters(
    input: Input<'_>,
    at: usize,
    length_max: usize,
    is_punctuation: impl Fn(u8) -> bool,
) -> Decided<usize> {
    let mut end = at;
    loop {
        let character = input.char(end)?;
        let is_part = is_spaced_letter(character) || is_punctuation(input.byte(end)?);
        if !is_part || end + character.len_utf8() > at + length_max {
            return Ok(end);
        }
        end += character.len_utf8();
    }
}

/// Returns the length of the longest domain at the start of a text.
fn domain_length(text: &str) -> Option<usize> {
    // `name@1.2.3-beta.rc` is a package.
    let is_number = |label: &str| label.parse::<u32>().is_ok();
    if text.trim_start_matches('v').split('.').take(2).all(is_number) {
        return None;
    }
    let (mut offset, mut longest) = (0, None);
    for label in text.split('.').take_while(|label| !label.is_empty() && !label.starts_with('-')) {
        let top_level = &label[..label.find(|it: char| !it.is_alphabetic()).unwrap_or(label.len())];
        if offset > 0 && top_level.len() >= 2 && !FILE_ENDINGS.contains(&top_level) {
            longest = Some(offset + top_level.len());
        }
        offset += label.len() + 1;
    }
    longest
}
