//! Parses an operator's examples: JSON lines with a `prompt`, `scores` by target, and perhaps a `system` prompt.

use super::task::Task;
use super::templates::Templates;
use quorate_catalog::learning::{Example, Fixed, RouteLearning};
use serde_json::Value;
use std::borrow::Cow;
use std::sync::Arc;

/// The scales that scores may have. The smallest that holds all of a file's scores applies.
const SCALES: [f64; 4] = [1.0, 5.0, 10.0, 100.0];
/// The bytes that are read at each end of a text, as for a request.
const END_BYTES: usize = 4_096;

struct Line {
    system: String,
    prompt: String,
    scores: Vec<f64>,
}

/// Returns the examples of a file. Blank lines, other fields and the scores of other models are ignored.
///
/// # Errors
/// A line is malformed, or there are too many. The message names the line, and quotes nothing from it.
pub fn parse_examples(text: &str, targets: &[&str]) -> Result<Vec<Arc<Example>>, String> {
    let lines = parse_lines(text, targets)?;
    Ok(examples(&lines, |line| Task::of_question(&line.prompt, line.prompt.len())))
}

/// Does the same for a cluster of level 5, which reads a task among its instructions.
///
/// # Errors
/// See [`parse_examples`].
pub fn parse_tasks(text: &str, targets: &[&str]) -> Result<Vec<Arc<Example>>, String> {
    let (lines, templates) = (parse_lines(text, targets)?, Templates::default());
    let read = |line: &Line, number: Option<u64>| {
        let question = [(ends(&line.prompt), line.prompt.len(), 0)].into_iter();
        let task = Task::read(
            (&templates, 0),
            (number, true),
            vec![(ends(&line.system), line.system.len())],
            question,
        );
        task.expect("the line has a prompt")
    };
    // The first pass finds the templates.
    lines.iter().zip(0..).for_each(|(line, number)| drop(read(line, Some(number))));
    Ok(examples(&lines, |line| read(line, None)))
}

fn ends(text: &str) -> Cow<'_, str> {
    if text.len() <= 2 * END_BYTES {
        return text.into();
    }
    let (start, end) = (text.floor_char_boundary(END_BYTES), text.ceil_char_boundary(text.len() - END_BYTES));
    [&text[..start], &text[end..]].join(" ").into()
}

fn examples(lines: &[Line], read: impl Fn(&Line) -> Task) -> Vec<Arc<Example>> {
    let holds_all = |scale: &f64| lines.iter().flat_map(|line| &line.scores).all(|score| score <= scale);
    let scale = SCALES.into_iter().find(holds_all).unwrap_or(1.0);
    let example = |line: &Line| {
        let scores = line.scores.iter().map(|score| Fixed::new(score / scale)).collect();
        Arc::new(Example { prompt: read(line).prompt, scores, client: None, tool_loop: None, margin: None })
    };
    lines.iter().map(example).collect()
}

fn parse_lines(text: &str, targets: &[&str]) -> Result<Vec<Line>, String> {
    let mut lines = Vec::new();
    for (number, line) in (1_u64..).zip(text.lines()) {
        // Files that were joined may each have a byte order mark.
        let line = line.trim_start_matches('\u{feff}').trim();
        if line.is_empty() {
            continue;
        }
        if lines.len() == RouteLearning::EXAMPLES_MAX {
            return Err(format!("line {number}: a route keeps at most {} examples", lines.len()));
        }
        lines.push(parse_line(line, targets).map_err(|problem| format!("line {number}: {problem}"))?);
    }
    Ok(lines)
}

fn parse_line(line: &str, targets: &[&str]) -> Result<Line, String> {
    if line.starts_with('[') {
        return Err("write one JSON object on each line, not a list".to_owned());
    }
    let example: Value = serde_json::from_str(line).map_err(|error| {
        format!("invalid JSON at column {}; write one object on each line", error.column())
    })?;
    let prompt =
        example["prompt"].as_str().filter(|it| !it.trim().is_empty()).ok_or("prompt must be a text")?;
    let scores = example["scores"].as_object().ok_or("scores must map each target's model to a number")?;
    let score_of = |target: &&str| {
        let lacking = || format!("scores lacks the target {target}; the route needs {}", targets.join(", "));
        let score = scores.get(*target).ok_or_else(lacking)?;
        let number =
            score.as_f64().or(score.as_bool().map(f64::from)).or_else(|| score.as_str()?.trim().parse().ok());
        let invalid = || format!("the score of {target} must be a number from 0 to 100, true or false");
        number.filter(|number| (0.0..=100.0).contains(number)).ok_or_else(invalid)
    };
    let system = example["system"].as_str().unwrap_or_default().to_owned();
    Ok(Line {
        system,
        prompt: prompt.to_owned(),
        scores: targets.iter().map(score_of).collect::<Result<_, _>>()?,
    })
}
