//! A response's id, model and creation time, for providers that do not report them.

use serde::Deserialize;

/// What is known of an answer before it comes. Some providers do not say it themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResponseMetadata {
    /// What it is called.
    pub id: String,
    /// The provider's name for the model.
    pub model: String,
    /// When it began, in seconds since 1970.
    pub created: u64,
}

impl ResponseMetadata {
    /// That of the answer to a request in OpenAI's dialect.
    #[must_use]
    pub fn of(request: &[u8], id: String, created: u64) -> Self {
        #[derive(Default, Deserialize)]
        struct Asked {
            #[serde(default)]
            model: String,
        }
        let Asked { model } = serde_json::from_slice(request).unwrap_or_default();
        Self { id, model, created }
    }
}

/// One of which only its beginning is known, in seconds since 1970.
impl From<u64> for ResponseMetadata {
    fn from(created: u64) -> Self {
        Self { created, ..Self::default() }
    }
}
