//! The ways in which a vendor can differ from its dialect: request fields and URL paths.

/// One thing about a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldDifference {
    /// The vendor calls the first field by the second name.
    Calls(&'static str, &'static str),
    /// It does not have the field, or pays no heed to it.
    Lacks(&'static str),
    /// It has the field, but not with this word in its value.
    LacksWord(&'static str, &'static str),
}

/// Where a vendor takes requests, below its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathStyle {
    /// Where the dialect has them.
    OfDialect,
    /// Below the model, which is a deployment of the operator's there, with the version behind.
    Deployments,
    /// At the model; that the body is for this cloud stands in the place of the model's name.
    RawPredict,
    /// Where the dialect has them, but for embeddings, which are predictions there.
    Predict,
}
