//! The turns that a request continues, and that no provider stores.

/// The input and the output of a chain of turns.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The stored response that the chain continues, if any.
    pub(super) base: Option<String>,
    /// The items as JSON, with commas between them.
    pub(super) items: String,
}

impl History {
    /// Returns the memory that it takes.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.items.len()
    }

    /// Appends any number of items, which have commas between them.
    pub(super) fn push(&mut self, items: &str) {
        self.items.reserve_exact(items.len() + 1);
        if !self.items.is_empty() && !items.is_empty() {
            self.items.push(',');
        }
        self.items.push_str(items);
    }
}
