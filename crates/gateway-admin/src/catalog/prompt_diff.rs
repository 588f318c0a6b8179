//! Compares two versions of a prompt as a unified diff. Pure.

use quorate_catalog::PromptVersion;
use serde_json::json;
use similar::TextDiff;
use std::time::Duration;

/// After this time the diff is still right, but may not be the shortest.
const TIMEOUT: Duration = Duration::from_millis(100);

/// Returns the lines that differ, with their context. The result is empty if the versions are equal.
pub(super) fn unified(from: (u32, &PromptVersion), to: (u32, &PromptVersion)) -> String {
    let (old, new) = (lines(from.1), lines(to.1));
    let diff = TextDiff::configure().timeout(TIMEOUT).diff_lines(&old, &new);
    diff.unified_diff().header(&format!("version {}", from.0), &format!("version {}", to.0)).to_string()
}

fn lines(version: &PromptVersion) -> String {
    let model = version.model.iter().map(|model| format!("model: {model}\n"));
    let defaults = version.defaults.iter().map(|(name, value)| format!("default {name}: {}\n", json!(value)));
    // Text is indented, so that it cannot be mistaken for a heading.
    let messages = version.messages.iter().flat_map(|message| {
        let heading = format!("{}:\n", json!(message.role).as_str().unwrap_or_default());
        [heading].into_iter().chain(message.content.as_str().split('\n').map(|line| format!("  {line}\n")))
    });
    model.chain(defaults).chain(messages).collect()
}
