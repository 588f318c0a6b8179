//! Compares a bill with the gateway's spend, by day and model.

mod causes;
mod cells;
mod left_out;
mod meter;
#[cfg(test)]
mod meter_tests;
mod model_names;
mod offsets;
mod spend;
mod summary;
#[cfg(test)]
mod tests;
mod vocabulary;
mod words;

pub use spend::{Charge, Spend};
pub use summary::compare;
