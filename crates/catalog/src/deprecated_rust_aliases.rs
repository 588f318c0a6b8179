//! Earlier public names, kept so that dependent code still compiles.

use crate::{
    ApiKey, ApiKeyText, Catalog, MalformedKey, ModelRequirements, ModelSpec, Owner, Prices, RouteSpec,
    StoredObjectRef, UnmetRequirement, UserSpec,
};
use quorate_domain::{KeyId, Name, PicoUsdPerToken, Subject};

#[doc(hidden)]
pub use crate::Attribution as Claim;
#[doc(hidden)]
pub use crate::AwsName as AwsWord;
#[doc(hidden)]
pub use crate::AwsNameError as AwsWordError;
#[doc(hidden)]
pub use crate::ModelRequirements as Needs;
#[doc(hidden)]
pub use crate::RequestAttributes as Described;
#[doc(hidden)]
pub use crate::StoredObjectKind as DepositKind;
#[doc(hidden)]
pub use crate::StoredObjectRef as Deposit;
#[doc(hidden)]
pub use crate::UnmetRequirement as Lack;

impl ApiKey {
    /// Forwards to [`ApiKey::can_expire`].
    #[deprecated(note = "renamed to `can_expire`")]
    #[must_use]
    pub const fn ends_by_itself(&self) -> bool {
        self.can_expire()
    }

    /// Forwards to [`ApiKey::may_serve_without_quorum`].
    #[deprecated(note = "renamed to `may_serve_without_quorum`")]
    #[must_use]
    pub fn may_go_on_without_quorum(&self) -> bool {
        self.may_serve_without_quorum()
    }
}

impl ApiKeyText {
    /// Forwards to [`ApiKeyText::id_from_random`].
    #[deprecated(note = "renamed to `id_from_random`")]
    #[must_use]
    pub const fn draw_id(random: u64) -> KeyId {
        Self::id_from_random(random)
    }

    /// Forwards to [`ApiKeyText::parse_id`].
    ///
    /// # Errors
    /// The same as [`ApiKeyText::parse_id`].
    #[deprecated(note = "renamed to `parse_id`")]
    pub fn id_in(text: &str) -> Result<KeyId, MalformedKey> {
        Self::parse_id(text)
    }
}

impl Catalog {
    /// Forwards to [`Catalog::owner_tag`].
    #[deprecated(note = "renamed to `owner_tag`")]
    #[must_use]
    pub fn mark_of(&self, key: &ApiKey) -> Option<String> {
        self.owner_tag(key)
    }

    /// Forwards to [`Catalog::owner_tags`].
    #[deprecated(note = "renamed to `owner_tags`")]
    pub fn marks_of<'a>(&'a self, key: &'a ApiKey) -> impl Iterator<Item = String> + 'a {
        self.owner_tags(key)
    }

    /// Forwards to [`Catalog::unseal`].
    #[deprecated(note = "renamed to `unseal`")]
    #[must_use]
    pub fn open(&self, sealed: &str, key: &ApiKey) -> Option<StoredObjectRef> {
        self.unseal(sealed, key)
    }

    /// Forwards to [`Catalog::end_user_organisation`].
    #[deprecated(note = "renamed to `end_user_organisation`")]
    #[must_use]
    pub fn serves_end_users_of<'a>(&'a self, key: &'a ApiKey) -> Option<&'a Name> {
        self.end_user_organisation(key)
    }

    /// Forwards to [`Catalog::subjects_of_provider`].
    #[deprecated(note = "renamed to `subjects_of_provider`")]
    #[must_use]
    pub fn subjects_at(&self, provider: &Name) -> Vec<Subject> {
        self.subjects_of_provider(provider)
    }
}

impl<'a> ModelRequirements<'a> {
    /// Forwards to [`ModelRequirements::is_empty`].
    #[deprecated(note = "renamed to `is_empty`")]
    #[must_use]
    pub fn are_none(&self) -> bool {
        self.is_empty()
    }

    /// Forwards to [`ModelRequirements::unmet_by`].
    #[deprecated(note = "renamed to `unmet_by`")]
    pub fn lacking_in(&self, model: &ModelSpec) -> impl Iterator<Item = UnmetRequirement<'a>> {
        self.unmet_by(model)
    }
}

impl Prices {
    /// Forwards to [`Prices::highest_input_rate`].
    #[deprecated(note = "renamed to `highest_input_rate`")]
    #[must_use]
    pub fn dearest_input(self) -> PicoUsdPerToken {
        self.highest_input_rate()
    }

    /// Forwards to [`Prices::highest_output_rate`].
    #[deprecated(note = "renamed to `highest_output_rate`")]
    #[must_use]
    pub fn dearest_output(self) -> PicoUsdPerToken {
        self.highest_output_rate()
    }

    /// Forwards to [`Prices::highest_audio_input_rate`].
    #[deprecated(note = "renamed to `highest_audio_input_rate`")]
    #[must_use]
    pub fn dearest_sound(self) -> PicoUsdPerToken {
        self.highest_audio_input_rate()
    }

    /// Forwards to [`Prices::highest_audio_output_rate`].
    #[deprecated(note = "renamed to `highest_audio_output_rate`")]
    #[must_use]
    pub fn dearest_speech(self) -> PicoUsdPerToken {
        self.highest_audio_output_rate()
    }
}

impl RouteSpec {
    /// Forwards to [`RouteSpec::without_prefix`].
    #[deprecated(note = "renamed to `without_prefix`")]
    #[must_use]
    pub fn rest_of<'a>(&self, requested: &'a str) -> Option<&'a str> {
        self.without_prefix(requested)
    }
}

impl UserSpec {
    /// Forwards to [`UserSpec::parents`].
    #[deprecated(note = "renamed to `parents`")]
    #[must_use]
    pub fn place(&self) -> Owner {
        self.parents()
    }
}
