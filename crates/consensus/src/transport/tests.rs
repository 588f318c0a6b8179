//! Tests of the handshake, of the order of requests and of receiving snapshots.

use super::client::{Dialer, Lane, Link, LinkError, Links};
use super::frame::{FRAME_MAX, FrameError, Frames};
use super::handshake::{self, Credentials, HandshakeError, Peer, Refusal, Verdict};
use super::handshake_rejections::Rejections;
use super::inbound_streams::SnapshotReceiver;
use super::message::{Chunk, Request, Response};
use super::raft_network::Network;
use crate::codec::{self, CodecError, HEADER_LEN, Kind};
use crate::host::{Host, Socket, Stream};
use crate::raft_types::{Peer as Address, SnapshotMeta, Vote};
use crate::store::Snapshots;
use crate::trust::tests::{DAY, ManualClock, NOW, key_material, member, root_of};
use crate::trust::{JoinCredentials, KeyMaterial};
use bytes::BytesMut;
use futures_util::StreamExt as _;
use openraft::network::RPCOption;
use openraft::{RaftNetworkFactory as _, RaftNetworkV2 as _, Snapshot};
use quorate_domain::{Clock, ClusterId, NodeId};
use quorate_membership::{IdentityMismatch, Root};
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::AsyncWriteExt as _;
use tokio::task::JoinSet;
use tokio_util::codec::{Decoder as _, FramedRead};

const TIMEOUT: Duration = Duration::from_secs(20);

/// A member's credentials and its directory.
struct Node {
    credentials: Credentials,
    _dir: TempDir,
}

impl Node {
    fn of(root: &Root, cluster: u64, node: u64) -> Self {
        Self::with_clock(ManualClock::at(NOW), key_material(root, cluster, node), (cluster, node))
    }

    /// Creates a member that advertises its real address, so that peers can reconnect to it.
    fn at(address: &str, root: &Root, (cluster, node): (u64, u64)) -> Self {
        Self::new(ManualClock::at(NOW), key_material(root, cluster, node), (cluster, node, address))
    }

    fn with_clock(clock: Arc<ManualClock>, keys: KeyMaterial, (cluster, node): (u64, u64)) -> Self {
        Self::new(clock, keys, (cluster, node, "a:1"))
    }

    fn new(clock: Arc<ManualClock>, keys: KeyMaterial, identity: (u64, u64, &str)) -> Self {
        let dir = TempDir::new().unwrap();
        let (keyring, registry) = member(dir.path(), clock, keys, identity);
        Self { credentials: Credentials::Member(keyring, registry), _dir: dir }
    }

    /// Returns a link to a peer, and the task behind it.
    async fn link_to(&self, node: u64, address: &str) -> (Arc<Link>, JoinSet<()>) {
        let (credentials, network) = (self.credentials.clone(), Host::machine().network);
        let (links, mut tasks) =
            Links::new(Dialer { credentials, rejections: Rejections::default(), network });
        let (link, mut running) = (links.to(NodeId::new(node), address), JoinSet::new());
        running.spawn(tasks.recv().await.unwrap().run());
        (link, running)
    }

    async fn accept(&self, socket: &dyn Socket) -> Result<(Stream, Peer), HandshakeError> {
        let Credentials::Member(keyring, registry) = &self.credentials else {
            unreachable!("it is a member")
        };
        let stream = socket.accept().await.unwrap();
        handshake::accept(stream, keyring, registry).await
    }
}

async fn socket() -> (Box<dyn Socket>, String) {
    let socket = Host::machine().network.listen(([127, 0, 0, 1], 0).into()).await.unwrap();
    let address = socket.address().unwrap().to_string();
    (socket, address)
}

/// Runs both sides of a handshake.
async fn handshake_between(
    dialer: &Credentials,
    server: &Node,
    expects: Option<u64>,
) -> (Result<Stream, HandshakeError>, Result<(Stream, Peer), HandshakeError>) {
    let (socket, address) = socket().await;
    let call = async {
        let stream = Host::machine().network.dial(&address).await.unwrap();
        handshake::call(stream, dialer, expects.map(NodeId::new)).await
    };
    let (called, accepted) = tokio::join!(call, server.accept(&*socket));
    (called.map(|(stream, _)| stream), accepted)
}

#[tokio::test]
async fn members_of_one_cluster_authenticate_each_other() {
    let root = root_of(9);
    let (one, two) = (Node::of(&root, 9, 1), Node::of(&root, 9, 2));
    let (called, accepted) = handshake_between(&one.credentials, &two, Some(2)).await;
    called.unwrap();
    assert!(matches!(accepted.unwrap().1, Peer::Member(peer) if peer.node == NodeId::new(1)));
}

#[tokio::test]
async fn a_joining_node_accepts_only_the_cluster_of_its_token() {
    let (root, other) = (root_of(9), root_of(8));
    let node = Node::of(&root, 9, 2);
    let joining = |root: &Root, cluster| {
        let clock: Arc<dyn Clock> = ManualClock::at(NOW);
        Credentials::Joining(JoinCredentials::new(&[root.id()], &clock).unwrap(), ClusterId::new(cluster))
    };
    let (called, accepted) = handshake_between(&joining(&root, 9), &node, None).await;
    called.unwrap();
    assert_eq!(accepted.unwrap().1, Peer::Joining);
    let (called, _) = handshake_between(&joining(&other, 8), &node, None).await;
    let foreign = IdentityMismatch::Cluster { expected: ClusterId::new(8), actual: ClusterId::new(9) };
    assert!(matches!(called, Err(HandshakeError::Refuses(Refusal::Card(refusal))) if refusal == foreign));
}

#[tokio::test]
async fn a_token_of_two_roots_is_good_for_nodes_with_a_certificate_of_either() {
    let (old, new, other) = (root_of(9), root_of(9), root_of(9));
    let clock: Arc<dyn Clock> = ManualClock::at(NOW);
    let joining = JoinCredentials::new(&[old.id(), new.id()], &clock).unwrap();
    let joining = Credentials::Joining(joining, ClusterId::new(9));
    for (root, is_good) in [(old, true), (new, true), (other, false)] {
        let (called, _) = handshake_between(&joining, &Node::of(&root, 9, 2), None).await;
        assert_eq!(called.is_ok(), is_good, "{called:?}");
    }
}

#[tokio::test]
async fn another_cluster_node_or_certificate_is_refused_by_name() {
    let (root, other) = (root_of(9), root_of(9));
    let two = Node::of(&root, 9, 2);
    let (called, accepted) = handshake_between(&Node::of(&root, 9, 1).credentials, &two, Some(3)).await;
    let node = Refusal::Node { expected: NodeId::new(3), actual: NodeId::new(2) };
    assert!(matches!(called, Err(HandshakeError::Refused(refusal)) if refusal == node));
    assert!(matches!(accepted, Err(HandshakeError::Refuses(known)) if known == node));

    let (called, _) = handshake_between(&Node::of(&root_of(8), 8, 1).credentials, &two, Some(2)).await;
    let foreign = IdentityMismatch::Cluster { expected: ClusterId::new(8), actual: ClusterId::new(9) };
    assert!(matches!(called, Err(HandshakeError::Refuses(Refusal::Card(refusal))) if refusal == foreign));

    // The client trusts the cluster's root, but another root signed its certificate.
    let forged = KeyMaterial { roots: vec![root.certificate.clone()], ..key_material(&other, 9, 1) };
    let forger = Node::with_clock(ManualClock::at(NOW), forged, (9, 1));
    let (called, accepted) = handshake_between(&forger.credentials, &two, Some(2)).await;
    assert!(matches!(called, Err(HandshakeError::Refused(Refusal::Certificate { .. }))), "{called:?}");
    assert!(matches!(accepted, Err(HandshakeError::Refuses(Refusal::Certificate { .. }))));

    // A certificate of node 1 does not make it node 3.
    let posing = Node::with_clock(ManualClock::at(NOW), key_material(&root, 9, 1), (9, 3));
    let (called, _) = handshake_between(&posing.credentials, &two, Some(2)).await;
    assert!(matches!(called, Err(HandshakeError::Refused(Refusal::Certificate { .. }))), "{called:?}");
}

#[tokio::test]
async fn an_expired_certificate_is_refused() {
    let root = root_of(9);
    let clock = ManualClock::at(NOW);
    let two = Node::with_clock(clock.clone(), key_material(&root, 9, 2), (9, 2));
    let one = Node::with_clock(clock.clone(), key_material(&root, 9, 1), (9, 1));
    let (called, _) = handshake_between(&one.credentials, &two, Some(2)).await;
    called.unwrap();
    clock.set(NOW + 11 * DAY);
    let (called, _) = handshake_between(&one.credentials, &two, Some(2)).await;
    assert!(matches!(called, Err(HandshakeError::Refuses(Refusal::Certificate { .. }))), "{called:?}");
}

#[tokio::test]
async fn a_peer_of_another_protocol_version_receives_the_supported_one() {
    let root = root_of(9);
    let (one, two) = (Node::of(&root, 9, 1), Node::of(&root, 9, 2));
    let (socket, address) = socket().await;
    let talk = async {
        let Credentials::Member(keyring, _) = &one.credentials else { unreachable!("it is a member") };
        let stream = tokio::net::TcpStream::connect(&address).await.unwrap();
        let name = rustls::pki_types::ServerName::try_from("quorate.internal").unwrap();
        let mut stream =
            tokio_rustls::TlsConnector::from(keyring.client()).connect(name, stream).await.unwrap();
        for record in
            [codec::encode(Kind::Handshake, &99_u16), codec::encode(Kind::Handshake, &"of tomorrow")]
        {
            stream.write_all(&record).await.unwrap();
        }
        let mut response = Vec::new();
        // The server then closes the connection, possibly without a TLS close notification.
        let _ = tokio::io::AsyncReadExt::read_to_end(&mut stream, &mut response).await;
        codec::decode::<Verdict>(Kind::Handshake, &response).unwrap()
    };
    let (refusal, accepted) = tokio::join!(talk, two.accept(&*socket));
    assert!(matches!(refusal, Verdict::Refused(Refusal::Version { supported: 3 })), "{refusal:?}");
    assert!(matches!(accepted, Err(HandshakeError::Refuses(Refusal::Version { .. }))));
}

#[tokio::test]
async fn a_plaintext_client_receives_only_a_tls_alert() {
    let root = root_of(9);
    let node = Node::of(&root, 9, 2);
    let (socket, address) = socket().await;
    let talk = async {
        let mut stream = tokio::net::TcpStream::connect(&address).await.unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        let mut response = Vec::new();
        tokio::io::AsyncReadExt::read_to_end(&mut stream, &mut response).await.unwrap();
        response
    };
    let (response, accepted) = tokio::join!(talk, node.accept(&*socket));
    assert!(accepted.is_err());
    // The response is one TLS alert and nothing else.
    assert!(response.len() <= 7, "{response:?}");
}

#[test]
fn a_frame_that_claims_too_much_is_refused_by_its_header() {
    let mut frames = Frames::<(u64, Response)>::new(Kind::Frame, FRAME_MAX);
    let honest = codec::encode(Kind::Frame, &(1_u64, Response::ReadIndex(5)));
    let mut bytes = BytesMut::from(&honest[..honest.len() - 1]);
    assert!(frames.decode(&mut bytes).unwrap().is_none());
    bytes.extend_from_slice(&honest[honest.len() - 1..]);
    assert!(matches!(frames.decode(&mut bytes), Ok(Some((1, Response::ReadIndex(5))))));
    assert!(bytes.is_empty());

    let mut header = honest[..HEADER_LEN].to_vec();
    header[4..8].copy_from_slice(&(9_u32 << 20).to_le_bytes());
    let refused = frames.decode(&mut BytesMut::from(&header[..]));
    assert!(matches!(refused, Err(FrameError::Codec(CodecError::TooLarge(_)))));
    let foreign = frames.decode(&mut BytesMut::from(&b"GET / HTTP/1.1\r\n\r\n"[..]));
    assert!(matches!(foreign, Err(FrameError::Codec(CodecError::Foreign(b'G')))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_heartbeat_overtakes_a_snapshot_that_waits_for_the_network() {
    let (socket, address) = socket().await;
    let root = root_of(9);
    let (one, two) = (Node::of(&root, 9, 1), Node::at(&address, &root, (9, 2)));
    let (link, _running) = one.link_to(2, &address).await;

    let piece = Chunk(vec![7; 256 << 10].into());
    let chunk = |offset| Request::SnapshotChunk { transfer: 1, offset, piece: piece.clone() };
    let mut responses = Vec::new();
    for offset in 0..100 {
        responses.push(link.send(Lane::Snapshot, &chunk(offset)).await.unwrap());
    }
    let (stream, _) = two.accept(&*socket).await.unwrap();
    responses.push(link.send(Lane::Control, &Request::ReadIndex).await.unwrap());

    let Stream { read, mut write, peer: _ } = stream;
    let mut requests = FramedRead::new(read, Frames::<(u64, Request)>::new(Kind::Frame, FRAME_MAX));
    let mut order = Vec::new();
    while order.len() < 101 {
        let (id, request) = requests.next().await.unwrap().unwrap();
        order.push(matches!(request, Request::ReadIndex));
        write.write_all(&codec::encode(Kind::Frame, &(id, Response::ReadIndex(id)))).await.unwrap();
    }
    let overtaken = order.iter().position(|is_control| *is_control).unwrap();
    assert!(overtaken < 90, "the heartbeat came as number {overtaken} of 101");
    for response in responses {
        tokio::time::timeout(TIMEOUT, response).await.unwrap().unwrap().unwrap();
    }
}

#[tokio::test]
async fn a_broken_connection_fails_pending_requests_and_the_next_one_reconnects() {
    let (socket, address) = socket().await;
    let root = root_of(9);
    let (one, two) = (Node::of(&root, 9, 1), Node::at(&address, &root, (9, 2)));
    let (link, _running) = one.link_to(2, &address).await;
    for _ in 0..2 {
        let hang_up = async {
            two.accept(&*socket).await.unwrap();
        };
        let result = link.request(Lane::Control, &Request::ReadIndex, TIMEOUT);
        let ((), response) = tokio::join!(hang_up, result);
        assert!(matches!(response, Err(LinkError::Broken { .. })), "{response:?}");
    }
    drop(socket);
    let response = link.request(Lane::Control, &Request::ReadIndex, TIMEOUT).await;
    assert!(matches!(response, Err(LinkError::Unreachable { .. })), "{response:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_certificate_causes_a_reconnect_that_loses_no_request() {
    let (socket, address) = socket().await;
    let root = root_of(9);
    let (one, two) = (Node::of(&root, 9, 1), Node::at(&address, &root, (9, 2)));
    let (link, _running) = one.link_to(2, &address).await;
    let server = async {
        let mut connections = 0_u64;
        loop {
            let (stream, _) = two.accept(&*socket).await.unwrap();
            connections += 1;
            let Stream { read, mut write, peer: _ } = stream;
            let mut requests = FramedRead::new(read, Frames::<(u64, Request)>::new(Kind::Frame, FRAME_MAX));
            while let Some(Ok((id, _))) = requests.next().await {
                tokio::task::yield_now().await;
                let response = codec::encode(Kind::Frame, &(id, Response::ReadIndex(connections)));
                write.write_all(&response).await.unwrap();
                write.flush().await.unwrap();
            }
        }
    };
    let Credentials::Member(keyring, _) = &one.credentials else { unreachable!("it is a member") };
    let client = async {
        let mut connections = 0;
        while connections < 5 {
            let result = link.request(Lane::Control, &Request::ReadIndex, TIMEOUT).await;
            let Ok(Response::ReadIndex(connection)) = result else { unreachable!("{result:?}") };
            if connection > connections {
                connections = connection;
                keyring.replace(key_material(&root, 9, 1)).unwrap();
            }
        }
    };
    let result = async {
        tokio::select! {
            () = client => {}
            () = server => {}
        }
    };
    tokio::time::timeout(TIMEOUT, result).await.unwrap();
}

#[tokio::test]
async fn a_snapshot_whose_transfer_is_dropped_at_every_chunk_is_sent_once() {
    let (socket, address) = socket().await;
    let (root, dir, host) = (root_of(9), TempDir::new().unwrap(), Host::machine());
    let (one, two) = (Node::of(&root, 9, 1), Node::at(&address, &root, (9, 2)));
    let dialer = Dialer {
        credentials: one.credentials.clone(),
        rejections: Rejections::default(),
        network: host.network,
    };
    let (links, mut tasks) = Links::new(dialer);
    let mut network = Network::new(&links, tokio::sync::watch::channel(true).1, TIMEOUT);
    let mut lane = network.new_snapshot_client(2, &Address { address }).await;
    let mut running = JoinSet::new();
    running.spawn(tasks.recv().await.unwrap().run());

    let snapshots = Arc::new(Snapshots::open(host.disk, dir.path()).unwrap());
    let (mut receiver, vote) = (SnapshotReceiver::new(snapshots.clone()), Vote::new(1, 1));
    let bytes: Vec<u8> = (0..200_000_u32).flat_map(u32::to_le_bytes).collect();
    let (arrived, mut arrivals) = tokio::sync::mpsc::unbounded_channel();
    let send = async {
        loop {
            let mut file = snapshots.receive().unwrap();
            file.write(&bytes).unwrap();
            let snapshot = Snapshot { meta: SnapshotMeta::default(), snapshot: file.finish().unwrap() };
            tokio::select! {
                biased;
                _ = arrivals.recv() => {}
                sent = lane.full_snapshot(vote, snapshot, std::future::pending(), RPCOption::new(TIMEOUT)) => return sent,
            }
        }
    };
    let receive = async {
        let Stream { read, mut write, peer: _ } = two.accept(&*socket).await.unwrap().0;
        let mut requests = FramedRead::new(read, Frames::<(u64, Request)>::new(Kind::Frame, FRAME_MAX));
        let mut n_requests = 0;
        loop {
            let (id, request) = requests.next().await.unwrap().unwrap();
            n_requests += 1;
            assert!(n_requests <= 6, "the start, four chunks and the end make six requests");
            let response = if let Request::SnapshotBegin { transfer, size } = request {
                receiver.begin(transfer, size)
            } else if let Request::SnapshotChunk { transfer, offset, piece } = request {
                arrived.send(()).unwrap();
                receiver.add(transfer, offset, &piece.0)
            } else if let Request::SnapshotEnd { transfer, vote, checksum } = request {
                assert_eq!(receiver.end(transfer, checksum).unwrap().checksum(), crc32fast::hash(&bytes));
                Response::SnapshotInstalled { vote }
            } else {
                panic!("{request:?} is no part of a snapshot")
            };
            write.write_all(&codec::encode(Kind::Frame, &(id, &response))).await.unwrap();
            write.flush().await.unwrap();
            if matches!(response, Response::SnapshotInstalled { .. }) {
                return (requests, write);
            }
        }
    };
    let (sent, _connection) =
        tokio::time::timeout(TIMEOUT, async { tokio::join!(send, receive) }).await.unwrap();
    assert_eq!(sent.unwrap().vote, vote);
}

#[test]
fn a_snapshot_must_arrive_whole_and_in_order() {
    let dir = TempDir::new().unwrap();
    let mut receiver =
        SnapshotReceiver::new(Arc::new(Snapshots::open(Host::machine().disk, dir.path()).unwrap()));
    let accepted = |response| matches!(response, Response::SnapshotProgress);
    assert!(!accepted(receiver.add(1, 0, b"nothing began")));
    assert!(accepted(receiver.begin(1, 6)));
    assert!(accepted(receiver.add(1, 0, b"abc")));
    assert!(!accepted(receiver.add(1, 0, b"abc")), "a piece twice");
    assert!(!accepted(receiver.add(2, 3, b"def")), "a piece of another snapshot");
    assert!(!accepted(receiver.add(1, 3, b"defg")), "more than was announced");
    assert!(accepted(receiver.add(1, 3, b"def")));
    assert!(receiver.end(1, crc32fast::hash(b"abcdef")).is_ok());

    assert!(accepted(receiver.begin(3, 6)));
    assert!(accepted(receiver.add(3, 0, b"abc")));
    assert!(receiver.end(3, crc32fast::hash(b"abc")).is_err(), "half of it");
    assert!(accepted(receiver.begin(4, 3)));
    assert!(accepted(receiver.add(4, 0, b"abc")));
    assert!(receiver.end(4, crc32fast::hash(b"abd")).is_err(), "damaged on the way");
}
