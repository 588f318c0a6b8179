//! The APIs in which clients can send requests.

/// An API that clients speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientApi {
    /// OpenAI's chat completions and embeddings.
    OpenAi,
    /// What else of OpenAI's APIs answers with events of its own: sound that is written down, pictures.
    OpenAiEvents,
    /// OpenAI's legacy completions.
    Completions,
    /// OpenAI's Responses API.
    Responses,
    /// Anthropic's Messages API.
    Anthropic,
    /// Google's Gemini API.
    Gemini,
}
