//! Authenticates both ends of a peer connection (docs/adr/0023-identity-and-trust.md).
//!
//! After mutual TLS 1.3, the peers exchange cards, which state each node's identity:
//!
//! 1. The client sends the protocol version, and then its card and the node that it expects.
//! 2. The server responds with its own card or a refusal.
//! 3. The client accepts that card or sends a refusal.
//!
//! A client without a certificate receives no card and skips step 3. It may only request to join.

use crate::codec::{self, CodecError, HEADER_LEN, Kind};
use crate::host::Stream;
use crate::trust::{self, JoinCredentials, Keyring, PeerAddress, PeerBoot, PeerRegistry, StoredIndexes};
use quorate_domain::{ClusterId, GroupId, NodeId};
use quorate_membership::{IdentityMismatch, PeerIdentity};
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, ServerName};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The protocol version. It is sent before anything whose format may differ between versions.
const PROTOCOL: u16 = 3;
/// The largest handshake record. Real ones are far smaller, and an unauthenticated client must not cause
/// larger allocations.
const RECORD_MAX: usize = 1_024;
/// Enough for a few messages on a network where a heartbeat takes a tenth of this time.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The credentials with which this node dials.
#[derive(Clone, Debug)]
pub(crate) enum Credentials {
    /// A node without a certificate that wants to join this cluster.
    Joining(JoinCredentials, ClusterId),
    /// A member of the cluster.
    Member(Arc<Keyring>, Arc<PeerRegistry>),
}

/// The client of an accepted connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Peer {
    /// A client without a card, which may only request to join.
    Joining,
    /// A member.
    Member(PeerBoot),
}

/// The reason why a handshake is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The protocol versions differ.
    #[error("it speaks peer protocol {supported} only")]
    Version {
        /// The version that the server supports.
        supported: u16,
    },
    /// The certificate is not trusted.
    #[error("the certificate is from another cluster, expired or not yet valid: {cause}")]
    Certificate {
        /// The verification error.
        cause: String,
    },
    /// The server is not the node that the client expected.
    #[error("it is node {actual}, not node {expected}")]
    Node {
        /// The node that the client expected.
        expected: NodeId,
        /// The server's node id.
        actual: NodeId,
    },
    /// The node's identity contradicts the cluster's records.
    #[error(transparent)]
    Card(#[from] IdentityMismatch),
    /// The certificate names the right cluster, but no trusted root signed it. The authority has been
    /// replaced.
    #[error("its certificate was signed by a certificate authority of this cluster that is not known here")]
    Authority,
}

impl Refusal {
    /// Returns whether a node that receives this refusal cannot take part in the cluster with its current
    /// data directory and binary.
    pub(crate) const fn is_final(&self) -> bool {
        match self {
            Self::Card(mismatch) => match mismatch {
                IdentityMismatch::Lineage { .. }
                | IdentityMismatch::Removed(_)
                | IdentityMismatch::OtherStorage { .. }
                | IdentityMismatch::Cloned(_)
                | IdentityMismatch::RolledBack(_)
                | IdentityMismatch::LostEntries(_)
                | IdentityMismatch::Level { .. } => true,
                // A node of another cluster may have taken a member's address.
                IdentityMismatch::Cluster { .. } => false,
            },
            Self::Version { .. } | Self::Certificate { .. } | Self::Node { .. } | Self::Authority => false,
        }
    }
}

/// The reason why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    /// The other side refused.
    #[error("the peer refuses: {0}")]
    Refused(Refusal),
    /// This side refused.
    #[error("the peer was refused: {0}")]
    Refuses(Refusal),
    /// The connection ended too early.
    #[error("the connection ended during the handshake")]
    Ended,
    /// The handshake timed out.
    #[error("the handshake took longer than {} s", TIMEOUT.as_secs())]
    TooSlow,
    /// The received bytes are not a handshake.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// The connection failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl HandshakeError {
    /// Returns whether any process responded at the address.
    pub(crate) fn peer_responded(&self) -> bool {
        match self {
            Self::Refused(_) | Self::Refuses(_) | Self::Ended | Self::Codec(_) => true,
            // rustls reports TLS errors and the peer's alerts as `InvalidData`.
            Self::Io(error) => matches!(
                error.kind(),
                ErrorKind::InvalidData
                    | ErrorKind::UnexpectedEof
                    | ErrorKind::ConnectionReset
                    | ErrorKind::ConnectionAborted
                    | ErrorKind::BrokenPipe
            ),
            Self::TooSlow => false,
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Hello {
    group: GroupId,
    expects: Option<NodeId>,
    /// `None` if the client wants to join.
    card: Option<PeerIdentity>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Verdict {
    /// Carries the server's card if the client sent one.
    Welcome(Option<PeerIdentity>),
    Refused(Refusal),
}

/// Performs the client's side of the handshake. `expects` is the node that must respond, if known. Returns
/// the encrypted stream and, to a member, the server's identity.
pub(super) async fn call(
    stream: Stream,
    credentials: &Credentials,
    expects: Option<NodeId>,
) -> Result<(Stream, Option<PeerBoot>), HandshakeError> {
    let called = async {
        match credentials {
            Credentials::Joining(tls_config, cluster) => {
                call_to_join(stream, tls_config, *cluster).await.map(|stream| (stream, None))
            }
            Credentials::Member(keyring, registry) => {
                let called = call_as_member(stream, (keyring, registry), expects).await;
                called.map(|(stream, peer_boot)| (stream, Some(peer_boot)))
            }
        }
    };
    tokio::time::timeout(TIMEOUT, called).await.unwrap_or(Err(HandshakeError::TooSlow))
}

/// Performs the server's side of the handshake.
pub(super) async fn accept(
    stream: Stream,
    keyring: &Keyring,
    registry: &PeerRegistry,
) -> Result<(Stream, Peer), HandshakeError> {
    let accepted = tokio::time::timeout(TIMEOUT, accept_inner(stream, keyring, registry));
    accepted.await.unwrap_or(Err(HandshakeError::TooSlow))
}

async fn call_to_join(
    stream: Stream,
    tls_config: &JoinCredentials,
    cluster: ClusterId,
) -> Result<Stream, HandshakeError> {
    let (mut stream, certificate) = tls_connect(stream, tls_config.client.clone(), cluster).await?;
    check_cluster(cluster, &certificate).map_err(HandshakeError::Refuses)?;
    send_hello(&mut stream, None, None).await?;
    Ok(stream)
}

async fn call_as_member(
    stream: Stream,
    (keyring, registry): (&Keyring, &PeerRegistry),
    expects: Option<NodeId>,
) -> Result<(Stream, PeerBoot), HandshakeError> {
    let (mut stream, certificate) = tls_connect(stream, keyring.client(), registry.identity.cluster).await?;
    let (card, stored) = (registry.card(), registry.stored_indexes());
    // The server withholds its card only from a joining node.
    let card = send_hello(&mut stream, expects, Some(card)).await?.ok_or(HandshakeError::Ended)?;
    let assent = check_server(registry, expects, (&card, &stored), &certificate);
    send(&mut stream, &assent).await?;
    assent.map_err(HandshakeError::Refuses)?;
    let peer_boot = PeerBoot::from(&card);
    registry.record_address(peer_address(card));
    Ok((stream, peer_boot))
}

/// Sends the version and the hello, and returns the server's card.
async fn send_hello(
    stream: &mut Stream,
    expects: Option<NodeId>,
    card: Option<PeerIdentity>,
) -> Result<Option<PeerIdentity>, HandshakeError> {
    send(stream, &PROTOCOL).await?;
    send(stream, &Hello { group: GroupId::default(), expects, card }).await?;
    match receive(stream).await.map_err(explain_alert)? {
        Verdict::Welcome(card) => Ok(card),
        Verdict::Refused(refusal) => Err(HandshakeError::Refused(refusal)),
    }
}

async fn accept_inner(
    stream: Stream,
    keyring: &Keyring,
    registry: &PeerRegistry,
) -> Result<(Stream, Peer), HandshakeError> {
    // Read this before the client can have built its card, so that the card is never the older of the two.
    let stored = registry.stored_indexes();
    let (mut stream, certificate) = tls_accept(stream, keyring).await?;
    let (protocol, hello) = (receive::<u16>(&mut stream).await?, read_record(&mut stream).await?);
    if protocol != PROTOCOL {
        return refuse(&mut stream, Refusal::Version { supported: PROTOCOL }).await;
    }
    let hello: Hello = codec::decode(Kind::Handshake, &hello)?;
    if let Err(refusal) = check_client((registry, &stored), &hello, certificate.as_deref()) {
        return refuse(&mut stream, refusal).await;
    }
    let Some(client_card) = hello.card else {
        // A member's refusal can stop this node. An unauthenticated client must not be able to, so its assent
        // is not read.
        send(&mut stream, &Verdict::Welcome(None)).await?;
        return Ok((stream, Peer::Joining));
    };
    send(&mut stream, &Verdict::Welcome(Some(registry.card()))).await?;
    let assent: Result<(), Refusal> = receive(&mut stream).await?;
    assent.map_err(HandshakeError::Refused)?;
    let peer_boot = PeerBoot::from(&client_card);
    registry.record_address(peer_address(client_card));
    Ok((stream, Peer::Member(peer_boot)))
}

async fn refuse<T>(stream: &mut Stream, refusal: Refusal) -> Result<T, HandshakeError> {
    send(stream, &Verdict::Refused(refusal.clone())).await?;
    Err(HandshakeError::Refuses(refusal))
}

fn peer_address(card: PeerIdentity) -> PeerAddress {
    PeerAddress { node: card.node, starts: card.starts, address: card.address }
}

/// Opens TLS as the client, and returns the server's certificate. The node id in it is checked once the card
/// has arrived.
async fn tls_connect(
    stream: Stream,
    client: Arc<ClientConfig>,
    cluster: ClusterId,
) -> Result<(Stream, Vec<u8>), HandshakeError> {
    let Stream { read, write, peer } = stream;
    let name = ServerName::try_from("quorate.internal").expect("it is a name");
    let connected = TlsConnector::from(client).connect(name, tokio::io::join(read, write)).await;
    let tls = connected.map_err(|error| explain_tls_error(error, cluster))?;
    let certificate = leaf_certificate(tls.get_ref().1.peer_certificates()).unwrap_or_default();
    let (read, write) = tokio::io::split(tls);
    Ok((Stream { read: Box::new(read), write: Box::new(write), peer }, certificate))
}

/// Accepts TLS as the server, and returns the client's certificate if it has one.
async fn tls_accept(stream: Stream, keyring: &Keyring) -> Result<(Stream, Option<Vec<u8>>), HandshakeError> {
    let Stream { read, write, peer } = stream;
    let accepted = TlsAcceptor::from(keyring.server()).accept(tokio::io::join(read, write)).await;
    let tls = accepted.map_err(|error| match rustls_error(&error) {
        Some(cause @ rustls::Error::InvalidCertificate(_)) => {
            HandshakeError::Refuses(Refusal::Certificate { cause: cause.to_string() })
        }
        Some(_) | None => HandshakeError::Io(error),
    })?;
    let certificate = leaf_certificate(tls.get_ref().1.peer_certificates());
    let (read, write) = tokio::io::split(tls);
    Ok((Stream { read: Box::new(read), write: Box::new(write), peer }, certificate))
}

fn leaf_certificate(chain: Option<&[CertificateDer<'_>]>) -> Option<Vec<u8>> {
    chain.and_then(|chain| chain.first()).map(|der| der.to_vec())
}

/// Checks that the server is the expected node and that its card is acceptable (M2).
fn check_server(
    registry: &PeerRegistry,
    expects: Option<NodeId>,
    (card, stored): (&PeerIdentity, &StoredIndexes),
    certificate: &[u8],
) -> Result<(), Refusal> {
    let expected = registry.identity.cluster;
    if card.cluster != expected {
        return Err(IdentityMismatch::Cluster { expected, actual: card.cluster }.into());
    }
    check_certificate(card, certificate)?;
    if let Some(expected) = expects.filter(|expected| *expected != card.node) {
        return Err(Refusal::Node { expected, actual: card.node });
    }
    Ok(registry.check_peer(card, stored)?)
}

/// Checks that the certificate belongs to a node of `cluster`. A joining node receives no card, so this is
/// its only evidence.
fn check_cluster(cluster: ClusterId, certificate: &[u8]) -> Result<(), Refusal> {
    let not_a_node = || Refusal::Certificate { cause: "it is not a node certificate".to_owned() };
    let actual = trust::cluster_in(certificate).ok_or_else(not_a_node)?;
    if actual == cluster {
        Ok(())
    } else {
        Err(IdentityMismatch::Cluster { expected: cluster, actual }.into())
    }
}

/// Checks the client's card (M2), and that it dialled the right node.
fn check_client(
    (registry, stored): (&PeerRegistry, &StoredIndexes),
    hello: &Hello,
    certificate: Option<&[u8]>,
) -> Result<(), Refusal> {
    if let Some(card) = &hello.card {
        check_certificate(card, certificate.unwrap_or_default())?;
        registry.check_peer(card, stored)?;
    }
    let actual = registry.identity.node;
    match hello.expects.filter(|expected| *expected != actual) {
        Some(expected) => Err(Refusal::Node { expected, actual }),
        None => Ok(()),
    }
}

/// Checks that the certificate belongs to the node that the card names.
fn check_certificate(card: &PeerIdentity, certificate: &[u8]) -> Result<(), Refusal> {
    if trust::is_certificate_of(certificate, card.cluster, card.node) {
        return Ok(());
    }
    Err(Refusal::Certificate { cause: format!("it does not belong to node {}", card.node) })
}

/// Turns a TLS error about the server's certificate into a refusal.
fn explain_tls_error(error: io::Error, expected: ClusterId) -> HandshakeError {
    let refusal = match rustls_error(&error) {
        Some(rustls::Error::InvalidCertificate(cause)) => match trust::foreign_cluster(cause) {
            Some(actual) if actual != expected => IdentityMismatch::Cluster { expected, actual }.into(),
            Some(_) => Refusal::Authority,
            None => Refusal::Certificate { cause: cause.to_string() },
        },
        Some(_) | None => return HandshakeError::Io(error),
    };
    HandshakeError::Refuses(refusal)
}

/// Turns a TLS alert into a refusal. In TLS 1.3, a client learns that its certificate was rejected only at
/// its first read.
fn explain_alert(error: HandshakeError) -> HandshakeError {
    let HandshakeError::Io(io) = &error else { return error };
    match rustls_error(io) {
        Some(rustls::Error::AlertReceived(alert)) => {
            HandshakeError::Refused(Refusal::Certificate { cause: format!("{alert:?}") })
        }
        Some(_) | None => error,
    }
}

fn rustls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

async fn send<T: Serialize>(stream: &mut Stream, message: &T) -> Result<(), HandshakeError> {
    stream.write.write_all(&codec::encode(Kind::Handshake, message)).await?;
    Ok(stream.write.flush().await?)
}

async fn receive<T: DeserializeOwned>(stream: &mut Stream) -> Result<T, HandshakeError> {
    Ok(codec::decode(Kind::Handshake, &read_record(stream).await?)?)
}

/// Reads exactly one record, because the bytes after it do not belong to the handshake.
async fn read_record(stream: &mut Stream) -> Result<Vec<u8>, HandshakeError> {
    let ended = |error: io::Error| {
        let is_end = error.kind() == ErrorKind::UnexpectedEof;
        if is_end { HandshakeError::Ended } else { HandshakeError::Io(error) }
    };
    let mut record = vec![0; HEADER_LEN];
    stream.read.read_exact(&mut record).await.map_err(ended)?;
    let header = *record.first_chunk::<HEADER_LEN>().expect("it was made so long");
    let length = codec::open_header(Kind::Handshake, header)?;
    if length > RECORD_MAX {
        return Err(CodecError::TooLarge(length as u64).into());
    }
    record.resize(HEADER_LEN + length, 0);
    stream.read.read_exact(&mut record[HEADER_LEN..]).await.map_err(ended)?;
    Ok(record)
}
