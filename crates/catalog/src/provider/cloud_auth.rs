//! How a provider is told who we are, where its credential is not simply what it wants to see. No part of it is a secret: that is the
//! provider's credential, or is found by each node where it runs.

use crate::Text;
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Who vouches for us. Written as `"google"`, `{"aws": {"region": "eu-west-1"}}` or `{"entra": {}}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Auth {
    /// Requests are signed with keys of AWS. The credential is `ID:SECRET`; without one each node looks for its own.
    Aws(AwsAuth),
    /// Google gives out tokens. The credential is what a credential file says; without one each node looks for its own.
    Google,
    /// Microsoft Entra gives out tokens. The credential is an application's secret; without one each node looks for its own.
    Entra(EntraAuth),
}

/// What signatures of AWS are good for, and in which role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AwsAuth {
    /// Where the provider is.
    pub region: AwsWord,
    /// The service that is asked.
    #[serde(default = "AwsWord::bedrock")]
    pub service: AwsWord,
    /// The role that is assumed.
    #[serde(default)]
    pub role: Option<AwsRole>,
}

/// A role of AWS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AwsRole {
    /// Its ARN.
    pub arn: Text,
    /// What its owner wants to be told by those who assume it.
    #[serde(default)]
    pub external_id: Option<Text>,
}

/// Who we are in Microsoft Entra. What is missing is as the environment of each node says.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct EntraAuth {
    /// The directory.
    pub tenant: Option<Name>,
    /// The application, or the identity of the machine.
    pub client_id: Option<Name>,
    /// What tokens are good for; models of Azure, if it is missing.
    pub scope: Option<Text>,
}

/// A word by which AWS knows a region or a service: 1 to 64 lower-case letters, digits and hyphens.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
pub struct AwsWord(Arc<str>);

/// Why a text is no such word.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an AWS region or service name, such as eu-west-1 or bedrock")]
pub struct AwsWordError(String);

impl AwsWord {
    /// Reads a word.
    ///
    /// # Errors
    /// When it breaks the rule above.
    pub fn parse(text: &str) -> Result<Self, AwsWordError> {
        const LENGTH_MAX: usize = 64;
        let is_known = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        if text.is_empty() || text.len() > LENGTH_MAX || !text.bytes().all(is_known) {
            return Err(AwsWordError(text.chars().take(LENGTH_MAX).collect()));
        }
        Ok(Self(text.into()))
    }

    fn bedrock() -> Self {
        Self("bedrock".into())
    }

    /// The word itself.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for AwsWord {
    type Error = AwsWordError;

    fn try_from(text: String) -> Result<Self, AwsWordError> {
        Self::parse(&text)
    }
}

impl From<AwsWord> for String {
    fn from(word: AwsWord) -> Self {
        word.0.as_ref().to_owned()
    }
}

impl fmt::Debug for AwsWord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_is_one_word_that_cannot_lead_elsewhere() {
        assert_eq!(AwsWord::parse("eu-west-1").unwrap().as_str(), "eu-west-1");
        for text in ["", "EU", "eu west", "evil.example/", "a.b"] {
            assert!(AwsWord::parse(text).is_err(), "{text:?}");
        }
    }
}
