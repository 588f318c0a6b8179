//! Proves to a provider who we are, where that takes more than a fixed value in a header.
//!
//! An [`Issuer`] gets a proof: from this node's environment and files, and from whoever issues tokens. A [`Keeper`] holds it and
//! renews it ahead of its end. A [`Proof`] is put into each request at the last moment.

mod aws;
mod aws_sigv4;
mod credential_refresher;
mod entra;
mod env_files_and_http;
mod error;
mod google;
mod jwt;
mod oauth_token;
mod s3_signer;

use aws::{Aws, session_name};
use aws_sigv4::{AwsKeys, BodyDigest, Scope};
use bytes::Bytes;
pub(crate) use credential_refresher::Keeper;
use entra::Entra;
pub(crate) use env_files_and_http::Surroundings;
pub use error::AuthError;
use google::Google;
use http::header::{AUTHORIZATION, HeaderValue};
use http::{HeaderMap, Method};
use quorate_domain::{LogTime, Name, Secret};
use reqwest::Url;
pub use s3_signer::S3Signer;
use std::sync::Arc;
use std::time::Duration;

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

/// What proves who we are.
#[derive(Clone, Debug)]
pub(crate) enum Proof {
    /// Sent along.
    Token(HeaderValue),
    /// Signs each request.
    Keys(Arc<(AwsKeys, Scope)>),
}

/// A proof, and for how long it is good; for ever, if nobody says so.
#[derive(Debug)]
struct Issued {
    proof: Proof,
    lasts: Option<Duration>,
}

/// Where proofs come from.
enum Issuer {
    Aws(Aws),
    Google(Google),
    Entra(Entra),
}

impl Keeper {
    /// Keeps what proves us to a provider. Its credential is what the issuer is told, rather than the provider.
    pub(crate) fn of(
        provider: &Name,
        auth: &Auth,
        credential: Option<&Secret<String>>,
        surroundings: &Surroundings,
    ) -> Self {
        let credential = credential.cloned();
        let issuer = match auth.clone() {
            Auth::Aws { region, service, role } => Issuer::Aws(Aws {
                session: session_name(provider),
                scope: Scope { region, service },
                role,
                credential,
            }),
            Auth::Google => Issuer::Google(Google { credential }),
            Auth::Entra { tenant, client_id, scope } => {
                let scope = scope.unwrap_or_else(|| entra::SCOPE.to_owned());
                Issuer::Entra(Entra { tenant, client_id, scope, credential })
            }
        };
        Self::new(provider.clone(), issuer, surroundings.clone())
    }
}

impl Issuer {
    async fn issue(&self, surroundings: &Surroundings) -> Result<Issued, AuthError> {
        match self {
            Self::Aws(aws) => aws.issue(surroundings).await,
            Self::Google(google) => google.issue(surroundings).await,
            Self::Entra(entra) => entra.issue(surroundings).await,
        }
    }
}

impl Proof {
    /// Puts it into the headers of a request that is otherwise complete.
    pub(crate) fn add_to<'b>(
        &self,
        headers: &mut HeaderMap,
        (method, url): (&Method, &Url),
        body: impl Iterator<Item = &'b Bytes>,
        at: LogTime,
    ) {
        match self {
            Self::Token(token) => {
                headers.insert(AUTHORIZATION, token.clone());
            }
            Self::Keys(keys) => {
                let (keys, scope) = &**keys;
                let body = BodyDigest::of(body.map(Bytes::as_ref));
                keys.sign(scope, at, (method, url, body), headers);
            }
        }
    }
}
