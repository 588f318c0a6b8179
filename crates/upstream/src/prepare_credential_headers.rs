//! Prepares the headers and the refresher for each of a provider's credentials that resolves on this node.

use crate::cloud_auth::{AuthContext, CredentialRefresher};
use crate::{CredentialError, ProviderSettings, ProviderUnusable};
use http::header::{ACCEPT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use quorate_dialect::Vendor;
use quorate_domain::{CredentialId, Name, Secret};

/// One credential, ready to be sent with requests.
pub(crate) struct PreparedCredential {
    /// The credential's index in the catalogue's list.
    pub(crate) index: usize,
    pub(crate) id: CredentialId,
    /// Every header that does not depend on the request.
    pub(crate) headers: HeaderMap,
    /// The source of temporary credentials, if the provider uses cloud authentication.
    pub(crate) refresher: Option<CredentialRefresher>,
}

impl ProviderSettings {
    /// Prepares each credential that resolves on this node, and fails if none does. If the provider has
    /// several, each unusable one is logged.
    pub(crate) fn prepare_credentials(
        &self,
        provider: &Name,
        vendor: Option<&Vendor>,
        context: &AuthContext,
    ) -> Result<Vec<PreparedCredential>, ProviderUnusable> {
        if self.credentials.is_empty() {
            return Ok(vec![self.prepare_credential(provider, vendor, (0, None), context)?]);
        }
        let (mut prepared, mut missing) = (Vec::new(), None);
        for (index, credential) in self.credentials.iter().enumerate() {
            match self.prepare_credential(provider, vendor, (index, Some(credential)), context) {
                Ok(usable) => prepared.push(usable),
                Err(unusable) => {
                    if self.credentials.len() > 1 {
                        let credential = label(index, self.credentials.len());
                        tracing::error!(%provider, credential, %unusable, "a credential cannot be used from this node");
                    }
                    missing = Some(unusable);
                }
            }
        }
        match missing {
            Some(unusable) if prepared.is_empty() => Err(unusable),
            Some(_) | None => Ok(prepared),
        }
    }

    fn prepare_credential(
        &self,
        provider: &Name,
        vendor: Option<&Vendor>,
        (index, credential): (usize, Option<&Secret<String>>),
        context: &AuthContext,
    ) -> Result<PreparedCredential, ProviderUnusable> {
        let unusable = |source| ProviderUnusable::Credential { provider: provider.clone(), source };
        let value = credential.map(|configured| context.credentials.resolve(configured)).transpose();
        let refresher =
            self.auth.as_ref().map(|auth| CredentialRefresher::spawn(provider, auth, credential, context));
        let value = match value {
            Ok(value) => value,
            // The refresher keeps trying to resolve it.
            Err(_) if refresher.is_some() => None,
            Err(source) => return Err(unusable(source)),
        };
        let id = self.naming.name(provider, value.as_ref(), refresher.is_some());
        let sent = value.filter(|_| refresher.is_none());
        let headers = self.request_headers(provider, vendor, sent.as_ref(), context)?;
        Ok(PreparedCredential { index, id, headers, refresher })
    }

    /// Returns the headers that do not depend on the request.
    fn request_headers(
        &self,
        provider: &Name,
        vendor: Option<&Vendor>,
        credential: Option<&Secret<String>>,
        context: &AuthContext,
    ) -> Result<HeaderMap, ProviderUnusable> {
        let unusable = |source| ProviderUnusable::Credential { provider: provider.clone(), source };
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        // Without this a provider may compress its response, and the usage in it could not be read.
        headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        if let Some(credential) = credential {
            let vendors_own = vendor.and_then(|vendor| vendor.credential);
            let (header, prefix) = vendors_own.unwrap_or_else(|| self.dialect.credential());
            let value = Secret::new(format!("{prefix}{}", credential.expose()));
            headers.insert(HeaderName::from_static(header), secret_value(&value).map_err(unusable)?);
        }
        for (name, value) in &self.headers {
            let header = name
                .parse::<HeaderName>()
                .map_err(|_| ProviderUnusable::Header { provider: provider.clone(), header: name.clone() })?;
            let value = context.credentials.resolve(value).map_err(unusable)?;
            headers.insert(header, secret_value(&value).map_err(unusable)?);
        }
        Ok(headers)
    }
}

/// Formats a credential's position for display, such as `2 of 3`.
pub(crate) fn label(index: usize, count: usize) -> String {
    format!("{} of {}", index + 1, count.max(1))
}

/// Returns a header value that `Debug` does not print and HTTP/2 does not index.
fn secret_value(value: &Secret<String>) -> Result<HeaderValue, CredentialError> {
    let mut header =
        HeaderValue::from_bytes(value.expose().as_bytes()).map_err(|_| CredentialError::NotAHeaderValue)?;
    header.set_sensitive(true);
    Ok(header)
}
