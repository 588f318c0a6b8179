//! The words that the clouds' meters add to a model's name, abbreviate or leave out. Each list is separated
//! by spaces.

/// The classes of output tokens. Like [`CLASSES`], they end a name.
pub(super) const OUTPUTS: &str = "output outp outpt opt out";
/// The other classes of tokens, and their unit.
pub(super) const CLASSES: &str =
    "input inp inpt cache cached caching cach cchd ccchd cd ch uncached token tokens tkn count";
/// Words that end a name in a sentence. Azure also abbreviates input as `in`.
pub(super) const PREPOSITIONS: &str = "for in of on per with";
/// Where a deployment runs.
pub(super) const ZONES: &str = "global glbl gl regional regnl rgnl regn rg data zone dzone dzn dz";
/// Tiers, lengths of context and units, which never tell two models apart.
pub(super) const TERMS: &str = "batch flex priority pp standard std dev mantle latency optimized ga \
    short shortco shco long longco loco 128k 1k 1m prompt completion model unit units second seconds pages";
/// The makers that either side may name or leave out.
pub(super) const MAKERS: &str = "amazon anthropic cohere google meta nvidia openai writer";
/// The families that Azure names in the product and leaves out of the meter, as in `5.4 inp Gl`.
pub(super) const FAMILIES: &str = "gpt grok deepseek kimi llama mistral qwen mai flux cohere fw";
/// Words that make another model wherever they stand: a fine-tuned one, or one that Fireworks hosts.
pub(super) const MARKS: &str = "ft fw";
/// What tokens can stand for.
pub(super) const MODALITIES: &str = "text audio image video";
/// Words in the names of models that have a meter for each modality.
pub(super) const MEDIA: &str = "audio image imagen dall realtime live transcribe tts sonic omni embed";

/// Words that the meters of a model may add, after a word of that model.
pub(super) const ADDED: &[(&str, &str)] =
    &[("dall", "hd highres lowres"), ("image", "native generate"), ("gemini", "non")];
/// Words of a model that its meters may leave out, after another of its words.
pub(super) const OMITTED: &[(&str, &str)] =
    &[("grok", "non reasoning"), ("embed", "v"), ("rerank", "v"), ("live", "native"), ("minimax", "m")];

/// Other spellings, each with what it stands for. An underscore marks a letter that follows a digit.
pub(super) const SPELLINGS: &[(&str, &str)] = &[
    ("aud", "audio"),
    ("custom", "ft"),
    ("d", "diarize"),
    ("ds", "deepseek"),
    ("embedding", "embed"),
    ("embeddings", "embed"),
    ("fireworks", "fw"),
    ("generation", "generate"),
    ("images", "image"),
    ("img", "image"),
    ("mm", "mistral medium"),
    ("mn", "mini"),
    ("omini", "_o mini"),
    ("prvw", "preview"),
    ("rt", "realtime"),
    ("sp", "speciale"),
    ("tcrb", "transcribe"),
    ("trscb", "transcribe"),
    ("tuned", "ft"),
    ("txt", "text"),
];

/// Returns whether one of the lists has a word.
pub(super) fn is_in(lists: &[&str], word: &str) -> bool {
    lists.iter().any(|list| list.split(' ').any(|it| it == word))
}

/// Returns every word that a meter may join to another.
pub(super) fn all() -> impl Iterator<Item = &'static str> {
    let lists = [OUTPUTS, CLASSES, ZONES, TERMS, MAKERS, MODALITIES, MEDIA];
    lists.into_iter().flat_map(|list| list.split(' ')).chain(SPELLINGS.iter().map(|(short, _)| *short))
}
