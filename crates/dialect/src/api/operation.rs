//! The operations that a client can ask for, such as chat or embeddings, and their paths.

use super::client_api::ClientApi;

/// What a client asks a provider to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// Continue a conversation.
    Chat,
    /// Continue a text.
    Completions,
    /// Turn text into vectors.
    Embeddings,
    /// Judge whether something is harmful.
    Moderations,
    /// Order texts by how well they answer a question.
    Rerank,
    /// Make pictures.
    Images,
    /// Read a text aloud.
    Speech,
    /// Write down what is said.
    Transcriptions,
    /// Write it down in English.
    Translations,
    /// Change pictures.
    ImageEdits,
    /// Make pictures like another one.
    ImageVariations,
}

impl Operation {
    /// Every operation.
    pub const ALL: [Self; 11] = [
        Self::Chat,
        Self::Completions,
        Self::Embeddings,
        Self::Moderations,
        Self::Rerank,
        Self::Images,
        Self::Speech,
        Self::Transcriptions,
        Self::Translations,
        Self::ImageEdits,
        Self::ImageVariations,
    ];

    /// Where OpenAI's API has it, and what is compatible with that: below `/v1`.
    #[must_use]
    pub const fn path(self) -> &'static str {
        match self {
            Self::Chat => "chat/completions",
            Self::Completions => "completions",
            Self::Embeddings => "embeddings",
            Self::Moderations => "moderations",
            Self::Rerank => "rerank",
            Self::Images => "images/generations",
            Self::Speech => "audio/speech",
            Self::Transcriptions => "audio/transcriptions",
            Self::Translations => "audio/translations",
            Self::ImageEdits => "images/edits",
            Self::ImageVariations => "images/variations",
        }
    }

    /// What clients speak at that path.
    #[must_use]
    pub const fn client_api(self) -> ClientApi {
        match self {
            Self::Chat | Self::Embeddings | Self::Moderations | Self::Rerank => ClientApi::OpenAi,
            Self::Completions => ClientApi::Completions,
            Self::Images
            | Self::Speech
            | Self::Transcriptions
            | Self::Translations
            | Self::ImageEdits
            | Self::ImageVariations => ClientApi::OpenAiEvents,
        }
    }

    /// Whether it comes with files, in a form, and not in JSON.
    #[must_use]
    pub const fn takes_form(self) -> bool {
        match self {
            Self::Transcriptions | Self::Translations | Self::ImageEdits | Self::ImageVariations => true,
            Self::Chat
            | Self::Completions
            | Self::Embeddings
            | Self::Moderations
            | Self::Rerank
            | Self::Images
            | Self::Speech => false,
        }
    }
}
