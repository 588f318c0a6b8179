//! The cloud authentication methods that a provider can be configured with.

/// How a provider is told who we are, where its `credential` is not simply what it wants to see.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Auth {
    /// Requests are signed by AWS Signature Version 4.
    Aws {
        /// Where the provider is.
        region: String,
        /// What it is called in signatures.
        service: String,
        /// The role in which it is asked.
        role: Option<AwsRole>,
    },
    /// Google's access tokens.
    Google,
    /// Access tokens of Microsoft Entra.
    Entra {
        /// The directory; as the environment says, if it is missing.
        tenant: Option<String>,
        /// The application or the identity; as the environment says, if it is missing.
        client_id: Option<String>,
        /// What the token is good for; models of Azure, if it is missing.
        scope: Option<String>,
    },
}

/// A role to be assumed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AwsRole {
    /// Its ARN.
    pub arn: String,
    /// What the owner of the role wants to be told with it.
    pub external_id: Option<String>,
}
