//! Keeps provider connections away from metadata services and other forbidden addresses.
//!
//! An operator configures a host name, but others control its DNS records and can change them at any time. So
//! the resolver filters the addresses for each new connection, and the connection uses exactly those that
//! passed.

use crate::error_chain::{BoxError, causes};
use futures_util::future::{BoxFuture, TryFutureExt};
use hyper_util::client::legacy::connect::dns;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::error::Error;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::task::{Context, Poll};
use std::{io, vec};
use tower::Service;

/// The policy for providers in private networks and on this machine, such as self-hosted models.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrivateAddresses {
    /// Private addresses are allowed.
    Allowed,
    /// Providers must have public addresses.
    Refused,
}

/// An IP address that is forbidden for providers, with the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a provider may not use the address {address}, {class}")]
pub struct AddressRefused {
    address: IpAddr,
    class: AddressClass,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum AddressClass {
    #[error("which belongs to a cloud metadata service")]
    Metadata,
    #[error("which is link-local")]
    LinkLocal,
    #[error("which is not the address of a single host")]
    NotUnicast,
    #[error(
        "which is in a private network or on this machine; the setting `node.private_providers` forbids that"
    )]
    Private,
    #[error("which is public")]
    Public,
}

/// A DNS resolver that returns only the addresses that are allowed for providers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AddressFilter(pub(crate) PrivateAddresses);

impl AddressFilter {
    fn look_up(self, host: &str) -> BoxFuture<'static, Result<vec::IntoIter<SocketAddr>, BoxError>> {
        let private = if crate::Egress::is_proxy(host) { PrivateAddresses::Allowed } else { self.0 };
        let host = host.to_owned();
        Box::pin(async move { Ok(private.allowed(tokio::net::lookup_host((host, 0)).await?)?.into_iter()) })
    }
}

impl Resolve for AddressFilter {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(self.look_up(name.as_str()).map_ok(|found| Box::new(found) as Addrs))
    }
}

/// A DNS resolver that filters only one host. Token services have no address rules, but a provider's proxy has.
pub(crate) struct ProxyFilter {
    pub(crate) host: String,
    pub(crate) filter: AddressFilter,
}

impl Resolve for ProxyFilter {
    fn resolve(&self, name: Name) -> Resolving {
        if name.as_str() == self.host {
            return self.filter.resolve(name);
        }
        let found = tokio::net::lookup_host((name.as_str().to_owned(), 0));
        Box::pin(found.map_ok(|found| Box::new(found) as Addrs).err_into::<BoxError>())
    }
}

impl Service<dns::Name> for AddressFilter {
    type Response = vec::IntoIter<SocketAddr>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: dns::Name) -> Self::Future {
        self.look_up(name.as_str())
    }
}

impl PrivateAddresses {
    /// Returns whether the policy allows an address.
    #[must_use]
    pub fn allows(self, address: IpAddr) -> bool {
        self.check(address).is_ok()
    }

    /// Returns the allowed addresses among `found`. Fails if there are none.
    fn allowed(self, found: impl Iterator<Item = SocketAddr>) -> Result<Vec<SocketAddr>, BoxError> {
        let mut refused = None;
        let allowed: Vec<_> =
            found.filter(|it| self.check(it.ip()).map_err(|error| refused = Some(error)).is_ok()).collect();
        match refused {
            _ if !allowed.is_empty() => Ok(allowed),
            Some(refused) => Err(refused.into()),
            None => Err(io::Error::from(io::ErrorKind::NotFound).into()),
        }
    }

    /// Checks a URL whose host is an IP address, because that never reaches the resolver. Host names pass.
    pub(crate) fn check_host(self, url: &Url) -> Result<(), AddressRefused> {
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        host.parse().map_or(Ok(()), |address| self.check(address))
    }

    fn check(self, address: IpAddr) -> Result<(), AddressRefused> {
        let class = classify(address);
        match (class, self) {
            (AddressClass::Public, _) | (AddressClass::Private, Self::Allowed) => Ok(()),
            (AddressClass::Metadata | AddressClass::LinkLocal | AddressClass::NotUnicast, _)
            | (AddressClass::Private, Self::Refused) => Err(AddressRefused { address, class }),
        }
    }
}

impl AddressRefused {
    /// Returns the rejected address among the causes of `error`, if there is one.
    pub(crate) fn in_causes_of(error: &(dyn Error + 'static)) -> Option<Self> {
        causes(error).find_map(|cause| cause.downcast_ref().copied())
    }
}

fn classify(address: IpAddr) -> AddressClass {
    match address {
        IpAddr::V4(address) => classify_v4(address),
        IpAddr::V6(address) => embedded(address).map_or_else(|| classify_v6(address), classify_v4),
    }
}

fn classify_v4(address: Ipv4Addr) -> AddressClass {
    match address.octets() {
        // AWS, Azure, Google and others; Alibaba; Azure's agent; Oracle.
        [169, 254, 169 | 170, _] | [100, 100, 100, 200] | [168, 63, 129, 16] | [192, 0, 0, 192] => {
            AddressClass::Metadata
        }
        [169, 254, ..] => AddressClass::LinkLocal,
        [0 | 224..=255, ..] => AddressClass::NotUnicast,
        [10 | 127, ..] | [172, 16..=31, ..] | [192, 168, ..] | [100, 64..=127, ..] => AddressClass::Private,
        _ => AddressClass::Public,
    }
}

fn classify_v6(address: Ipv6Addr) -> AddressClass {
    match address.segments() {
        // AWS, Oracle, Scaleway, Akamai; Google.
        [0xfd00, 0x0ec2 | 0x00c1 | 0x0042 | 0xa9fe, ..] | [0xfd20, 0x00ce, ..] => AddressClass::Metadata,
        // NAT64 with a local prefix: the IPv4 address behind it cannot be determined.
        [0x64, 0xff9b, 1, ..] => AddressClass::NotUnicast,
        [0xfe80..=0xfebf, ..] => AddressClass::LinkLocal,
        [0xff00..=0xffff, ..] | [0, 0, 0, 0, 0, 0, 0, 0] => AddressClass::NotUnicast,
        [0xfc00..=0xfdff, ..] | [0, 0, 0, 0, 0, 0, 0, 1] => AddressClass::Private,
        _ => AddressClass::Public,
    }
}

/// Returns the IPv4 address inside a mapped, compatible, translated, NAT64 or 6to4 address.
fn embedded(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let (high, low) = match address.segments() {
        [0, 0, 0, 0, 0, 0, 0, 0 | 1] => return None,
        [0, 0, 0, 0, 0 | 0xffff, 0 | 0xffff, high, low] | [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
            (high, low)
        }
        [0x2002, high, low, ..] => (high, low),
        _ => return None,
    };
    Some(Ipv4Addr::from_bits(u32::from(high) << 16 | u32::from(low)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(private: PrivateAddresses, address: &str) -> Result<(), AddressRefused> {
        private.check(address.parse().unwrap())
    }

    #[test]
    fn metadata_link_local_and_non_unicast_addresses_are_always_forbidden() {
        for address in [
            "169.254.169.254",
            "169.254.170.2",
            "169.254.1.1",
            "100.100.100.200",
            "168.63.129.16",
            "0.0.0.0",
            "255.255.255.255",
            "224.0.0.1",
            "::",
            "fe80::1",
            "ff02::1",
            "fd00:ec2::254",
            "fd20:ce::254",
            "fd00:c1::a9fe:a9fe",
            "fd00:42::42",
            "fd00:a9fe:a9fe::1",
            "64:ff9b:1::a9fe:a9fe",
            "::ffff:169.254.169.254",
            "::169.254.169.254",
            "64:ff9b::a9fe:a9fe",
            "2002:a9fe:a9fe::1",
        ] {
            assert!(check(PrivateAddresses::Allowed, address).is_err(), "{address}");
        }
    }

    #[test]
    fn private_addresses_are_allowed_unless_a_setting_forbids_them() {
        for address in [
            "127.0.0.1",
            "::1",
            "10.1.2.3",
            "172.31.0.1",
            "192.168.1.1",
            "100.64.0.1",
            "fd12::1",
            "::ffff:10.0.0.1",
        ] {
            assert_eq!(check(PrivateAddresses::Allowed, address), Ok(()));
            assert!(check(PrivateAddresses::Refused, address).is_err(), "{address}");
        }
        for address in ["1.1.1.1", "172.32.0.1", "100.128.0.1", "2606:4700::1111", "64:ff9b::101:101"] {
            assert_eq!(check(PrivateAddresses::Refused, address), Ok(()), "{address}");
        }
    }

    #[test]
    fn only_the_allowed_addresses_of_a_name_are_kept() {
        let of = |addresses: &[&str]| {
            let found = addresses.iter().map(|address| SocketAddr::new(address.parse().unwrap(), 0));
            let allowed = PrivateAddresses::Refused.allowed(found).map_err(|error| error.to_string())?;
            Ok::<_, String>(allowed.iter().map(|address| address.ip().to_string()).collect::<Vec<_>>())
        };
        assert_eq!(of(&["10.0.0.1", "1.1.1.1", "fe80::1"]), Ok(vec!["1.1.1.1".to_owned()]));
        let message =
            "a provider may not use the address 169.254.169.254, which belongs to a cloud metadata service";
        assert_eq!(of(&["169.254.169.254"]), Err(message.to_owned()));
        assert!(of(&[]).is_err());
    }

    #[test]
    fn an_address_is_recognised_in_any_notation() {
        for host in
            ["169.254.169.254", "2852039166", "0xa9fea9fe", "0251.0376.0251.0376", "[::ffff:a9fe:a9fe]"]
        {
            let url = Url::parse(&format!("http://{host}/v1")).unwrap();
            assert!(PrivateAddresses::Allowed.check_host(&url).is_err(), "{host}");
        }
        assert_eq!(PrivateAddresses::Refused.check_host(&Url::parse("http://localhost").unwrap()), Ok(()));
    }
}
