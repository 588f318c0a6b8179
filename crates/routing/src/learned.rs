//! Learned routing: sends each request to the cheapest target with which the route keeps its quality floor.
//!
//! A ridge regression over a prompt's hashed words predicts how much lower a cheaper target would score than the
//! best. Cross-validation then measures the quality of each threshold on that prediction. The floor rests on
//! this measurement alone, so a poor prediction costs money and not quality.
//!
//! | Module | Job |
//! |---|---|
//! | `features` | Hashes a prompt |
//! | `choose` | Picks a request's target, and decides whether a conversation moves |
//! | `pacing` | Lowers the floor while a budget runs ahead of its calendar |
//! | `fit`, `ridge`, `calibrate` | Fit a router, and measure its settings |
//! | `feedback` | Limits the influence of each client's ratings |
//! | `drift` | Corrects for the judge's errors, and notices samples below the floor |
//! | `examples_file` | Parses an operator's examples |

mod calibrate;
mod choose;
mod drift;
mod examples_file;
mod features;
mod feedback;
mod fit;
mod pacing;
mod ridge;

pub use calibrate::CONFIDENCE;
pub use choose::{choose, moving_pays, predicted_loss};
pub use drift::{has_drifted, margin};
pub use examples_file::parse_examples;
pub use features::features;
pub use fit::{EXAMPLES_MIN, NoFit, Training};
pub use pacing::{paced_floor, pressure};

#[cfg(test)]
mod tests;
