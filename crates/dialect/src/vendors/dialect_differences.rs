//! The ways in which a vendor can differ from its dialect: request fields and URL paths.

/// A difference between a vendor and its dialect in one request field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldDifference {
    /// The vendor uses the second name for the first field.
    Calls(&'static str, &'static str),
    /// The vendor rejects or ignores the field.
    Lacks(&'static str),
    /// The vendor supports the field, but not with this string in its value.
    LacksWord(&'static str, &'static str),
}

/// The layout of a vendor's URL paths below its base URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathStyle {
    /// The dialect's own paths.
    OfDialect,
    /// Azure's deployments: `deployments/{model}/` precedes the path, and `api-version` is in the query.
    Deployments,
    /// Claude on Vertex AI: the model is in the path, and `anthropic_version` replaces it in the body.
    RawPredict,
    /// Gemini on Vertex AI: the dialect's paths, except that embeddings use `:predict`.
    Predict,
}
