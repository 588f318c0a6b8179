//! The outcomes of commands. Every replica computes the same one, including a rejection.

use crate::ObjectId;
use quorate_domain::{ClusterId, KeyId, Name, Revision, Span};
use serde::{Deserialize, Serialize};

/// The outcome of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// All changes were applied. The changed objects have this revision. If nothing changed, it is the
    /// catalogue's previous revision.
    Applied {
        /// The revision of the catalogue.
        revision: Revision,
    },
    /// The command was rejected and changed nothing.
    Rejected(Rejection),
}

/// The reason why the catalogue rejected a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The first command must be [`crate::Command::Found`].
    #[error("the cluster is not initialised yet")]
    NotFounded,
    /// A cluster can be initialised only once.
    #[error("the cluster is already initialised, as {cluster}")]
    AlreadyFounded {
        /// Its id.
        cluster: ClusterId,
    },
    /// The command has too many changes.
    #[error("{count} changes in one command, at most {max} are allowed")]
    TooManyChanges {
        /// The number of changes.
        count: u64,
        /// The limit.
        max: u64,
    },
    /// The object to change does not exist.
    #[error("there is no {object}")]
    Missing {
        /// The object.
        object: ObjectId,
    },
    /// The object to create already exists.
    #[error("{object} already exists")]
    AlreadyExists {
        /// The object.
        object: ObjectId,
    },
    /// Another command changed the object first.
    #[error("{object} is now at revision {actual}, but the change expected revision {expected}")]
    Changed {
        /// The object.
        object: ObjectId,
        /// The revision that the change required.
        expected: Revision,
        /// The object's current revision.
        actual: Revision,
    },
    /// The object refers to one that does not exist.
    #[error("{object} refers to {missing}, which does not exist{}", provider_hint(object, missing))]
    Dangling {
        /// The object.
        object: ObjectId,
        /// The missing object.
        missing: ObjectId,
    },
    /// Another object still refers to the one to delete.
    #[error("{object} is still used by {by}")]
    StillUsed {
        /// The object.
        object: ObjectId,
        /// The first referring object that was found.
        by: ObjectId,
    },
    /// The team, user and organisation of an owner lead to different organisations.
    #[error("{object} would belong to two organisations, {one} and {other}")]
    TwoOrganisations {
        /// A key or a user.
        object: ObjectId,
        /// The first organisation.
        one: Name,
        /// The second organisation.
        other: Name,
    },
    /// The provider has too many extra headers.
    #[error("provider {provider} has more than {max} extra headers")]
    TooManyHeaders {
        /// The provider.
        provider: Name,
        /// The limit.
        max: u64,
    },
    /// A timeout or an interval is zero, which would let no request through.
    #[error("provider {provider} has a timeout of zero")]
    NoTime {
        /// The provider.
        provider: Name,
    },
    /// `***` stands for a stored value, and there is none.
    #[error("provider {provider} has no stored value for the mask *** to keep")]
    NothingBehindMask {
        /// The provider.
        provider: Name,
    },
    /// The context window is zero, or smaller than the output limit.
    #[error("model {model} needs context_tokens above zero and not below output_tokens_max")]
    ContextTooSmall {
        /// The model.
        model: Name,
    },
    /// The route has no target, or too many targets or fallbacks.
    #[error("route {route} needs 1 to {max} targets")]
    TargetCount {
        /// The route.
        route: Name,
        /// The limit.
        max: u64,
    },
    /// The route has the same model as two targets.
    #[error("route {route} has model {model} twice")]
    TargetTwice {
        /// The route.
        route: Name,
        /// The model.
        model: Name,
    },
    /// All weights are zero, so the strategy could choose no first target.
    #[error("route {route} balances requests between targets, but every weight is zero")]
    NoWeight {
        /// The route.
        route: Name,
    },
    /// The new key has already expired.
    #[error("key {key} has an expiry time that has already passed")]
    ExpiredAtBirth {
        /// The key.
        key: KeyId,
    },
    /// A revoked key cannot be changed.
    #[error("key {key} is revoked")]
    KeyRevoked {
        /// The key.
        key: KeyId,
    },
    /// The previous secret would stay valid for so long that the rotation would be pointless.
    #[error("an overlap of {} ms is too long, at most {} ms are allowed", .overlap.millis(), .max.millis())]
    OverlapTooLong {
        /// The requested overlap.
        overlap: Span,
        /// The limit.
        max: Span,
    },
    /// The change would leave no permanent admin key to manage the cluster with.
    #[error("key {key} is the last admin key that does not expire")]
    LastAdminKey {
        /// The key.
        key: KeyId,
    },
    /// The model has a bound for audio, but no rate for it.
    #[error("model {model} has media_tokens_max.audio and needs price.audio_input")]
    NoPriceOfSound {
        /// The model.
        model: Name,
    },
    /// The shadow percentage is 0 or above 100.
    #[error("the shadow percent of route {route} must be 1 to 100")]
    ShadowPercent {
        /// The route.
        route: Name,
    },
    /// The object breaks another rule.
    #[error("{object}: {problem}")]
    Invalid {
        /// The object.
        object: ObjectId,
        /// The field and the rule.
        problem: String,
    },
}

impl Rejection {
    /// Returns the object whose change was rejected. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn object(&self) -> Option<ObjectId> {
        match self {
            Self::Missing { object }
            | Self::AlreadyExists { object }
            | Self::Changed { object, .. }
            | Self::Dangling { object, .. }
            | Self::StillUsed { object, .. }
            | Self::TwoOrganisations { object, .. }
            | Self::Invalid { object, .. } => Some(object.clone()),
            Self::TooManyHeaders { provider, .. }
            | Self::NoTime { provider }
            | Self::NothingBehindMask { provider } => Some(ObjectId::Provider(provider.clone())),
            Self::ContextTooSmall { model } | Self::NoPriceOfSound { model } => {
                Some(ObjectId::Model(model.clone()))
            }
            Self::TargetCount { route, .. }
            | Self::TargetTwice { route, .. }
            | Self::NoWeight { route }
            | Self::ShadowPercent { route } => Some(ObjectId::Route(route.clone())),
            Self::ExpiredAtBirth { key } | Self::KeyRevoked { key } | Self::LastAdminKey { key } => {
                Some(ObjectId::Key(*key))
            }
            Self::NotFounded
            | Self::AlreadyFounded { .. }
            | Self::TooManyChanges { .. }
            | Self::OverlapTooLong { .. } => None,
        }
    }
}

/// Returns a hint for a missing route target of the form `PROVIDER/MODEL`, and otherwise an empty string.
///
/// Such a model is created with the route if its provider has a known vendor, so the provider is the likely
/// mistake.
fn provider_hint(object: &ObjectId, missing: &ObjectId) -> String {
    let (ObjectId::Route(_), ObjectId::Model(model)) = (object, missing) else { return String::new() };
    let Some((provider, _)) = model.as_str().split_once('/') else { return String::new() };
    format!("; if this is PROVIDER/MODEL, check that provider {provider} exists and has a `vendor`")
}
