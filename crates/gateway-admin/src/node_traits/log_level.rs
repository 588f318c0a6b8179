//! The interface to the node's log filter.

/// The node's log filter, which can change at run time.
pub trait LogLevel: Send + Sync + 'static {
    /// Replaces the filter.
    ///
    /// # Errors
    /// Fails if `level` is not a valid filter.
    fn set(&self, level: &str) -> Result<(), String>;

    /// Returns the current filter.
    fn get(&self) -> String;
}
