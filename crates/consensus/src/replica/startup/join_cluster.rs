//! The client side of joining: a new node exchanges a join token for an id and a certificate.

use crate::host::Network;
use crate::replica::error::StartError;
use crate::transport::{
    Credentials, Dialer, HandshakeError, Joined, OneShotError, Rejections, Request, Response, request_once,
};
use crate::trust::{JoinCredentials, PublicKey};
use quorate_domain::{Clock, LogTime, Span};
use quorate_membership::{JoinToken, Profile, StorageId};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

/// The time limit for all seeds together. A cluster that starts at the same time must first elect a leader.
const TIMEOUT: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The details that a new node sends with its token.
pub(crate) struct JoiningNode {
    pub(crate) storage: StorageId,
    pub(crate) profile: Profile,
    pub(crate) key: PublicKey,
}

/// Tries the token's seeds, and the leaders that they name, until one admits this node. A seed whose
/// handshake is rejected is dropped, because its address may now belong to another cluster.
pub(crate) async fn join(
    network: Arc<dyn Network>,
    token: &JoinToken,
    joining: JoiningNode,
    (clock, skew_max): (&Arc<dyn Clock>, Span),
) -> Result<Joined, StartError> {
    let tls =
        JoinCredentials::new(&token.roots, clock).map_err(|error| StartError::Tls(error.to_string()))?;
    let credentials = Credentials::Joining(tls, token.cluster);
    let dialer = Dialer { credentials, rejections: Rejections::default(), network };
    let JoiningNode { storage, profile, key } = joining;
    let request = Request::Join { token: token.id, secret: token.secret.clone(), storage, profile, key };
    let deadline = clock.mono().plus(Span::of(TIMEOUT));
    let (mut cause, mut rejected_by) = ("no seed was given".to_owned(), String::new());
    let mut seeds = VecDeque::from(token.seeds.clone());
    let mut hint = None;
    let mut last_seed = String::new();
    while let Some(seed) = hint.take().or_else(|| seeds.front().cloned()) {
        seeds.rotate_left(1);
        let sent = clock.mono();
        match request_once(&dialer, &seed, &request, REQUEST_TIMEOUT).await {
            Ok(Response::Joined(joined)) => {
                let took = Span::of(clock.mono().since(sent));
                let off = min_skew(clock.wall(), joined.wall, took);
                if off > skew_max {
                    return Err(StartError::ClockOff { seed, off, max: skew_max });
                }
                return Ok(joined);
            }
            Ok(Response::NotAdmitted(rejection)) => return Err(StartError::NotAdmitted { seed, rejection }),
            Ok(Response::NotLeader(leader)) => {
                cause = "it is not the leader and knows of none".to_owned();
                hint = leader.map(|leader| leader.address);
            }
            Ok(other) => cause = format!("{other:?}"),
            Err(OneShotError::Handshake(
                HandshakeError::Refused(refusal) | HandshakeError::Refuses(refusal),
            )) => {
                seeds.retain(|other| *other != seed);
                if seeds.is_empty() {
                    return Err(StartError::Refused { seed, refusal });
                }
                tracing::warn!(seed, %refusal, "a seed rejected this node; trying the other seeds");
                rejected_by.push_str(&format!("; {seed} refuses: {refusal}"));
            }
            Err(error) => cause = error.to_string(),
        }
        last_seed = seed;
        if clock.mono() >= deadline {
            break;
        }
        if hint.is_none() {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
    // A seed that is down may admit the node later. The other seeds' rejections are therefore reported, but
    // not as final.
    Err(StartError::NotJoined { within: TIMEOUT, seed: last_seed, cause: cause + &rejected_by })
}

/// Returns the smallest possible difference between two clocks. The other clock was read at some moment
/// during the round trip, which lasted `took`.
fn min_skew(own: LogTime, other: LogTime, took: Span) -> Span {
    let ahead = own.since(other).millis().saturating_sub(took.millis());
    Span::from_millis(ahead.max(other.since(own).millis()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_response_is_not_mistaken_for_clock_skew() {
        let off = |own, other, took| {
            let at = LogTime::from_millis;
            min_skew(at(own), at(other), Span::from_millis(took)).millis()
        };
        assert_eq!(off(10_000, 10_000, 0), 0);
        assert_eq!(off(14_000, 10_000, 4_000), 0, "it may have been read four seconds ago");
        assert_eq!(off(14_000, 10_000, 500), 3_500);
        assert_eq!(off(10_000, 14_000, 4_000), 4_000, "it cannot have been read before the request");
    }
}
