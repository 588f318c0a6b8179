//! Measures the protocol's overhead for the table and the figure in `docs/quotas.md`.

pub(crate) mod measured_table;
pub(crate) mod svg_figure;
