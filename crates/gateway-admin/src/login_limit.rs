//! Limits the failed attempts to log in, by the client's address. Tests of receivers have the same limit.

use parking_lot::Mutex;
use quorate_domain::MonoTime;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

pub(crate) const WINDOW: Duration = Duration::from_secs(60);
const ATTEMPTS_MAX: u32 = 20;
/// Further addresses share one count.
const ADDRESSES_MAX: usize = 10_000;

/// The start of the current window, and the attempts in it that have failed or still run.
#[derive(Default)]
pub(crate) struct LoginLimit(Mutex<(Option<MonoTime>, Counts)>);

type Counts = HashMap<Option<(String, IpAddr)>, u32>;

/// The route and the address. Each route has its own count, because clients behind a proxy share an address.
pub(crate) type Attempt<'a> = (&'a str, Option<IpAddr>);

impl LoginLimit {
    /// Counts an attempt, and returns whether it may proceed.
    pub(crate) fn begin(&self, attempt: Attempt<'_>, now: MonoTime) -> bool {
        let (start, counts) = &mut *self.0.lock();
        if start.is_none_or(|start| now.since(start) >= WINDOW) {
            (*start, *counts) = (Some(now), Counts::new());
        }
        let count = count_of(counts, attempt);
        let is_allowed = *count < ATTEMPTS_MAX;
        *count += u32::from(is_allowed);
        is_allowed
    }

    /// Counts an attempt under a name, whichever address it comes from.
    pub(crate) fn begin_named(&self, name: &str, now: MonoTime) -> bool {
        self.begin((name, Some(Ipv6Addr::UNSPECIFIED.into())), now)
    }

    /// Takes back the count of an attempt that has succeeded.
    pub(crate) fn succeed(&self, attempt: Attempt<'_>) {
        let (_, counts) = &mut *self.0.lock();
        let count = count_of(counts, attempt);
        *count = count.saturating_sub(1);
    }
}

fn count_of<'a>(counts: &'a mut Counts, (route, address): Attempt<'_>) -> &'a mut u32 {
    let network = address.map(|address| match address.to_canonical() {
        // One client usually has a whole /64.
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address @ IpAddr::V4(_) => address,
    });
    let network = network.map(|network| (route.to_owned(), network));
    let has_room = counts.len() < ADDRESSES_MAX || counts.contains_key(&network);
    counts.entry(network.filter(|_| has_room)).or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_block_one_network_until_the_window_ends() {
        let (limit, at) = (LoginLimit::default(), |seconds: u64| MonoTime::from_micros(seconds * 1_000_000));
        let begin = |address: &str, seconds| limit.begin(("/login", address.parse().ok()), at(seconds));
        assert!(begin("2001:db8::1", 0));
        limit.succeed(("/login", "2001:db8::1".parse().ok()));
        assert_eq!((0..30).filter(|host| begin(&format!("2001:db8::{host}"), 59)).count(), 20);
        assert!(begin("2001:db8:1::1", 59) && begin("2001:db8::1", 60));
    }
}
