//! Finds email addresses.

use super::scan::{Decided, Finder, Input, Match, is_spaced_letter};
use std::ops::Range;

pub(super) const EMAIL: &str = "EMAIL";
/// The limits of RFC 5321.
const LOCAL_BYTES_MAX: usize = 64;
const DOMAIN_BYTES_MAX: usize = 255;
/// These end the names of files such as `icon@2x.png`, and no domain.
const FILE_ENDINGS: [&str; 9] = ["css", "gif", "jpeg", "jpg", "js", "json", "png", "svg", "webp"];
/// At these, `git` is a login even without a path, as in `ssh -T git@github.com`.
const GIT_HOSTS: [&str; 4] = ["bitbucket.", "codeberg.", "git", "ssh."];
/// No person has these mailboxes. Claude Code names one in every request.
const NO_REPLY: [&str; 2] = ["noreply", "no-reply"];

pub(super) struct Email;

const fn is_local_punctuation(byte: u8) -> bool {
    matches!(byte, b'.' | b'_' | b'%' | b'+' | b'-' | b'\'')
}

impl Finder for Email {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let sign = from + memchr::memchr(b'@', &text[from..])?;
        let may_be_local =
            |byte: &&u8| byte.is_ascii_alphanumeric() || is_local_punctuation(**byte) || !byte.is_ascii();
        let length = text[from..sign].iter().rev().take(LOCAL_BYTES_MAX).take_while(may_be_local).count();
        Some(sign - length..sign + 1)
    }

    fn lead(&self) -> usize {
        LOCAL_BYTES_MAX + 1
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let first = input.char(at)?;
        let is_escape = input.before(at, 1) == b'\\' && matches!(first, 'n' | 'r' | 't');
        if !is_spaced_letter(first) || is_escape || is_spaced_letter(input.char_before(at)) {
            return Ok(None);
        }
        let sign = letters(input, at, LOCAL_BYTES_MAX, is_local_punctuation)?;
        if input.byte(sign)? != b'@' {
            return Ok(None);
        }
        let end = letters(input, sign + 1, DOMAIN_BYTES_MAX, |byte| matches!(byte, b'.' | b'-'))?;
        let (local, domain) = (&input.text[at..sign], &input.text[sign + 1..end]);
        let is_repository = local == "git"
            && (matches!(input.byte(end)?, b':' | b'/')
                || GIT_HOSTS.iter().any(|host| domain.starts_with(host)));
        let is_personal = !is_repository && !NO_REPLY.iter().any(|it| it.eq_ignore_ascii_case(local));
        let found = |length| Match { range: at..sign + 1 + length, label: is_personal.then_some(EMAIL) };
        Ok(domain_length(domain).map(found))
    }

    fn is_wanted(&self, found: &Match) -> bool {
        found.label.is_some()
    }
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
    let (mut offset, mut longest) = (0, None);
    for label in text.split('.').take_while(|label| !label.is_empty()) {
        let top_level = &label[..label.find(|it: char| !it.is_alphabetic()).unwrap_or(label.len())];
        if offset > 0 && top_level.len() >= 2 && !FILE_ENDINGS.contains(&top_level) {
            longest = Some(offset + top_level.len());
        }
        offset += label.len() + 1;
    }
    longest
}
