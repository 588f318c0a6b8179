//! Lots: numbers that follow from a seed alone, spread evenly over all of `u64`.

/// A row of lots. The same seed gives the same row.
#[derive(Clone, Copy, Debug)]
pub struct SeededRng(u64);

impl SeededRng {
    /// The row of the request with this number: consecutive numbers have nothing in common.
    #[must_use]
    pub const fn of_request(number: u64) -> Self {
        Self(mix(number))
    }

    /// Whether the next lot is one of so many in a hundred.
    pub fn sample_percent(&mut self, percent: u8) -> bool {
        self.below(100) < u64::from(percent)
    }

    pub(crate) const fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(1);
        mix(self.0)
    }

    /// A number below `end`; zero, if there is none.
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        // The high half of the product is uniform.
        let product = u128::from(self.draw()) * u128::from(end);
        u64::try_from(product >> 64).expect("the high half of a product of two u64 is one")
    }
}

/// Source: Steele, Lea, Flood, "Fast splittable pseudorandom number generators", one step of `SplitMix64`.
pub(crate) const fn mix(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}
