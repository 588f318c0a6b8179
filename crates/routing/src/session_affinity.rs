//! Consistent hashing, which sends the requests of one session to the same target and credential.

use crate::seeded_rng::mix;
use quorate_domain::CredentialId;

/// The hash of a session or end user. It is the same on every node and in every release, so that related
/// requests hit the provider's prompt cache regardless of the node that sends them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Affinity(u64);

impl Affinity {
    /// Returns the affinity of all requests that name this session or end user.
    #[must_use]
    pub fn of(name: &[u8]) -> Self {
        Self(hash(name))
    }

    /// Returns an affinity for a request without a session, from a random number.
    #[must_use]
    pub const fn from_random(random: u64) -> Self {
        Self(random)
    }

    /// Returns the distance to a credential. The nearest is preferred, and all credentials have equal weight.
    pub(crate) const fn distance_to(self, credential: CredentialId) -> u64 {
        mix(self.0 ^ credential.get())
    }

    /// Returns the distance to a target with this weight. The nearest is preferred, so removing a target
    /// moves only its own requests.
    ///
    /// Source: Schindelhauer, Schomaker, "Weighted distributed hash tables", the logarithmic method.
    pub(crate) fn distance(self, target: &str, weight: u32) -> u64 {
        let random = mix(self.0 ^ hash(target.as_bytes())) >> 32;
        let random = f64::from(u32::try_from(random).expect("half of a u64 is a u32"));
        let chance = (random + 0.5) / (f64::from(u32::MAX) + 1.0);
        // Non-negative floats sort in the same order as their bits.
        (-chance.ln() / f64::from(weight)).to_bits()
    }
}

/// Hashes with FNV-1a, and mixes the result.
fn hash(text: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3);
    mix(text.iter().fold(0xCBF2_9CE4_8422_2325, step))
}
