//! What requests have in common that should meet the same target.

use crate::seeded_rng::mix;
use quorate_domain::CredentialId;

/// Whose requests belong together, as a number. It is the same on every node and in every release: providers keep prompts in
/// caches of their own, whoever sends them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Affinity(u64);

impl Affinity {
    /// Of all requests that name this session or end user.
    #[must_use]
    pub fn of(name: &[u8]) -> Self {
        Self(hash(name))
    }

    /// Of a request that has nothing in common with others.
    #[must_use]
    pub const fn from_random(random: u64) -> Self {
        Self(random)
    }

    /// How far a credential is from these requests. All have the same share.
    pub(crate) const fn distance_to(self, credential: CredentialId) -> u64 {
        mix(self.0 ^ credential.get())
    }

    /// How far a target with this share is from these requests: the nearest is theirs. When a target goes, only its own requests
    /// go elsewhere. Source: Schindelhauer, Schomaker, "Weighted distributed hash tables", the logarithmic method.
    pub(crate) fn distance(self, target: &str, weight: u32) -> u64 {
        let random = mix(self.0 ^ hash(target.as_bytes())) >> 32;
        let random = f64::from(u32::try_from(random).expect("half of a u64 is a u32"));
        let chance = (random + 0.5) / (f64::from(u32::MAX) + 1.0);
        // Numbers that are not negative have the order of their bits.
        (-chance.ln() / f64::from(weight)).to_bits()
    }
}

/// FNV-1a, scattered.
fn hash(text: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3);
    mix(text.iter().fold(0xCBF2_9CE4_8422_2325, step))
}
