//! A request body prepared for one provider, and whether it is in the internal or the native format.

use bytes::Bytes;
use std::borrow::Cow;

/// The body of a request for one provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpstreamBody {
    /// As it is to be sent, or to be translated.
    pub body: Bytes,
    /// Where it goes below the provider's base URL, if it is in the provider's own words, because its client speaks as the provider does.
    pub own_path: Option<Cow<'static, str>>,
    /// Fields that the provider has no word for.
    pub ignored: Vec<String>,
    /// Whether nobody here reads the answer.
    pub is_unread: bool,
    /// What follows the body, if it is in pieces because it is too long to be copied.
    pub rest: Vec<Bytes>,
    /// The model that the body names, if that is a form: some vendors want it in the path.
    pub form_model: Option<String>,
}

/// Whose words a client and its provider have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyFormat {
    /// OpenAI's, which everything here speaks.
    OpenAis,
    /// The provider's own, because its client speaks as it does. The client wants its answer in them, too.
    Providers,
    /// The same, and nobody between the two reads them.
    Unread,
}

impl UpstreamBody {
    /// In the words that everything here speaks.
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

    /// In the provider's own words, for this path.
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

    /// The same in pieces.
    #[must_use]
    pub fn native_chunks(pieces: Vec<Bytes>, path: Cow<'static, str>) -> Self {
        let mut pieces = pieces.into_iter();
        let first = pieces.next().unwrap_or_default();
        Self { rest: pieces.collect(), ..Self::native(first, path) }
    }

    /// The same of a request whose answer nobody here reads.
    #[must_use]
    pub fn opaque(self) -> Self {
        Self { is_unread: true, ..self }
    }

    /// Whose words it has.
    #[must_use]
    pub const fn format(&self) -> BodyFormat {
        match (&self.own_path, self.is_unread) {
            (_, true) => BodyFormat::Unread,
            (Some(_), false) => BodyFormat::Providers,
            (None, false) => BodyFormat::OpenAis,
        }
    }
}
