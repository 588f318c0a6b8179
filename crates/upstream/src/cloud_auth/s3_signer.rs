//! Signs requests to S3-compatible storage, with fixed keys or with the node's AWS identity.

use super::aws_sigv4::{AwsKeys, BodyDigest, Scope};
use super::{Auth, AuthContext, AuthError, AwsRole, CredentialRefresher, TemporaryCredential};
use http::{HeaderMap, HeaderValue, Method};
use quorate_domain::{LogTime, Name, Secret};
use reqwest::Url;
use std::sync::Arc;

const SERVICE: &str = "s3";

/// The keys and the region of a bucket.
#[derive(Clone, Debug)]
pub struct S3Signer {
    keys: AwsKeys,
    scope: Scope,
}

/// The identity that writes to a bucket. It has the same sources as a provider's.
#[derive(Clone, Debug)]
pub struct S3Identity {
    /// The bucket's region.
    pub region: String,
    /// The role to assume.
    pub role: Option<AwsRole>,
    /// `ID:SECRET`, `ID:SECRET:SESSION` or `profile:NAME`. Without it, the node's own identity is used.
    pub credential: Option<Secret<String>>,
}

/// The keys of an [`S3Identity`], which are renewed before they expire.
pub struct S3Credentials(CredentialRefresher);

impl S3Signer {
    /// Creates a signer.
    #[must_use]
    pub fn new(region: String, key_id: String, secret: Secret<String>) -> Self {
        Self {
            keys: AwsKeys { id: key_id, secret, session: None },
            scope: Scope { region, service: SERVICE.to_owned() },
        }
    }

    /// Returns the headers that authenticate a request. Its path must have no percent escapes, because S3
    /// encodes those differently from other services.
    #[must_use]
    pub fn sign(&self, method: &Method, url: &Url, body: &[u8], now: LogTime) -> HeaderMap {
        let (digest, mut headers) = (BodyDigest::of([body]), HeaderMap::new());
        let hex =
            HeaderValue::from_bytes(digest.0.as_bytes()).expect("hexadecimal digits are legal in a header");
        headers.insert("x-amz-content-sha256", hex);
        self.keys.sign(&self.scope, now, (method, url, digest), &mut headers);
        headers
    }
}

impl S3Credentials {
    pub(crate) fn spawn(name: &Name, identity: S3Identity, context: &AuthContext) -> Self {
        let auth = Auth::Aws { region: identity.region, service: SERVICE.to_owned(), role: identity.role };
        Self(CredentialRefresher::spawn(name, &auth, identity.credential.as_ref(), context))
    }

    /// Returns a signer with the current keys.
    ///
    /// # Errors
    /// There are no valid keys, and the latest try to obtain them has just failed.
    pub async fn signer(&self) -> Result<S3Signer, Arc<AuthError>> {
        let TemporaryCredential::Keys(current) = self.0.current().await? else {
            unreachable!("AWS issues only keys")
        };
        let (keys, scope) = Arc::unwrap_or_clone(current);
        Ok(S3Signer { keys, scope })
    }
}
