//! The boxed future that the traits' asynchronous methods return.

use std::future::Future;
use std::pin::Pin;

/// A boxed future, which a trait object's method can return.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
