//! The table of the project's goals, which every part of the benchmark adds to.

/// Figures that should not exceed their limits.
#[derive(Debug, Default)]
pub(crate) struct Goals(Vec<String>);

impl Goals {
    pub(crate) fn add(&mut self, what: &str, limit: f64, found: f64) {
        let reached = if found <= limit { "yes" } else { "**no**" };
        self.0.push(format!("| {what} | {limit} | {found:.2} | {reached} |\n"));
    }

    pub(crate) fn table(&self) -> String {
        if self.0.is_empty() {
            return String::new();
        }
        format!("\n### Goals\n\n| goal | limit | found | reached |\n|---|---|---|---|\n{}", self.0.concat())
    }
}
