//! Runs work that takes too long for a thread that also serves requests.

use crate::error::AdminError;

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, AdminError> + Send + 'static,
) -> Result<T, AdminError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| AdminError::Failed(error.to_string()))?
}
