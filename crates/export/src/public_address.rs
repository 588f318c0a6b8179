//! Keeps a team's receivers out of the cluster's own network.

use quorate_upstream::PrivateAddresses;
use std::net::SocketAddr;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns a host's addresses.
pub(crate) async fn look_up((host, port): (&str, u16)) -> Result<Vec<SocketAddr>, String> {
    let found = tokio::net::lookup_host((host.trim_matches(['[', ']']), port));
    let found = tokio::time::timeout(TIMEOUT, found).await.ok().and_then(Result::ok);
    found.map(Iterator::collect).ok_or_else(|| "the host name cannot be resolved".to_owned())
}

/// Fails unless all addresses are public. The message names none, because that would reveal internal DNS.
pub(crate) fn require_public(addresses: &[SocketAddr]) -> Result<(), String> {
    let are_public = addresses.iter().all(|it| PrivateAddresses::Refused.allows(it.ip()));
    if are_public { Ok(()) } else { Err("a team's receiver cannot use a private address".to_owned()) }
}
