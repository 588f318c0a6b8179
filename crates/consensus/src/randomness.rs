//! Random numbers from the operating system, or from a seed if this thread runs a simulation.

use std::cell::Cell;
use std::convert::Infallible;

thread_local! {
    /// The state of this thread's seeded generator, if it has one.
    static SEEDED: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Makes this crate's random numbers on this thread follow from `seed`. Use it only in simulations, because
/// generated keys are then predictable.
pub fn seed_this_thread(seed: u64) {
    SEEDED.set(Some(seed));
}

/// Fills `bytes` with random data.
pub(crate) fn fill(bytes: &mut [u8]) -> Result<(), getrandom::Error> {
    let Some(mut state) = SEEDED.get() else { return getrandom::fill(bytes) };
    for chunk in bytes.chunks_mut(8) {
        let (next, drawn) = split_mix(state);
        state = next;
        chunk.copy_from_slice(&drawn.to_le_bytes()[..chunk.len()]);
    }
    SEEDED.set(Some(state));
    Ok(())
}

/// Returns a random number.
pub(crate) fn random() -> Result<u64, getrandom::Error> {
    let mut bytes = [0; 8];
    fill(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}

/// Returns the next state and output of `SplitMix64`.
const fn split_mix(state: u64) -> (u64, u64) {
    let state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    (state, mixed ^ (mixed >> 31))
}

/// The random number generator for openraft's election timeouts.
#[derive(Clone, Copy, Debug, Default)]
pub struct RaftRng;

impl rand::TryRng for RaftRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        let mut bytes = [0; 4];
        self.try_fill_bytes(&mut bytes)?;
        Ok(u32::from_le_bytes(bytes))
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let mut bytes = [0; 8];
        self.try_fill_bytes(&mut bytes)?;
        Ok(u64::from_le_bytes(bytes))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        fill(bytes).expect("the machine gave randomness when this process started");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_makes_only_its_own_thread_deterministic() {
        let drawn = || (0..4).map(|_| random().unwrap()).collect::<Vec<_>>();
        seed_this_thread(7);
        let first = drawn();
        seed_this_thread(7);
        assert_eq!(drawn(), first);
        let other_thread = std::thread::spawn(move || random().unwrap()).join().unwrap();
        assert!(!first.contains(&other_thread));
    }
}
