//! Who we are to a provider: one identity for each of its credentials that has a value on this node.

use crate::auth::{Keeper, Surroundings};
use crate::{CredentialError, ProviderSettings, ProviderUnusable};
use hmac::{Hmac, KeyInit, Mac};
use http::header::{ACCEPT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use quorate_dialect::Vendor;
use quorate_domain::{CredentialId, Name, Secret};
use sha2::Sha256;

/// One credential, ready to be sent with requests.
pub(crate) struct Identity {
    /// Where the credential stands in the catalogue.
    pub(crate) place: usize,
    pub(crate) id: CredentialId,
    /// Every header that does not depend on the request.
    pub(crate) headers: HeaderMap,
    /// Has what proves us, where that is no header that stays the same.
    pub(crate) keeper: Option<Keeper>,
}

/// How credentials are named, so that nodes can speak of one without saying it.
#[derive(Clone, Debug)]
pub struct Naming {
    /// The same on all nodes of a cluster, and known to nobody else.
    pub key: Secret<[u8; 16]>,
    /// Another number on each node: what it finds where it runs, only it can speak of.
    pub node: u64,
}

impl Naming {
    /// The name of a credential of this provider, which every node has that has the credential. Without one all are the same to it, unless it is
    /// told who the machine is.
    fn name(
        &self,
        provider: &Name,
        credential: Option<&Secret<String>>,
        tells_machine: bool,
    ) -> CredentialId {
        let mut mac = Hmac::<Sha256>::new_from_slice(self.key.expose()).expect("a key of any length will do");
        mac.update(&(provider.as_str().len() as u64).to_be_bytes());
        mac.update(provider.as_str().as_bytes());
        match credential {
            Some(value) => mac.update(value.expose().as_bytes()),
            // No credential has a zero in it.
            None if tells_machine => mac.update(&[[0; 8], self.node.to_be_bytes()].concat()),
            None => mac.update(&[0]),
        }
        let digest: [u8; 32] = mac.finalize().into_bytes().into();
        CredentialId::new(u64::from_be_bytes(*digest.first_chunk().expect("32 bytes begin with 8")))
    }
}

impl ProviderSettings {
    /// An identity for each credential that has a value here. What is missing of several is told in the log.
    pub(crate) fn identities(
        &self,
        provider: &Name,
        vendor: Option<&Vendor>,
        surroundings: &Surroundings,
    ) -> Result<Vec<Identity>, ProviderUnusable> {
        if self.credentials.is_empty() {
            return Ok(vec![self.identity(provider, vendor, (0, None), surroundings)?]);
        }
        let (mut identities, mut missing) = (Vec::new(), None);
        for (place, credential) in self.credentials.iter().enumerate() {
            match self.identity(provider, vendor, (place, Some(credential)), surroundings) {
                Ok(identity) => identities.push(identity),
                Err(unusable) => {
                    if self.credentials.len() > 1 {
                        let credential = shown(place, self.credentials.len());
                        tracing::error!(%provider, credential, %unusable, "a credential cannot be used from this node");
                    }
                    missing = Some(unusable);
                }
            }
        }
        match missing {
            Some(unusable) if identities.is_empty() => Err(unusable),
            Some(_) | None => Ok(identities),
        }
    }

    fn identity(
        &self,
        provider: &Name,
        vendor: Option<&Vendor>,
        (place, credential): (usize, Option<&Secret<String>>),
        surroundings: &Surroundings,
    ) -> Result<Identity, ProviderUnusable> {
        let unusable = |source| ProviderUnusable::Credential { provider: provider.clone(), source };
        let value = credential.map(|written| surroundings.credentials.resolve(written)).transpose();
        let keeper = self.auth.as_ref().map(|auth| Keeper::of(provider, auth, credential, surroundings));
        let value = match value {
            Ok(value) => value,
            // Its keeper looks for it again and again.
            Err(_) if keeper.is_some() => None,
            Err(source) => return Err(unusable(source)),
        };
        let id = self.naming.name(provider, value.as_ref(), keeper.is_some());
        let sent = value.filter(|_| keeper.is_none());
        let headers = self.request_headers(provider, vendor, sent.as_ref(), surroundings)?;
        Ok(Identity { place, id, headers, keeper })
    }

    /// Every header that does not depend on the request.
    fn request_headers(
        &self,
        provider: &Name,
        vendor: Option<&Vendor>,
        credential: Option<&Secret<String>>,
        surroundings: &Surroundings,
    ) -> Result<HeaderMap, ProviderUnusable> {
        let unusable = |source| ProviderUnusable::Credential { provider: provider.clone(), source };
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        // Without this a provider may compress its response, and the usage in it could not be read.
        headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        if let Some(credential) = credential {
            let own = vendor.and_then(|vendor| vendor.credential);
            let (header, before) = own.unwrap_or_else(|| self.dialect.credential());
            let value = Secret::new(format!("{before}{}", credential.expose()));
            headers.insert(HeaderName::from_static(header), secret_value(&value).map_err(unusable)?);
        }
        for (name, value) in &self.headers {
            let header = name
                .parse::<HeaderName>()
                .map_err(|_| ProviderUnusable::Header { provider: provider.clone(), header: name.clone() })?;
            let value = surroundings.credentials.resolve(value).map_err(unusable)?;
            headers.insert(header, secret_value(&value).map_err(unusable)?);
        }
        Ok(headers)
    }
}

/// What people call a credential.
pub(crate) fn shown(place: usize, count: usize) -> String {
    format!("{} of {}", place + 1, count.max(1))
}

/// A value that `Debug` does not print and HTTP/2 does not index.
fn secret_value(value: &Secret<String>) -> Result<HeaderValue, CredentialError> {
    let mut header = HeaderValue::from_str(value.expose()).map_err(|_| CredentialError::NotAHeaderValue)?;
    header.set_sensitive(true);
    Ok(header)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_have_one_name_for_what_they_share_and_others_for_what_they_do_not() {
        let [one, other] = [1, 2].map(|node| Naming { key: Secret::new([7; 16]), node });
        let [acme, zeta] = ["acme", "zeta"].map(|name| Name::parse(name).unwrap());
        let [a, b] = ["sk-a", "sk-b"].map(|value| Secret::new(value.to_owned()));
        assert_eq!(one.name(&acme, Some(&a), false), other.name(&acme, Some(&a), false));
        assert_ne!(one.name(&acme, None, true), other.name(&acme, None, true));
        assert_eq!(one.name(&acme, None, false), other.name(&acme, None, false), "nobody is told who asks");
        let names =
            [one.name(&acme, Some(&b), false), one.name(&zeta, Some(&a), false), one.name(&acme, None, true)];
        assert!(!names.contains(&one.name(&acme, Some(&a), false)));
        let stranger = Naming { key: Secret::new([8; 16]), node: 1 };
        assert_ne!(
            stranger.name(&acme, Some(&a), false),
            one.name(&acme, Some(&a), false),
            "nobody else can try guesses"
        );
    }
}
