//! The boxed future that the traits' asynchronous methods return.

use std::future::Future;
use std::pin::Pin;

/// A future that a trait object can return.
pub type Eventually<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
