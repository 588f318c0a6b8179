//! What became of each setting of an import.

use serde::Serialize;

/// The outcome for one setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// The result has it.
    Translated,
    /// Quorate works without it.
    Unnecessary,
    /// The result lacks it, or behaves differently.
    Unsupported,
}

/// One line of a report. It never has a setting's value, which may be secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The outcome.
    pub verdict: Verdict,
    /// The setting's path, or the object and its field.
    pub setting: String,
    /// Where it went, or why not.
    pub note: String,
}

/// The findings in the order in which they were made.
#[derive(Debug, Default)]
pub struct Report(pub Vec<Finding>);

impl Report {
    /// Counts the entries of `model_list` that the result lacks.
    #[must_use]
    pub fn models_left_out(&self) -> usize {
        self.0
            .iter()
            .filter(|it| it.setting.starts_with("model_list") && it.note.starts_with("left out"))
            .count()
    }

    pub(crate) fn add(&mut self, verdict: Verdict, setting: impl Into<String>, note: impl Into<String>) {
        self.0.push(Finding { verdict, setting: setting.into(), note: note.into() });
    }

    /// Also withdraws what was reported as translated at or below this setting.
    pub(crate) fn reject(&mut self, setting: &str, note: impl Into<String>) {
        self.0.retain(|it| {
            !it.setting.strip_prefix(setting).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        });
        self.add(Verdict::Unsupported, setting, note);
    }
}
