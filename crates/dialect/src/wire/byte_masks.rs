//! Classifies blocks of bytes with vector instructions.
//!
//! `memchr` is faster for a rare byte. This is for ranges of bytes, and for bytes that occur in every line.

use std::ops::RangeInclusive;
use wide::u8x16;

const LANE_BYTES: usize = 16;
const BLOCK_BYTES: usize = 64;

/// Up to four lanes of 16 bytes. In a mask, bit `n` stands for byte `n`.
#[derive(Clone, Copy)]
pub struct Block<const LANES: usize = 4>([[u8; LANE_BYTES]; LANES]);

impl<const LANES: usize> Block<LANES> {
    /// Reads the start of `bytes`, padded with spaces.
    #[inline]
    #[must_use]
    pub fn of(bytes: &[u8]) -> Self {
        bytes.as_chunks().0.first_chunk().map_or_else(|| Self::padded(bytes), |lanes| Self(*lanes))
    }

    #[cold]
    fn padded(bytes: &[u8]) -> Self {
        let mut lanes = [[b' '; LANE_BYTES]; LANES];
        lanes.as_flattened_mut()[..bytes.len()].copy_from_slice(bytes);
        Self(lanes)
    }

    /// Returns the first 16 bytes.
    #[inline]
    #[must_use]
    pub const fn first_lane(self) -> [u8; LANE_BYTES] {
        self.0[0]
    }

    /// Returns the mask of the bytes with this value.
    #[inline]
    #[must_use]
    pub fn equal(self, byte: u8) -> u64 {
        self.mask(|lane| lane.simd_eq(u8x16::splat(byte)))
    }

    /// Returns the mask of the bytes with one of two values.
    #[inline]
    pub(crate) fn either(self, one: u8, other: u8) -> u64 {
        self.mask(|lane| lane.simd_eq(u8x16::splat(one)) | lane.simd_eq(u8x16::splat(other)))
    }

    /// Checks whether any byte has this value, which is cheaper than a mask.
    #[inline]
    pub(crate) fn contains(self, byte: u8) -> bool {
        let matches = self.0.iter().map(|lane| u8x16::from_array(*lane).simd_eq(u8x16::splat(byte)));
        matches.fold(u8x16::splat(0), |any, lane| any | lane).to_bitmask() != 0
    }

    /// Checks whether any byte is a control character.
    #[inline]
    pub(crate) fn has_control(self) -> bool {
        let least =
            self.0.iter().fold(u8x16::splat(u8::MAX), |least, lane| least.min(u8x16::from_array(*lane)));
        within(least, &(0..=0x1F)).to_bitmask() != 0
    }

    /// Returns the mask of the bytes in this range.
    #[inline]
    #[must_use]
    pub fn within(self, range: &RangeInclusive<u8>) -> u64 {
        self.mask(|lane| within(lane, range))
    }

    /// Returns the mask of ASCII letters and digits.
    #[inline]
    #[must_use]
    pub fn alphanumeric(self) -> u64 {
        self.mask(|lane| within(lane | u8x16::splat(0x20), &(b'a'..=b'z')) | within(lane, &(b'0'..=b'9')))
    }

    #[inline]
    fn mask(self, test: impl Fn(u8x16) -> u8x16) -> u64 {
        self.0
            .iter()
            .rev()
            .fold(0, |mask, lane| mask << LANE_BYTES | u64::from(test(u8x16::from_array(*lane)).to_bitmask()))
    }
}

#[inline]
fn within(lane: u8x16, range: &RangeInclusive<u8>) -> u8x16 {
    let offset = lane - u8x16::splat(*range.start());
    offset.min(u8x16::splat(range.end() - range.start())).simd_eq(offset)
}

/// Returns the positions from `from` on that `select` marks in their block. It must not mark spaces.
#[inline]
pub fn positions(bytes: &[u8], from: usize, select: impl Fn(Block) -> u64) -> impl Iterator<Item = usize> {
    let (mut end, mut mask) = (from, 0_u64);
    std::iter::from_fn(move || {
        while mask == 0 {
            mask = select(Block::of(bytes.get(end..)?));
            end += BLOCK_BYTES;
        }
        let position = end - BLOCK_BYTES + mask.trailing_zeros() as usize;
        mask &= mask - 1;
        Some(position)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masks_agree_with_a_test_of_each_byte_at_every_offset() {
        let bytes: Vec<u8> = (0..=255).chain((0..=255).rev()).collect();
        for from in 0..=bytes.len() {
            let expected = |test: fn(&u8) -> bool| {
                (from..bytes.len()).zip(&bytes[from..]).filter(move |it| test(it.1)).map(|it| it.0)
            };
            assert!(positions(&bytes, from, Block::alphanumeric).eq(expected(u8::is_ascii_alphanumeric)));
            assert!(positions(&bytes, from, |it| it.within(&(0..=31))).eq(expected(|it| *it < 32)));
            assert!(positions(&bytes, from, |it| it.equal(b'"')).eq(expected(|it| *it == b'"')));
        }
    }
}
