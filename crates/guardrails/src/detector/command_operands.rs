//! Finds passwords that a command or an SQL statement takes by position, or from a pipe.

use super::commands::{command_before, password, runs};
use super::context::ends_with_word;
use super::literals::{Word, blank, next_operand, next_word, nth_operand, spaces, word};
use super::scan::{Decided, Input, Match};

const PIPED_COMMAND_BYTES_MAX: usize = 160;
/// A command with one of these reads a password from its standard input.
const STDIN_OPTIONS: [&str; 3] = ["--password-stdin", "sudo -S", "--passphrase-fd 0"];
const STDIN_PROGRAMS: &[&str] =
    &["chpasswd", "passwd", "smbpasswd", "vncpasswd", "kinit", "htpasswd", "cryptsetup"];

/// Reads `echo USER:PASSWORD | chpasswd` and `echo PASSWORD | sudo -S`, from the space after `echo`.
pub(super) fn piped(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    if !ends_with_word(input.behind(at - 1, 8), &["echo", "printf"]) {
        return Ok(None);
    }
    let Some(mut text) = next_operand(input, at - 1)? else { return Ok(None) };
    // The format of `printf`.
    if text.text.starts_with("%s") {
        let Some(argument) = next_word(input, text.end)? else { return Ok(None) };
        text = argument;
    }
    let pipe = spaces(input, text.end)?;
    if input.byte(pipe)? != b'|' {
        return Ok(None);
    }
    let is_part = |byte: u8| (b' '..=b'~').contains(&byte) && !b"|;&`".contains(&byte);
    let command = &input.text[pipe + 1..input.run(pipe + 1, PIPED_COMMAND_BYTES_MAX, is_part)?];
    Ok(standard_input(input, command.as_bytes(), text))
}

/// Reads `chpasswd <<< USER:PASSWORD`, from the end of the operator.
pub(super) fn here_string(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    let command = command_before(input, at - " <<<".len(), b" <<<");
    Ok(next_word(input, at)?.and_then(|text| standard_input(input, command, text)))
}

/// Returns the password in a text, if this command reads one from its standard input.
fn standard_input(input: Input<'_>, command: &[u8], text: Word<'_>) -> Option<Match> {
    let has = |option: &&str| memchr::memmem::find(command, option.as_bytes()).is_some();
    let value = if runs(command, &["chpasswd"]) { text.after(':')? } else { text };
    if !(STDIN_OPTIONS.iter().any(has) || runs(command, STDIN_PROGRAMS)) || runs(command, &["grep"]) {
        return None;
    }
    // `passwd` asks twice.
    let first = value.before("\\n");
    let is_repeated = value.text[first.text.len()..].contains(first.text);
    password(input, &first)
        .map(|found| if is_repeated { Match { range: value.range, ..found } } else { found })
}

/// Reads `IDENTIFIED [WITH PLUGIN] BY PASSWORD`, from the space after the first word.
pub(super) fn identified_by(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    if !ends_with_word(input.behind(at - 1, 16), &["identified"]) {
        return Ok(None);
    }
    let is = |text: &str, keyword: &str| text.eq_ignore_ascii_case(keyword);
    let mut keyword = next_word(input, at - 1)?;
    if let Some(with) = keyword.take_if(|it| is(it.text, "with")) {
        keyword = nth_operand(input, with.end, 1)?;
    }
    let Some(by) = keyword.filter(|it| is(it.text, "by")) else { return Ok(None) };
    let Some(value) = word(input, blank(input, by.end)?)? else { return Ok(None) };
    // In prose, many things are identified by a word. Oracle needs no quotes.
    let is_statement = by.text == "BY" || (value.end > value.range.end && input.byte(value.end)? == b';');
    Ok(password(input, &value)
        .filter(|_| is_statement && !is(value.text, "random") && !is(value.text, "values")))
}

/// Reads `rabbitmqctl add_user USER PASSWORD`, from the space after the program.
pub(super) fn rabbitmq_user(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    let sets_password = |it: &str| matches!(it, "add_user" | "change_password" | "authenticate_user");
    let Some(action) = next_operand(input, at - 1)?.filter(|it| sets_password(it.text)) else {
        return Ok(None);
    };
    Ok(nth_operand(input, action.end, 1)?.and_then(|it| password(input, &it)))
}

/// Reads Windows' `net user USER PASSWORD`, from the space before the user.
pub(super) fn windows_user(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    if !input.starts_word(at - "net user ".len()) {
        return Ok(None);
    }
    let Some(value) = nth_operand(input, at - 1, 1)? else { return Ok(None) };
    let is_command =
        !value.text.bytes().all(|it| it.is_ascii_lowercase()) || input.starts_with(value.end, " /")?;
    Ok(password(input, &value).filter(|_| is_command))
}

/// Reads PowerShell's `ConvertTo-SecureString PASSWORD`, from the space after the command.
pub(super) fn secure_string(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    Ok(next_operand(input, at - 1)?.filter(|it| it.end > it.range.end).and_then(|it| password(input, &it)))
}

/// Reads `sqlplus USER/PASSWORD`, from the space after the program.
pub(super) fn oracle_login(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    let login = next_operand(input, at - 1)?.filter(|it| it.text.starts_with(char::is_alphabetic));
    let Some(rest) = login.and_then(|it| it.before(" ").after('/')) else { return Ok(None) };
    if rest.text.is_empty() {
        return Ok(word(input, rest.range.end)?.and_then(|quoted| password(input, &quoted)));
    }
    // The database follows the last `@`, unless that is a part of the password, as in `P@ssw0rd`.
    let text = rest.text.rsplit_once('@').map(|it| it.0).filter(|it| it.len() > 2).unwrap_or(rest.text);
    Ok(password(input, &Word { text, range: rest.range.start..rest.range.start + text.len(), ..rest }))
}
