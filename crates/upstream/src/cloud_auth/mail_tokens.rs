//! Obtains the access tokens with which a mail server's client logs in (XOAUTH2).

use super::TemporaryCredential;
use super::entra::Entra;
use super::env_files_and_http::AuthContext;
use super::error::{AuthError, Fault};
use super::google::Google;
use quorate_domain::Secret;
use std::fmt;

const EXCHANGE_SCOPE: &str = "https://outlook.office365.com/.default";

/// The service that issues a mail server's tokens.
#[derive(Clone, Debug)]
pub enum MailIssuer {
    /// Google. The secret is the content of a credential file.
    Google,
    /// Microsoft Entra. The secret is an application's.
    Entra {
        /// The directory, or `None` for that of the node's environment.
        tenant: Option<String>,
        /// The application, or `None` for that of the node's environment.
        client_id: Option<String>,
        /// The token's scope, or `None` for that of Exchange Online.
        scope: Option<String>,
    },
}

/// A source of tokens. It caches none, because emails are rare.
#[derive(Clone)]
pub struct MailTokens {
    issuer: MailIssuer,
    context: AuthContext,
}

impl MailTokens {
    pub(crate) const fn new(issuer: MailIssuer, context: AuthContext) -> Self {
        Self { issuer, context }
    }

    /// Exchanges a secret for a token with which `mailbox` logs in.
    ///
    /// # Errors
    /// The secret is malformed, or the service does not issue a token.
    pub async fn issue(&self, mailbox: &str, secret: &Secret<String>) -> Result<Secret<String>, AuthError> {
        let credential = Some(secret.clone());
        let issued = match self.issuer.clone() {
            MailIssuer::Google => Google { credential }.issue_for_mail(mailbox, &self.context).await?,
            MailIssuer::Entra { tenant, client_id, scope } => {
                let scope = scope.unwrap_or_else(|| EXCHANGE_SCOPE.to_owned());
                Entra { tenant, client_id, scope, credential }.issue(&self.context).await?
            }
        };
        let invalid = || Fault::InvalidResponse.at("the token for the mail server");
        let TemporaryCredential::Token { bearer, .. } = issued.credential else { return Err(invalid()) };
        let token = bearer.to_str().ok().and_then(|value| value.strip_prefix("Bearer "));
        token.map(|token| Secret::new(token.to_owned())).ok_or_else(invalid)
    }
}

impl fmt::Debug for MailTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MailTokens").field(&self.issuer).finish()
    }
}
