//! Recognises what a web application assigns to the name `password` without it being one: translations,
//! routes and colours.

use super::context::has_word;
use super::password_words::is_translated_in;

/// A name with one of these is that of a label, a button or a message.
#[rustfmt::skip]
const INTERFACE_WORDS: &[&str] = &[
    "label", "lbl", "title", "button", "btn", "field", "placeholder", "hint", "prompt", "msg", "message", "error",
    "text", "forgot", "forgotten", "lost", "reset", "change", "confirm", "repeat", "retype", "enter", "show",
    "hide", "invalid", "wrong", "incorrect",
];

/// Returns whether a value is a route's target, such as `profiles#password` or `UserController@reset`, a path, a class
/// or an element's id.
pub(super) fn is_route(value: &str) -> bool {
    let is_name = |it: &str| {
        let it = it.trim_start_matches(':');
        (it.len() > 1 && it.bytes().all(|it| it.is_ascii_lowercase() || b"_-.".contains(&it)))
            || it.strip_prefix('v').is_some_and(|number| number.parse::<u8>().is_ok())
    };
    let is_action = || {
        let Some((controller, action)) = value.split_once('#') else { return false };
        let is_known = ["index", "show", "new", "create", "edit", "update", "destroy"].contains(&action);
        // Controllers have plural names, which sets them apart from a password such as `red#fox`.
        let is_controller =
            controller.ends_with('s') || value.contains(['/', '_']) || value.contains("password");
        controller.split('/').all(is_name) && is_name(action) && (is_known || is_controller)
    };
    let is_path = || value.contains('/') && value.trim_matches(['/', '^', '$', '#']).split('/').all(is_name);
    let is_selector = value.strip_prefix('#').is_some_and(|id| is_name(id) && id.contains("pass"));
    let is_class = || {
        let is_part =
            |it: &str| it.len() > 2 && it.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_');
        value.contains('\\')
            && value.split('\\').filter(|it| !it.is_empty()).all(is_part)
            && has_word(value.as_bytes(), &["password", "passwd", "controller"])
    };
    is_selector
        || is_action()
        || is_path()
        || is_class()
        || value.contains("Controller@")
        || value.contains("Controller::")
}

/// Returns whether a value is a colour of CSS, such as `#db4437`.
pub(super) fn is_colour(value: &str) -> bool {
    value.strip_prefix('#').is_some_and(|it| it.len() == 6 && it.bytes().all(|it| it.is_ascii_hexdigit()))
}

/// Returns whether a value is text for people.
///
/// In a setting of an environment file or a command, only the name or the word "password" itself shows that.
pub(super) fn is_translation(name: &[u8], value: &str, is_setting: bool) -> bool {
    let is_latin = |it: char| it < '\u{250}' || ('\u{1e00}'..'\u{1f00}').contains(&it);
    let is_escaped = ["\\u0", "\\u1", "\\xE", "\\xF", "\\xe", "\\xf"].iter().any(|it| value.contains(it))
        || value.matches("\\u").count() > 1
        || value.contains("&#2")
        || has_entity(value);
    let has_digit = value.contains(|it: char| it.is_ascii_digit());
    let is_other_script = value.chars().any(|it| it.is_alphabetic() && !is_latin(it));
    if is_escaped || (is_other_script && (!has_digit || !is_setting)) {
        return true;
    }
    let is_words =
        !has_digit && !value.trim_end_matches(['!', '*']).contains(['!', '@', '#', '$', '%', '^', '*']);
    is_words
        && (is_translated_in(value) || has_word(name, INTERFACE_WORDS) || (!is_setting && !value.is_ascii()))
}

/// Returns whether a text has a letter such as `&ntilde;`.
fn has_entity(value: &str) -> bool {
    ["acute;", "grave;", "tilde;", "uml;", "circ;", "cedil;", "slash;", "ring;", "&nbsp;"]
        .iter()
        .any(|it| value.contains(it))
}
