//! The cluster's certificate authority, and the rotation of its root while all nodes keep serving.

use crate::{NodeRecord, Rejection, RootId};
use quorate_domain::{LogTime, Secret, Span};
use serde::{Deserialize, Serialize};

/// A root certificate with its private key. All nodes trust it, and it signs their certificates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Root {
    /// The certificate, in DER.
    pub certificate: Vec<u8>,
    /// The private key, in PKCS#8.
    pub key: Secret<Vec<u8>>,
    /// The start of its validity.
    pub since: LogTime,
    /// The end of its validity.
    pub until: LogTime,
}

impl Root {
    /// Returns the id of its certificate.
    #[must_use]
    pub fn id(&self) -> RootId {
        RootId::of(&self.certificate)
    }
}

/// A root certificate and private key from the operator's own certificate authority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportedRoot {
    /// The certificate, in PEM. Of a chain, only the first certificate is used.
    pub certificate: String,
    /// The key, in PEM.
    pub key: Secret<String>,
}

/// The validity that an imported root must have left. Operators are warned once their root has less, which
/// leaves them time to ask their security team for a new one.
pub const AUTHORITY_LEFT_MIN: Span = Span::from_millis(30 * 86_400_000);

/// The reason why an [`ImportedRoot`] cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RootImportError {
    /// The certificate is damaged, or is not a certificate.
    #[error("the certificate is not a valid PEM certificate")]
    Certificate,
    /// The key is damaged, encrypted, of an unsupported algorithm, or not a key.
    #[error(
        "the key is not supported: use Ed25519, ECDSA on P-256 or P-384, or RSA of 2048 to 4096 bits, as \
         unencrypted PKCS#8 in PEM (BEGIN PRIVATE KEY)"
    )]
    Key,
    /// The key and the certificate are both valid, but are not a pair.
    #[error("the key does not match the certificate")]
    OtherKey,
    /// The certificate cannot sign others. It is probably a server certificate.
    #[error("the certificate is not a CA: it needs CA:TRUE and the key usage keyCertSign")]
    NoAuthority,
    /// The certificate's validity has not begun.
    #[error("the certificate is not valid yet")]
    NotYetValid,
    /// The certificate's validity has ended.
    #[error("the certificate has expired")]
    Expired,
    /// The certificate expires within [`AUTHORITY_LEFT_MIN`].
    #[error("the certificate expires in less than {} days, and no node certificate can outlive it", AUTHORITY_LEFT_MIN.millis() / 86_400_000)]
    EndsSoon,
    /// The subject cannot be reproduced as the issuer of node certificates.
    #[error("the certificate's subject repeats an attribute, or has several attributes in one component")]
    Subject,
    /// Nodes would reject the certificates that this root signs.
    #[error("nodes would reject the certificates that it signs: {0}")]
    Disbelieved(String),
}

/// The cluster's certificate authority: the current root and, during a rotation, the next one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authority {
    current: Root,
    next: Option<PendingRoot>,
}

/// The root that a rotation is introducing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingRoot {
    /// The new root.
    pub root: Root,
    /// The phase of the rotation.
    pub phase: Phase,
}

/// The phase of a root rotation. Each phase ends automatically once every member has completed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Nodes are adding the new root to those that they trust. The old root still signs.
    Trusting,
    /// The new root signs, and nodes fetch certificates from it. Both roots are trusted.
    Signing,
}

impl Authority {
    pub(crate) const fn new(root: Root) -> Self {
        Self { current: root, next: None }
    }

    /// Returns the root that signs new certificates.
    #[must_use]
    pub fn signer(&self) -> &Root {
        match &self.next {
            Some(PendingRoot { root, phase: Phase::Signing }) => root,
            Some(PendingRoot { phase: Phase::Trusting, .. }) | None => &self.current,
        }
    }

    /// Returns the trusted roots, the newest last.
    pub fn trusted(&self) -> impl Iterator<Item = &Root> {
        std::iter::once(&self.current).chain(self.next.as_ref().map(|next| &next.root))
    }

    /// Returns the newest trusted root.
    #[must_use]
    pub fn newest(&self) -> &Root {
        self.next.as_ref().map_or(&self.current, |next| &next.root)
    }

    /// Returns the new root while a rotation is under way.
    #[must_use]
    pub const fn next(&self) -> Option<&PendingRoot> {
        self.next.as_ref()
    }

    pub(crate) fn begin(&mut self, root: Root) -> Result<(), Rejection> {
        // A retry succeeds, even after the rotation has finished.
        if self.newest().id() == root.id() {
            return Ok(());
        }
        if self.next.is_some() {
            return Err(Rejection::RotationUnderWay);
        }
        self.next = Some(PendingRoot { root, phase: Phase::Trusting });
        Ok(())
    }

    /// Returns whether the current phase of a rotation is waiting for this node.
    #[must_use]
    pub fn awaits(&self, node: &NodeRecord) -> bool {
        let Some(PendingRoot { root, phase }) = &self.next else { return false };
        let id = root.id();
        match phase {
            Phase::Trusting => node.trusts != Some(id),
            Phase::Signing => node.certificate.is_none_or(|certificate| certificate.root != id),
        }
    }

    /// Moves a rotation on by one phase if it is waiting for none of `nodes`.
    pub(crate) fn advance<'a>(&mut self, mut nodes: impl Iterator<Item = &'a NodeRecord>) {
        let is_waiting = nodes.any(|node| self.awaits(node));
        let Some(next) = self.next.take_if(|_| !is_waiting) else { return };
        match next.phase {
            Phase::Trusting => self.next = Some(PendingRoot { phase: Phase::Signing, ..next }),
            Phase::Signing => self.current = next.root,
        }
    }
}
