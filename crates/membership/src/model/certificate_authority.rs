//! The certificate authority of a cluster, and how its root is replaced while everybody goes on.

use crate::{NodeRecord, Rejection, RootId};
use quorate_domain::{LogTime, Secret, Span};
use serde::{Deserialize, Serialize};

/// A root: what everybody trusts, and what signs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Root {
    /// The certificate, in DER.
    pub certificate: Vec<u8>,
    /// Its key, in PKCS#8.
    pub key: Secret<Vec<u8>>,
    /// From when it can be used.
    pub since: LogTime,
    /// Until when it can be used.
    pub until: LogTime,
}

impl Root {
    /// Its name.
    #[must_use]
    pub fn id(&self) -> RootId {
        RootId::of(&self.certificate)
    }
}

/// A root that an operator brings: of an authority of their own, with its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportedRoot {
    /// The certificate, in PEM. Only the first counts if others follow it.
    pub certificate: String,
    /// The key, in PEM.
    pub key: Secret<String>,
}

/// An authority that is brought is good for as long as this at the least, and with less left people are warned that theirs ends: time to ask
/// a company's security team for another one.
pub const AUTHORITY_LEFT_MIN: Span = Span::from_millis(30 * 86_400_000);

/// Why a root that was brought cannot be one of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RootImportError {
    /// Something else, or damaged.
    #[error("the certificate is not a valid PEM certificate")]
    Certificate,
    /// Something else, damaged, encrypted, or of a kind that nobody here can sign with.
    #[error(
        "the key is not supported: use Ed25519, ECDSA on P-256 or P-384, or RSA of 2048 to 4096 bits, as \
         unencrypted PKCS#8 in PEM (BEGIN PRIVATE KEY)"
    )]
    Key,
    /// Each is well, but they do not belong together.
    #[error("the key does not match the certificate")]
    OtherKey,
    /// That of a server, most likely.
    #[error("the certificate is not a CA: it needs CA:TRUE and the key usage keyCertSign")]
    NoAuthority,
    /// Its time has not come.
    #[error("the certificate is not valid yet")]
    NotYetValid,
    /// Its time is over.
    #[error("the certificate has expired")]
    Expired,
    /// Its time is over before nodes and people would notice.
    #[error("the certificate expires in less than {} days, and no node certificate can outlive it", AUTHORITY_LEFT_MIN.millis() / 86_400_000)]
    EndsSoon,
    /// Its name cannot be repeated in what it signs.
    #[error("the certificate's subject repeats an attribute, or has several attributes in one component")]
    Subject,
    /// Nodes would not believe each other by it.
    #[error("nodes would reject the certificates that it signs: {0}")]
    Disbelieved(String),
}

/// The authority of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authority {
    current: Root,
    next: Option<PendingRoot>,
}

/// A root that comes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingRoot {
    /// The root.
    pub root: Root,
    /// How far it is.
    pub phase: Phase,
}

/// How far the change to another root is. Each phase ends by itself when the last node is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Nodes begin to trust it; the old one signs.
    Trusting,
    /// It signs; nodes fetch certificates of it. Both are trusted.
    Signing,
}

impl Authority {
    pub(crate) const fn new(root: Root) -> Self {
        Self { current: root, next: None }
    }

    /// The root that signs now.
    #[must_use]
    pub fn signer(&self) -> &Root {
        match &self.next {
            Some(PendingRoot { root, phase: Phase::Signing }) => root,
            Some(PendingRoot { phase: Phase::Trusting, .. }) | None => &self.current,
        }
    }

    /// All that are trusted, the newest last.
    pub fn trusted(&self) -> impl Iterator<Item = &Root> {
        std::iter::once(&self.current).chain(self.next.as_ref().map(|next| &next.root))
    }

    /// The newest that is trusted.
    #[must_use]
    pub fn newest(&self) -> &Root {
        self.next.as_ref().map_or(&self.current, |next| &next.root)
    }

    /// The root that comes, while it does.
    #[must_use]
    pub const fn next(&self) -> Option<&PendingRoot> {
        self.next.as_ref()
    }

    pub(crate) fn begin(&mut self, root: Root) -> Result<(), Rejection> {
        // The same command again, also after all was done.
        if self.newest().id() == root.id() {
            return Ok(());
        }
        if self.next.is_some() {
            return Err(Rejection::RotationUnderWay);
        }
        self.next = Some(PendingRoot { root, phase: Phase::Trusting });
        Ok(())
    }

    /// Whether a change to another root waits for this node.
    #[must_use]
    pub fn awaits(&self, node: &NodeRecord) -> bool {
        let Some(PendingRoot { root, phase }) = &self.next else { return false };
        let id = root.id();
        match phase {
            Phase::Trusting => node.trusts != Some(id),
            Phase::Signing => node.certificate.is_none_or(|certificate| certificate.root != id),
        }
    }

    /// Takes the next step if the last node is there.
    pub(crate) fn advance<'a>(&mut self, mut nodes: impl Iterator<Item = &'a NodeRecord>) {
        let is_waiting = nodes.any(|node| self.awaits(node));
        let Some(next) = self.next.take_if(|_| !is_waiting) else { return };
        match next.phase {
            Phase::Trusting => self.next = Some(PendingRoot { phase: Phase::Signing, ..next }),
            Phase::Signing => self.current = next.root,
        }
    }
}
