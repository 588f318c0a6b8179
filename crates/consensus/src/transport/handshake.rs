//! How two peers make sure of each other before anything else is said: TLS 1.3 with certificates on both sides, then cards.
//!
//! Hello (a version, then who calls and whom it expects) → verdict (the other card, or a refusal) → assent (or a refusal). A caller without a certificate
//! is shown no card and asked for no assent: it may ask for a place. docs/adr/0023-identity-and-trust.md.

use crate::codec::{self, CodecError, HEADER_LEN, Kind};
use crate::host::Stream;
use crate::trust::{self, JoinCredentials, Keyring, PeerAddress, PeerBoot, PeerRegistry, StoredIndexes};
use quorate_domain::{ClusterId, GroupId, NodeId};
use quorate_membership::{Card, Mismatch};
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, ServerName};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// Said before anything whose form may differ from version to version.
const PROTOCOL: u16 = 3;
/// A handshake's records are far smaller; a stranger must not make us reserve more.
const RECORD_MAX: usize = 1_024;
/// A few messages on a network where a heartbeat takes a tenth of that.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Who this node is at a handshake.
#[derive(Clone, Debug)]
pub(crate) enum Credentials {
    /// It asks for a place in this cluster.
    Joining(JoinCredentials, ClusterId),
    /// It has one.
    Member(Arc<Keyring>, Arc<PeerRegistry>),
}

/// Whom a connection reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Peer {
    /// Somebody who asks for a place.
    Joining,
    /// A member.
    Member(PeerBoot),
}

/// Why a peer will not talk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The versions do not meet.
    #[error("it speaks peer protocol {supported} only")]
    Version {
        /// The version it speaks.
        supported: u16,
    },
    /// The certificate is not one that is trusted.
    #[error("the certificate is from another cluster, expired or not yet valid: {cause}")]
    Certificate {
        /// What is wrong with it.
        cause: String,
    },
    /// It is another node than was looked for.
    #[error("it is node {actual}, not node {expected}")]
    Node {
        /// The node the caller looked for.
        expected: NodeId,
        /// Which one it is.
        actual: NodeId,
    },
    /// Who it says it is does not fit what is known.
    #[error(transparent)]
    Card(#[from] Mismatch),
    /// The certificate names the right cluster, and nobody signed it who is trusted here: the authority was replaced.
    #[error("its certificate was signed by a certificate authority of this cluster that is not known here")]
    Authority,
}

impl Refusal {
    /// Whether a node that is told this has no part in its cluster any more, or never had with what it has.
    pub(crate) const fn is_final(&self) -> bool {
        match self {
            Self::Card(mismatch) => match mismatch {
                Mismatch::Lineage { .. }
                | Mismatch::Removed(_)
                | Mismatch::OtherStorage { .. }
                | Mismatch::Cloned(_)
                | Mismatch::RolledBack(_)
                | Mismatch::LostEntries(_)
                | Mismatch::Level { .. } => true,
                // Somebody else's node at a member's address.
                Mismatch::Cluster { .. } => false,
            },
            Self::Version { .. } | Self::Certificate { .. } | Self::Node { .. } | Self::Authority => false,
        }
    }
}

/// Why a handshake did not succeed.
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
    /// It took too long.
    #[error("the handshake took longer than {} s", TIMEOUT.as_secs())]
    TooSlow,
    /// What was received is no handshake.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// The connection failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl HandshakeError {
    /// Whether somebody answered, whatever it was.
    pub(crate) fn peer_responded(&self) -> bool {
        match self {
            Self::Refused(_) | Self::Refuses(_) | Self::Ended | Self::Codec(_) => true,
            // rustls says `InvalidData` of a peer that speaks TLS, and of its alerts.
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
    /// `None` of who asks for a place.
    card: Option<Card>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Verdict {
    /// With the card of who answers, if the caller has shown one.
    Welcome(Option<Card>),
    Refused(Refusal),
}

/// Calls a peer. `expects` names the node that must answer, if the caller knows. What is said afterwards goes over the stream that is
/// given back.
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

/// Answers a caller, as a member.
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
    // Only strangers are shown none.
    let card = send_hello(&mut stream, expects, Some(card)).await?.ok_or(HandshakeError::Ended)?;
    let assent = check_server(registry, expects, (&card, &stored), &certificate);
    send(&mut stream, &assent).await?;
    assent.map_err(HandshakeError::Refuses)?;
    let peer_boot = PeerBoot::from(&card);
    registry.record_address(peer_address(card));
    Ok((stream, peer_boot))
}

/// Says hello, and gives back what the other shows of itself.
async fn send_hello(
    stream: &mut Stream,
    expects: Option<NodeId>,
    card: Option<Card>,
) -> Result<Option<Card>, HandshakeError> {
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
    // Before the caller can have made its card.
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
        // What a member refuses may end this node. What anybody says may not.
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

fn peer_address(card: Card) -> PeerAddress {
    PeerAddress { node: card.node, starts: card.starts, address: card.address }
}

/// TLS as the one who calls. Which node it must be, the certificate is asked once it has shown its card.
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

/// TLS as the one who answers. A caller may have no certificate.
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

/// Whether whoever answered is who was called.
fn check_server(
    registry: &PeerRegistry,
    expects: Option<NodeId>,
    (card, stored): (&Card, &StoredIndexes),
    certificate: &[u8],
) -> Result<(), Refusal> {
    let expected = registry.identity.cluster;
    if card.cluster != expected {
        return Err(Mismatch::Cluster { expected, actual: card.cluster }.into());
    }
    check_certificate(card, certificate)?;
    if let Some(expected) = expects.filter(|expected| *expected != card.node) {
        return Err(Refusal::Node { expected, actual: card.node });
    }
    Ok(registry.check_peer(card, stored)?)
}

/// To a stranger, who is shown no card, the certificate alone says that whoever answers is a node of the cluster.
fn check_cluster(cluster: ClusterId, certificate: &[u8]) -> Result<(), Refusal> {
    let not_a_node = || Refusal::Certificate { cause: "it is not a node certificate".to_owned() };
    let actual = trust::cluster_in(certificate).ok_or_else(not_a_node)?;
    if actual == cluster { Ok(()) } else { Err(Mismatch::Cluster { expected: cluster, actual }.into()) }
}

/// Whether a caller is let in.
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

/// A card counts only with the certificate of the node that it names.
fn check_certificate(card: &Card, certificate: &[u8]) -> Result<(), Refusal> {
    if trust::is_certificate_of(certificate, card.cluster, card.node) {
        return Ok(());
    }
    Err(Refusal::Certificate { cause: format!("it does not belong to node {}", card.node) })
}

/// Says what was wrong with the certificate of whoever answered, if that was it.
fn explain_tls_error(error: io::Error, expected: ClusterId) -> HandshakeError {
    let refusal = match rustls_error(&error) {
        Some(rustls::Error::InvalidCertificate(cause)) => match trust::foreign_cluster(cause) {
            Some(actual) if actual != expected => Mismatch::Cluster { expected, actual }.into(),
            Some(_) => Refusal::Authority,
            None => Refusal::Certificate { cause: cause.to_string() },
        },
        Some(_) | None => return HandshakeError::Io(error),
    };
    HandshakeError::Refuses(refusal)
}

/// In TLS 1.3 a caller hears only when it reads that its certificate was not taken.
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

/// Reads one message and not a byte more: what follows is no handshake.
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
