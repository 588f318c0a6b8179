//! Tests of a single replica: disk failure, conflicting logs, copied directories and unauthenticated callers.

use super::peer_handler::PeerHandler;
use super::*;
use crate::codec::{self, HEADER_LEN, Kind};
use crate::host::Host;
use crate::raft_types::{LeaderId, LogId};
use crate::transport::{
    Credentials, Dialer, Refusal, Rejections, Request, RequestHandler as _, Response, request_once,
};
use crate::trust::tests::{DAY, ManualClock, NOW, profile_at};
use crate::trust::{CERTIFICATE_LIFETIME, JoinCredentials, LocalIdentity};
use crate::{Command, Metrics, Outcome};
use prometheus_client::registry::Registry;
use quorate_domain::{BootId, Clock, GroupId, NodeId, Span};
use quorate_membership::{
    IdentityMismatch, NodeStarted, PeerIdentity, Rejection, STARTS_PER_MOVE, StorageId, TokenId,
};
use rustls::pki_types::ServerName;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Starts a cluster of one node.
async fn single_node(dir: &TempDir) -> (Replica, JoinSet<Result<(), RunError>>) {
    single_node_with(ManualClock::at(NOW), dir).await
}

async fn single_node_with(clock: Arc<dyn Clock>, dir: &TempDir) -> (Replica, JoinSet<Result<(), RunError>>) {
    let settings = Settings {
        dir: dir.path().to_owned(),
        from_elsewhere: false,
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        advertise: None,
        seeds: Vec::new(),
        name: None,
        zone: None,
        admin_address: "127.0.0.1:1".to_owned(),
        certificates: CERTIFICATE_LIFETIME,
        levels: quorate_membership::Levels::OURS,
        timings: Timings::default(),
        revocation_bound: quorate_lease::RevocationBound::DEFAULT,
        snapshots: SnapshotPolicy::default(),
        machine: MachineLimits::DEFAULT,
    };
    let metrics = Metrics::register(&mut Registry::default(), clock.clone());
    let (replica, runner) = Replica::start(settings, clock, metrics, Start::Found).await.unwrap();
    let mut running = JoinSet::new();
    running.spawn(runner.run(CancellationToken::new()));
    replica.until_founded().await.unwrap();
    (replica, running)
}

fn command() -> Command {
    Command::Membership(quorate_membership::Command::WithdrawToken { token: TokenId::new(99) })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_write_stops_the_node_and_names_the_cause() {
    let dir = TempDir::new().unwrap();
    let (replica, mut running) = single_node(&dir).await;
    replica.propose(command()).await.unwrap();

    replica.0.storage.log.fail("no space left on device");
    let refused = replica.propose_within(command(), Duration::from_secs(1)).await;
    assert!(refused.is_err(), "{refused:?}");
    let ended = running.join_next().await.unwrap().unwrap();
    let Err(RunError::Storage(cause)) = ended else { unreachable!("{ended:?}") };
    assert!(cause.to_string().contains("no space left"), "{cause}");
    assert_eq!(replica.propose(command()).await, Err(ProposeError::Stopped));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_rejects_a_copy_whose_original_responds() {
    let dir = TempDir::new().unwrap();
    let (replica, _running) = single_node(&dir).await;
    let LocalIdentity { node, storage, starts, boot, .. } = replica.0.local.registry.identity;
    let service = PeerHandler(replica.0.clone());
    let is_refused = async |starts, boot| {
        let start =
            NodeStarted { node, storage, starts, boot, profile: replica.0.registration.profile.clone() };
        let cloned = Outcome::Membership(quorate_membership::Outcome::Rejected(Rejection::Cloned));
        matches!(service.record_copied_start(start).await, Response::Proposed(outcomes) if outcomes == [cloned])
    };
    assert!(is_refused(starts + STARTS_PER_MOVE, BootId::new(!boot.get())).await);
    assert!(!is_refused(starts, boot).await, "a repeated request is not a copy");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_conflict_stops_the_node_unless_the_leader_is_deposed() {
    // Terms and indexes are relative to those of the last committed entry.
    let cases = [
        ("goes on", 1, (1, 1_000), false),
        ("is behind", 1, (-1, -1), false),
        ("a later leader at an earlier place", 1, (1, -1), true),
        ("an earlier leader at a later place", 1, (-1, 1_000), true),
        ("the tail of a deposed leader", -1, (-1, 1_000), false),
    ];
    for (case, sender, (term, index), ends) in cases {
        let dir = TempDir::new().unwrap();
        let (replica, mut running) = single_node(&dir).await;
        let metrics = replica.0.local.raft.wait(None).applied_index_at_least(Some(2), case).await.unwrap();
        let ours = metrics.local_committed.unwrap();
        let leader = |later| LeaderId { term: ours.leader_id.term.strict_add_signed(later), node_id: 2 };
        let theirs = LogId::new(leader(term), ours.index.strict_add_signed(index));
        let checked =
            PeerHandler(replica.0.clone()).check_log_conflict(leader(sender), [theirs].into_iter()).await;
        assert_eq!(checked.is_err(), ends, "{case}");
        if ends {
            let ended = running.join_next().await.unwrap().unwrap();
            assert!(matches!(ended, Err(RunError::Overruled { .. })), "{case}: {ended:?}");
        }
    }
}

/// Returns credentials that trust the cluster's root but have no certificate.
fn join_credentials(replica: &Replica) -> JoinCredentials {
    let root = replica.0.local.state.membership.read().authority().unwrap().signer().id();
    JoinCredentials::new(&[root], &replica.0.local.clock).unwrap()
}

fn joining_dialer(replica: &Replica) -> Dialer {
    let credentials = Credentials::Joining(join_credentials(replica), replica.cluster());
    Dialer { credentials, rejections: Rejections::default(), network: Host::machine().network }
}

/// Admits a node that never runs.
async fn admit(replica: &Replica) {
    let token = replica.create_token(Span::from_millis(60_000), 1, "ann".to_owned()).await.unwrap();
    let dialer = joining_dialer(replica);
    let profile = profile_at("a:1");
    let (storage, key) = (StorageId::new(7), [9; 32]);
    let join = Request::Join { token: token.id, secret: token.secret, storage, profile, key };
    let response = request_once(&dialer, replica.address(), &join, Duration::from_secs(20)).await.unwrap();
    assert!(matches!(response, Response::Joined(_)), "{response:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expired_authority_is_rotated_only_in_a_single_node_cluster() {
    let dirs = [0; 2].map(|_| TempDir::new().unwrap());
    let after_eleven_years = NOW + 11 * 365 * DAY;
    for (dir, has_others) in dirs.iter().zip([false, true]) {
        let clock = ManualClock::at(NOW);
        let (replica, _running) = single_node_with(clock.clone(), dir).await;
        if has_others {
            admit(&replica).await;
        }
        clock.set(after_eleven_years);
        let rotated = replica.rotate_root(None).await;
        assert_eq!(matches!(rotated, Err(ChangeError::AuthorityEnded)), has_others, "{rotated:?}");
        assert_eq!(rotated.is_ok(), !has_others, "{rotated:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_used_token_cannot_obtain_a_members_certificate() {
    let dir = TempDir::new().unwrap();
    let (replica, _running) = single_node(&dir).await;
    let token = replica.create_token(Span::from_millis(60_000), 1, "ann".to_owned()).await.unwrap();
    let dialer = joining_dialer(&replica);
    let request = async |storage, host: &str| {
        let profile = profile_at(host);
        let (token, secret) = (token.id, token.secret.clone());
        let join = Request::Join { token, secret, storage, profile, key: [9; 32] };
        request_once(&dialer, replica.address(), &join, Duration::from_secs(20)).await.unwrap()
    };
    let joined = request(StorageId::new(7), "a:1").await;
    assert!(matches!(joined, Response::Joined(_)), "{joined:?}");
    // A caller cannot know this id, and knowing it does not help.
    let storage = replica.0.local.registry.identity.storage;
    let refused = request(storage, "a:2").await;
    let expected = Rejection::OtherKey(replica.node());
    assert!(matches!(&refused, Response::NotAdmitted(rejection) if *rejection == expected), "{refused:?}");
    let refused = request(StorageId::new(8), "a:3").await;
    assert!(matches!(refused, Response::NotAdmitted(Rejection::TokenUsedUp)), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_caller_without_a_certificate_gets_no_card_and_cannot_stop_the_node() {
    let dir = TempDir::new().unwrap();
    let (replica, mut running) = single_node(&dir).await;
    let stream = tokio::net::TcpStream::connect(replica.address()).await.unwrap();
    let tls = tokio_rustls::TlsConnector::from(join_credentials(&replica).client);
    let mut stream = tls.connect(ServerName::try_from("quorate.internal").unwrap(), stream).await.unwrap();
    stream.write_all(&codec::encode(Kind::Handshake, &3_u16)).await.unwrap();
    let hello = (GroupId::default(), None::<NodeId>, None::<PeerIdentity>);
    stream.write_all(&codec::encode(Kind::Handshake, &hello)).await.unwrap();
    let refusal = Refusal::Card(IdentityMismatch::Removed(replica.node()));
    stream.write_all(&codec::encode(Kind::Handshake, &Err::<(), _>(refusal))).await.unwrap();
    let mut received = Vec::new();
    // The server closes the connection without a TLS close notification.
    let _ = stream.read_to_end(&mut received).await;
    assert_eq!(received.len(), HEADER_LEN + 5, "a verdict, and no card: {received:?}");
    replica.propose(command()).await.unwrap();
    assert!(running.try_join_next().is_none(), "the node keeps running");
}
