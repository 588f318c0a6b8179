//! Parses an operator's examples: JSON lines with a `prompt`, and `scores` by target.

use super::features::features;
use quorate_catalog::learning::{Example, Fixed, PromptFeatures, RouteLearning};
use serde_json::Value;
use std::sync::Arc;

/// The scales that scores may have. The smallest that holds all of a file's scores applies.
const SCALES: [f64; 4] = [1.0, 5.0, 10.0, 100.0];

/// Returns the examples of a file. Blank lines, other fields and the scores of other models are ignored.
///
/// # Errors
/// A line is malformed, or there are too many. The message names the line, and quotes nothing from it.
pub fn parse_examples(text: &str, targets: &[&str]) -> Result<Vec<Arc<Example>>, String> {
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
    let holds_all = |scale: &f64| lines.iter().flat_map(|(_, scores)| scores).all(|score| score <= scale);
    let scale = SCALES.into_iter().find(holds_all).unwrap_or(1.0);
    let example = |(prompt, scores): (PromptFeatures, Vec<f64>)| {
        let scores = scores.iter().map(|score| Fixed::new(score / scale)).collect();
        Arc::new(Example { prompt, scores, client: None, tool_loop: None, margin: None })
    };
    Ok(lines.into_iter().map(example).collect())
}

fn parse_line(line: &str, targets: &[&str]) -> Result<(PromptFeatures, Vec<f64>), String> {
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
    Ok((features(prompt, prompt.len()), targets.iter().map(score_of).collect::<Result<_, _>>()?))
}
