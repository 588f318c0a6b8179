//! A request body prepared for one provider, and whether it is in the internal or the native format.

use bytes::Bytes;
use std::borrow::Cow;

/// The body of a request for one provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpstreamBody {
    /// The bytes to send, or to translate first.
    pub body: Bytes,
    /// The path below the provider's base URL. Set only if the body is already in the provider's format.
    pub own_path: Option<Cow<'static, str>>,
    /// The fields that were dropped because the provider lacks them.
    pub ignored: Vec<String>,
    /// Whether the gateway relays the response without decoding it.
    pub is_unread: bool,
    /// The chunks that follow `body`, if the request is too large to copy into one buffer.
    pub rest: Vec<Bytes>,
    /// The model for vendors that need it in the path, if the body is multipart or names the model behind a profile.
    pub form_model: Option<String>,
}

/// The format that a client and its provider share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyFormat {
    /// The internal format, which is OpenAI's.
    OpenAis,
    /// The provider's native format. The client uses it too, and expects the response in it.
    Providers,
    /// The provider's native format, relayed without decoding.
    Unread,
}

impl UpstreamBody {
    /// Creates a body in the internal format.
    #[must_use]
    pub const fn internal(body: Bytes) -> Self {
        Self {
            body,
            own_path: None,
            ignored: Vec::new(),
            is_unread: false,
            rest: Vec::new(),
            form_model: None,
        }
    }

    /// Creates a body in the provider's native format, to be sent to `path`.
    #[must_use]
    pub const fn native(body: Bytes, path: Cow<'static, str>) -> Self {
        Self {
            body,
            own_path: Some(path),
            ignored: Vec::new(),
            is_unread: false,
            rest: Vec::new(),
            form_model: None,
        }
    }

    /// Creates a native body from chunks, without copying them.
    #[must_use]
    pub fn native_chunks(chunks: Vec<Bytes>, path: Cow<'static, str>) -> Self {
        let mut chunks = chunks.into_iter();
        let first = chunks.next().unwrap_or_default();
        Self { rest: chunks.collect(), ..Self::native(first, path) }
    }

    /// Marks the response as one that the gateway relays without decoding.
    #[must_use]
    pub fn opaque(self) -> Self {
        Self { is_unread: true, ..self }
    }

    /// Returns the format of the body.
    #[must_use]
    pub const fn format(&self) -> BodyFormat {
        match (&self.own_path, self.is_unread) {
            (_, true) => BodyFormat::Unread,
            (Some(_), false) => BodyFormat::Providers,
            (None, false) => BodyFormat::OpenAis,
        }
    }
}
