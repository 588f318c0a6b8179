//! Finds the flags for the fields, parameters and headers that an error of the admin API names.
//!
//! A flag is named with words of its field's path, in any order: `--connect-timeout` sets
//! `timeouts.connect_ms`. So a new flag needs no entry here.

use crate::error::CliError;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use std::collections::BTreeSet;

/// The codes of the errors whose advice is only to correct the request.
const INVALID: [&str; 3] = ["invalid_body", "invalid_request", "invalid_object"];
/// The words with which a message asks for something.
const DEMANDS: [&str; 5] = ["missing", "needs", "needed", "requires", "give"];

/// An option or a positional argument of the command that ran.
struct Flag {
    /// The form that the help shows, such as `--ttl` or `<LIMIT>`.
    name: String,
    words: BTreeSet<String>,
    /// Whether the help lists it first, before any heading.
    is_common: bool,
    is_switch: bool,
    /// The values on the command line. It is empty if the flag was not given.
    values: Vec<String>,
}

/// Rewrites the advice of a rejected request in terms of the command's flags.
pub(crate) fn with_flags(error: CliError, root: Command, matches: &ArgMatches) -> CliError {
    let CliError::Refused { status, code, message, next } = error else { return error };
    let flags = flags_of(root, matches);
    let prefixes = ["invalid request body: ", "invalid request: "];
    let message = prefixes.iter().find_map(|it| message.strip_prefix(it)).unwrap_or(&message).to_owned();
    let names_missing = |flag: &Flag| flag.values.iter().any(|it| message.contains(&format!(" {it}, which")));
    let next = if INVALID.contains(&code.as_str()) && next.starts_with("correct ") {
        advice(&message, &flags).unwrap_or_else(|| "correct that; --help lists the options".to_owned())
    } else if let Some(flag) = flags.iter().find(|flag| code == "missing_reference" && names_missing(flag)) {
        format!("create it first, or correct {}", flag.name)
    } else {
        let words = next.split(' ').map(|word| as_flag(word, &flags).unwrap_or_else(|| word.to_owned()));
        words.collect::<Vec<_>>().join(" ")
    };
    CliError::Refused { status, code, message, next }
}

fn flags_of(mut root: Command, mut matches: &ArgMatches) -> Vec<Flag> {
    root.build();
    let mut command = &root;
    while let Some((name, inner)) = matches.subcommand()
        && let Some(subcommand) = command.find_subcommand(name)
    {
        (command, matches) = (subcommand, inner);
    }
    let flag = |arg: &Arg| {
        let id = arg.get_id().as_str();
        let raw = matches.try_get_raw(id).ok().flatten();
        let given = raw.filter(|_| matches.value_source(id) == Some(ValueSource::CommandLine));
        Flag {
            name: arg.get_long().map_or_else(|| format!("<{}>", id.to_uppercase()), |it| format!("--{it}")),
            words: words_of(id),
            is_common: arg.get_help_heading().is_none(),
            is_switch: !arg.get_action().takes_values(),
            values: given.into_iter().flatten().map(|it| it.to_string_lossy().into_owned()).collect(),
        }
    };
    // The other global options set no field, although fields are also called `output` and `token`.
    let is_sent = |arg: &&Arg| {
        arg.get_id() == "reason" || !(arg.is_global_set() || ["help", "yes"].contains(&arg.get_id().as_str()))
    };
    command.get_arguments().filter(is_sent).map(flag).collect()
}

/// Returns advice such as "add --context-tokens", if the message concerns any flag.
fn advice(message: &str, flags: &[Flag]) -> Option<String> {
    // The user's own text is no field, whatever it looks like.
    let message: String = message.split('"').step_by(2).collect();
    // Neither are the values that the message offers.
    let message = message.split("one of ").next().unwrap_or_default();
    let is_value = |word: &str| flags.iter().any(|flag| flag.values.iter().any(|value| value == word));
    let paths = field_paths(message).filter(|path| !is_value(path));
    let mut found: Vec<_> = paths.flat_map(|path| flags_for(path, flags)).collect();
    let demand = DEMANDS.iter().filter_map(|word| message.find(word)).min().map(|at| &message[at..]);
    if found.is_empty() {
        // The message is plain prose. It may mention an option that was given, or ask for another.
        let (words, demanded) = (words_of(message), words_of(demand.unwrap_or_default()));
        let options = flags.iter().filter(|flag| flag.name.starts_with("--"));
        found.extend(options.filter(|flag| match flag.values.is_empty() {
            true => flag.words.is_subset(&demanded),
            false => !flag.words.is_disjoint(&words),
        }));
    }
    let list = |is_given: bool, separator: &str| {
        let named = flags.iter().filter(|flag| found.iter().any(|it| it.name == flag.name));
        let names = named.filter(|flag| flag.values.is_empty() != is_given).map(|flag| flag.name.as_str());
        Some(names.collect::<Vec<_>>().join(separator)).filter(|text| !text.is_empty())
    };
    let separator = if demand.is_some_and(|text| text.contains(" or ")) { " or " } else { " and " };
    match (list(true, " or "), list(false, separator)) {
        (Some(given), Some(absent)) => Some(format!("correct {given}, or add {absent}")),
        (Some(given), None) => Some(format!("correct {given}")),
        (None, _) if flags.iter().any(|it| it.words == words_of("file") && !it.values.is_empty()) => {
            Some("correct the file".to_owned())
        }
        (None, absent) => absent.map(|absent| format!("add {absent}")),
    }
}

/// Returns the words that are written like fields: in backticks, alone before a colon, or as identifiers.
fn field_paths(message: &str) -> impl Iterator<Item = &str> {
    // In "price: missing field `output`", `price` only says where the field belongs.
    let has_location = message.contains(": missing field");
    message.split(": ").flat_map(move |clause| {
        let is_field = move |word: &&str| match *word == clause {
            true => !has_location,
            false => word.contains(['`', '_', '[']) || word.starts_with("x-quorate-"),
        };
        clause.split(' ').filter(is_field).map(|word| word.trim_end_matches([',', ';']))
    })
}

/// Returns the flag with the most words of the path, or else the flags for the parts of that field.
fn flags_for<'a>(path: &str, flags: &'a [Flag]) -> Vec<&'a Flag> {
    let words = words_of(path);
    let first = words_of(path.split('.').next().unwrap_or_default());
    let within = flags.iter().filter(|flag| flag.words.is_subset(&words));
    if let Some(best) = within.max_by_key(|flag| (flag.words.len(), flag.words.is_subset(&first))) {
        return vec![best];
    }
    let parts = flags.iter().filter(|flag| !words.is_empty() && words.is_subset(&flag.words));
    let rank = |flag: &Flag| (!flag.is_common, !flag.is_common && flag.values.is_empty(), flag.words.len());
    let best = parts.clone().map(rank).min();
    parts.filter(|flag| Some(rank(flag)) == best).collect()
}

/// Converts a query parameter such as `source=nodes` to its flag.
fn as_flag(parameter: &str, flags: &[Flag]) -> Option<String> {
    let (name, value) = parameter.split_once('=')?;
    let flag = flags.iter().find(|flag| flag.words == words_of(name))?;
    Some(if flag.is_switch { flag.name.clone() } else { format!("{} {value}", flag.name) })
}

/// Returns the stems of the words of a text, without the unit of a duration.
fn words_of(text: &str) -> BTreeSet<String> {
    let stem = |word: &str| word.trim_end_matches(['e', 'i', 's', 'y']).to_owned();
    let words = text.split(|it: char| !it.is_ascii_alphabetic());
    words.filter(|word| !["", "ms"].contains(word)).map(stem).filter(|stem| !stem.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::Arguments;
    use clap::CommandFactory;

    fn flags(line: &str) -> Vec<Flag> {
        let words = std::iter::once("quorate").chain(line.split(' '));
        flags_of(Arguments::command(), &Arguments::command().try_get_matches_from(words).unwrap())
    }

    #[test]
    fn a_field_is_found_under_the_name_of_its_flag() {
        for (line, message, expected) in [
            ("provider set p --idle-timeout 1s", "timeouts.idle_ms: no", "correct --idle-timeout"),
            ("key set k --address x", "allowed_addresses[0]: no", "correct --address"),
            ("model set m", "price: missing field `output`", "add --output-price"),
            ("model set my_region", "model my_region needs price.audio_input", "add --audio-input-price"),
            ("guardrail set g --entity x", "entities[1]: \"my_label\" is unknown", "correct --entity"),
            ("prompt push p --file f", "defaults: no", "correct the file"),
        ] {
            assert_eq!(advice(message, &flags(line)).as_deref(), Some(expected), "{message}");
        }
        assert_eq!(advice("the team is odd", &flags("key create")), None);
        assert_eq!(as_flag("source=nodes", &flags("spend")).unwrap(), "--source nodes");
    }
}
