//! The boxed error of the connection layer, and iteration over its causes.

use std::error::Error;

pub(crate) type BoxError = Box<dyn Error + Send + Sync>;

/// Returns an error and its causes, down to the first.
pub(crate) fn causes<'e>(
    error: &'e (dyn Error + 'static),
) -> impl Iterator<Item = &'e (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error| (*error).source())
}
