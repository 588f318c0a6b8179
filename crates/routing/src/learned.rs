//! Learned routing: sends each request to the cheapest target with which the route keeps its quality floor.
//!
//! A ridge regression over a prompt's hashed words predicts how much lower a cheaper target would score than the
//! best. Cross-validation then measures the quality of each threshold on that prediction. The floor rests on
//! this measurement alone, so a poor prediction costs money and not quality.
//!
//! | Module | Job |
//! |---|---|
//! | `templates`, `task`, `features` | Find a request's task among its recurring text, and hash it |
//! | `choose` | Finds the targets that are good enough for a task |
//! | `cost`, `conversation` | Pick the one that lowers the whole conversation's bill, if any does |
//! | `observe`, `saving` | Measure costs, and compare the bill with a control group's |
//! | `pacing` | Lowers the floor while a budget runs ahead of its calendar |
//! | `fit`, `ridge`, `calibrate` | Fit a router, and measure its settings |
//! | `vocabulary`, `coverage` | Tell which traffic those measurements apply to |
//! | `sampling` | Takes more samples of what the router does not know yet |
//! | `feedback` | Limits the influence of each client's ratings |
//! | `drift` | Corrects for the judge's errors, and notices samples below the floor |
//! | `examples_file` | Parses an operator's examples |

mod calibrate;
pub(crate) mod choose;
pub(crate) mod conversation;
pub(crate) mod cost;
mod coverage;
mod drift;
pub(crate) mod examples_file;
mod features;
mod feedback;
mod fit;
pub(crate) mod observe;
mod pacing;
mod ridge;
pub(crate) mod sampling;
pub(crate) mod saving;
pub(crate) mod task;
pub(crate) mod templates;
mod vocabulary;

pub use calibrate::CONFIDENCE;
pub use choose::{choose, predicted_loss};
pub use cost::moving_pays;
pub use coverage::EXAMPLES_MIN;
pub use drift::{has_drifted, margin};
pub use examples_file::parse_examples;
pub use features::features;
pub use fit::{NoFit, Training};
pub use pacing::{paced_floor, pressure};

#[cfg(test)]
mod bill_tests;
#[cfg(test)]
mod task_tests;
#[cfg(test)]
mod tests;
