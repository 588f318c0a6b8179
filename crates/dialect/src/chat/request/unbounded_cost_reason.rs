//! The reasons why a request's cost can have no upper bound.

/// The reason why a request has no cost bound, and so cannot run under a hard budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unbounded {
    /// The request contains images, and the model has no bound for them.
    #[error("the request contains images, and the model has no token bound for an image")]
    Image,
    /// The request contains audio, and the model has no bound for it.
    #[error("the request contains audio, and the model has no token bound for audio")]
    Audio,
    /// The request contains files, and the model has no bound for them.
    #[error("the request contains files, and the model has no token bound for a file")]
    File,
    /// The request contains a part or a tool of an unknown type.
    #[error("the request contains a message part or a tool of a type whose cost is not known")]
    UnknownPart,
    /// The request enables a separately billed feature, such as a web search.
    #[error("the request asks for a web search or a plugin, whose cost is not bounded")]
    PaidExtras,
    /// Neither the request nor the model has an output limit.
    #[error("the request has no output limit, and the model has no output_tokens_max")]
    NoOutputLimit,
    /// The request is billed by images, characters or seconds, and the model has no price for them.
    #[error(
        "the request is not billed by text tokens, and the model lacks the price it needs: per_image or \
         image_output for images, per_character or audio_output for speech, per_second or audio_input for \
         transcription"
    )]
    NotByTokens,
    /// The gateway passes the request and its response through without reading them.
    #[error(
        "a pass-through request cannot be counted against the budgets of its key or its provider, unless the provider lists its path with a price (and with tokens_max, for a budget of tokens)"
    )]
    PassedThrough,
    /// The request asks for output other than text.
    #[error("the request asks for output other than text, whose cost is not bounded")]
    AudioOutput,
    /// A realtime session uses a model without audio prices.
    #[error("the model has no audio prices (audio_input and audio_output), which a realtime session needs")]
    NoPriceOfSound,
    /// The session requests input transcription, which another model performs at its own price.
    #[error("input transcription uses another model, whose cost is not bounded")]
    Transcription,
    /// The provider stores the request's instructions and tools.
    #[error("a prompt stored at the provider can contain anything, so its cost is not bounded")]
    StoredPrompt,
    /// The session started before a budget applied to it, so its usage was not tracked.
    #[error("the session began without a budget, and one now applies: start a new session")]
    BegunWithoutBudget,
    /// The request uses a hosted tool whose calls it cannot limit.
    #[error("the provider runs a tool or a model without a limit on its calls, whose cost is not bounded")]
    UnlimitedCalls,
    /// The request has a field that the gateway does not know, and its key rejects unknown fields.
    #[error(
        "the request has a field whose cost is not known, and its key sets bounds.unknown_fields to refuse"
    )]
    UnknownField,
    /// The request asks for a more expensive service tier for which the model has no price.
    #[error(
        "the request asks for a service tier whose cost is not known for this model (price.service_tiers)"
    )]
    UnpricedTier,
    /// The request is billed by tokens, and the model has only a price per image, second, character or
    /// search.
    #[error(
        "the request is billed by tokens, and the model has no price for them (price.input, price.output)"
    )]
    NoTokenPrice,
}
