//! Measures the protocol's overhead for the table and the figure in `docs/quotas.md`.

pub(crate) mod measure_overhead_and_unused_budget;
pub(crate) mod svg_figure;
