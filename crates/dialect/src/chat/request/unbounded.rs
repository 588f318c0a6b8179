//! The reasons why a request's cost can have no upper bound.

/// Why no bound can be given for a request, so that it cannot run under a hard budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unbounded {
    /// It holds images.
    #[error("the request holds images, and the model has no token bound for an image")]
    Image,
    /// It holds audio.
    #[error("the request holds audio, and the model has no token bound for audio")]
    Audio,
    /// It holds files.
    #[error("the request holds files, and the model has no token bound for a file")]
    File,
    /// It holds a part or a tool of a kind that is not known.
    #[error("the request holds a message part or a tool of a kind whose cost is not known")]
    UnknownPart,
    /// It asks the provider for something beyond the model, as a web search, at the provider's price.
    #[error("the request asks for a web search or a plugin, whose cost is not bounded")]
    PaidExtras,
    /// Nobody says how long its answer may get.
    #[error("the request has no limit of its answer, and the model has no output_tokens_max")]
    NoOutputLimit,
    /// It is billed by images, characters or seconds, and the model has no price for them.
    #[error(
        "the request is not billed by text tokens, and the model lacks the price it needs: per_image or \
         image_output for images, per_character or audio_output for speech, per_second or audio_input for \
         transcription"
    )]
    NotByTokens,
    /// Nobody here reads the request or its answer.
    #[error("a pass-through request cannot be counted against the budgets of its key or its provider")]
    PassedThrough,
    /// It asks for an answer other than text.
    #[error("the request asks for an answer other than text, whose cost is not bounded")]
    AudioOutput,
    /// A spoken conversation with a model whose sound has no price.
    #[error(
        "the model has no prices for sound (audio_input and audio_output), which a conversation may be made of"
    )]
    NoPriceOfSound,
    /// It wants what it says written down, by another model at that one's price.
    #[error("a transcription of the input is the work of another model, whose cost is not bounded")]
    Transcription,
    /// Its instructions and tools are kept by the provider.
    #[error("a prompt that the provider keeps may hold anything, so that its cost is not bounded")]
    StoredPrompt,
    /// The session began when nothing counted what it costs.
    #[error("the session began without a budget, and has one now: begin another")]
    BegunWithoutBudget,
    /// It uses a hosted tool whose calls the request cannot limit.
    #[error("the provider runs a tool without a limit on its calls, whose cost is not bounded")]
    UnlimitedCalls,
    /// It has a field that the gateway does not know, and its key refuses those.
    #[error(
        "the request has a field whose cost is not known, and its key sets bounds.unknown_fields to refuse"
    )]
    UnknownField,
    /// It asks for a dearer service tier for which the model has no price.
    #[error(
        "the request asks for a service tier whose cost is not known for this model (price.service_tiers)"
    )]
    UnpricedTier,
    /// It is billed by tokens, and the model has only a price per image, second, character or search.
    #[error(
        "the request is billed by tokens, and the model has no price for them (price.input, price.output)"
    )]
    NoTokenPrice,
}
