//! A provider's pool of credentials, over which its requests are spread.

use crate::{Credential, CredentialError};
use serde::de::value::SeqAccessDeserializer;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

/// A provider's 1 to 32 credentials. One is written as a string, and several as a list of strings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CredentialPool(Vec<Credential>);

/// The error for a pool that is empty or too large.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a provider must have 1 to {LENGTH_MAX} credentials")]
pub struct CredentialPoolError;

const LENGTH_MAX: usize = 32;

impl CredentialPool {
    /// Creates a pool.
    ///
    /// # Errors
    /// There are no credentials, or too many.
    pub fn new(credentials: Vec<Credential>) -> Result<Self, CredentialPoolError> {
        if (1..=LENGTH_MAX).contains(&credentials.len()) {
            Ok(Self(credentials))
        } else {
            Err(CredentialPoolError)
        }
    }

    /// Returns the credentials in their configured order.
    pub fn iter(&self) -> impl Iterator<Item = &Credential> {
        self.0.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Credential> {
        self.0.iter_mut()
    }

    /// Returns the form for display. In a pool of several, masks are numbered: `***2` is the second
    /// credential.
    #[must_use]
    pub fn masked(&self) -> Self {
        match self.0.as_slice() {
            [one] => Self(vec![one.masked()]),
            all => Self((1..).zip(all).map(|(number, one)| one.masked_as(number)).collect()),
        }
    }

    /// Replaces each mask with the credential that it stands for in the previous pool. Returns `None` if one
    /// is missing there.
    pub(crate) fn unmasked(self, before: Option<&Self>) -> Option<Self> {
        let unmasked = |credential: Credential| match credential.mask_position() {
            Some(number) => before?.0.get(number.checked_sub(1)?).cloned(),
            None => Some(credential),
        };
        self.0.into_iter().map(unmasked).collect::<Option<_>>().map(Self)
    }
}

impl From<Credential> for CredentialPool {
    fn from(credential: Credential) -> Self {
        Self(vec![credential])
    }
}

/// Writes a single credential as a string in human-readable formats. Binary formats always get a list.
impl Serialize for CredentialPool {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self.0.as_slice() {
            [one] if out.is_human_readable() => one.serialize(out),
            all => all.serialize(out),
        }
    }
}

impl<'de> Deserialize<'de> for CredentialPool {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let credentials = if input.is_human_readable() {
            input.deserialize_any(OneOrMany)?
        } else {
            Vec::deserialize(input)?
        };
        Self::new(credentials).map_err(D::Error::custom)
    }
}

/// A visitor that accepts a string or a list of strings.
struct OneOrMany;

impl<'de> Visitor<'de> for OneOrMany {
    type Value = Vec<Credential>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a credential or a list of them")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        Credential::parse(text).map(|one| vec![one]).map_err(|error: CredentialError| E::custom(error))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Self::Value, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn pool(written: Value) -> CredentialPool {
        serde_json::from_value(written).unwrap()
    }

    #[test]
    fn one_credential_is_a_text_and_several_are_a_list() {
        for written in [json!("sk-a"), json!("${env:A}"), json!(["${env:A}", "sk-b"])] {
            assert_eq!(json!(pool(written.clone())), written);
        }
        assert_eq!(pool(json!(["sk-a"])), pool(json!("sk-a")));
        let error = |written| serde_json::from_value::<CredentialPool>(written).unwrap_err().to_string();
        assert_eq!(error(json!([])), "a provider must have 1 to 32 credentials");
        assert!(error(json!(["a", "${vault:x}"])).starts_with("a reference is written"));
        assert!(error(json!(7)).contains("expected a credential or a list of them"));
    }

    #[test]
    fn numbered_masks_keep_individual_credentials() {
        let before = pool(json!(["sk-a", "${env:B}", "sk-c"]));
        assert_eq!(json!(before.masked()), json!(["***1", "${env:B}", "***3"]));
        let written = |written| pool(written).unmasked(Some(&before));
        assert_eq!(written(json!(["***3", "sk-new"])), Some(pool(json!(["sk-c", "sk-new"]))));
        assert_eq!(
            written(json!("***")),
            Some(pool(json!("sk-a"))),
            "a mask without a number keeps the first credential"
        );
        assert_eq!([written(json!("***4")), written(json!("***0"))], [None, None]);
        assert_eq!(pool(json!("***")).unmasked(None), None);
        assert_eq!(pool(json!("sk-a")).unmasked(None), Some(pool(json!("sk-a"))));
    }
}
