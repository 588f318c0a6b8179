//! Finds the program that an argument belongs to, and tells whether the argument is a password.

use super::context::split_run;
use super::literals::Word;
use super::scan::{Input, Match};
use super::secret_values::{PASSWORD, is_description, is_url_password};

const COMMAND_BYTES_MAX: usize = 1_024;
/// Only a password can stand in these places, so a shorter one counts than after a name.
const PASSWORD_BYTES: std::ops::RangeInclusive<usize> = 4..=128;

/// Returns the command up to a position, from the last `marker` on.
///
/// The marker is what the caller has found at the position. Stopping at the previous one keeps a scan from
/// reading the same text again and again.
pub(super) fn command_before<'a>(input: Input<'a>, at: usize, marker: &[u8]) -> &'a [u8] {
    let text = input.behind(at, COMMAND_BYTES_MAX);
    let is_start = |at: &usize| match text[..*at] {
        [.., b'\\', b'\n'] | [.., b'\\', b'\r', b'\n'] | [.., b'\\', b'\\', b'n'] => false,
        [.., b'\n'] | [.., b'\\', b'n'] | [.., b'|' | b';' | b'&', b' '] => true,
        _ => text[..*at].ends_with(marker),
    };
    &text[(0..=text.len()).rev().find(is_start).unwrap_or(0)..]
}

/// Returns whether a command runs one of these programs, which may have a subcommand after a space.
pub(super) fn runs(command: &[u8], programs: &[&str]) -> bool {
    let is_program = |head: &[u8], program: &str| {
        let Some(start) = head.len().checked_sub(program.len()) else { return false };
        let (before, name) = head.split_at(start);
        name.eq_ignore_ascii_case(program.as_bytes())
            && match before {
                // `/var/lib/mysql` is a folder.
                [folder @ .., b'/' | b'\\'] => folder.ends_with(b"bin") || folder.ends_with(b"."),
                [.., last] => !last.is_ascii_alphanumeric() && !b"_-.$".contains(last),
                [] => true,
            }
    };
    let ends = (1..=command.len()).filter(|end| command.get(*end).is_none_or(u8::is_ascii_whitespace));
    ends.map(|end| split_run(&command[..end], |byte| byte == b'"').0)
        .map(|head| head.trim_suffix(b".exe"))
        .filter(|head| head.last().is_some_and(u8::is_ascii_alphanumeric))
        .any(|head| programs.iter().any(|program| is_program(head, program)))
}

/// Returns a word in the place of a password, unless it is a variable, an option or a dummy.
pub(super) fn password(input: Input<'_>, word: &Word<'_>) -> Option<Match> {
    let (value, is_quoted) = (word.text, word.end > word.range.end);
    let is_variable = value.starts_with('$') && (!is_quoted || input.before(word.end, 1) != b'\'');
    // Code joins a command from strings, so that its quotes enclose an expression.
    let is_code =
        value.starts_with([' ', '.', ',', '+', ')']) || value.ends_with(' ') || value.contains("%s");
    let is_option = value.starts_with('-') && !is_quoted;
    let is_password = PASSWORD_BYTES.contains(&value.len())
        && !(is_variable || is_code || is_option)
        && value.chars().all(|it| it < '\u{250}')
        && is_url_password(value)
        && !is_description(value);
    is_password.then(|| Match::new(word.range.clone(), PASSWORD))
}
