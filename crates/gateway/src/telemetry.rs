//! Prometheus metrics, and the stopwatch that times the gateway's own work on a request.

mod cut_answers;
mod metrics;
mod overhead_stopwatch;
mod scrape_time_gauges;

pub(crate) use cut_answers::CutAnswers;
pub use metrics::Metrics;
pub(crate) use metrics::{Idempotent, RequestResult};
pub(crate) use overhead_stopwatch::{Phase, Stopwatch};
pub(crate) use scrape_time_gauges::Gauges;
