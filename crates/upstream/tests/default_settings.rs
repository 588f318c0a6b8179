//! The provider settings and the attempt that the integration tests start from.

use quorate_dialect::{Dialect, Operation, Wording};
use quorate_domain::{MonoTime, Secret};
use quorate_upstream::{Attempt, CredentialNamer, ProviderSettings, Timeouts, Unconditional};
use std::sync::Arc;
use std::time::Duration;

/// Returns the settings of an OpenAI-compatible provider without credentials, with `timeout` for every phase.
pub(crate) fn settings(base_url: String, timeout: Duration) -> ProviderSettings {
    ProviderSettings {
        vendor: None,
        dialect: Dialect::OpenAi,
        base_url,
        credentials: Vec::new(),
        naming: CredentialNamer { key: Secret::new([7; 16]), node: 1 },
        auth: None,
        headers: Vec::new(),
        timeouts: Timeouts { connect: timeout, first_byte: timeout, idle: timeout, total: timeout },
    }
}

/// Returns a chat request without headers or a deadline.
pub(crate) fn attempt(wording: Wording) -> Attempt {
    Attempt {
        method: http::Method::POST,
        operation: Operation::Chat,
        credential: 0,
        headers: http::HeaderMap::new(),
        wording,
        deadline: MonoTime::NEVER,
        permit: Arc::new(Unconditional),
        seal: None,
    }
}
