//! Logs one JSON object per line to standard error, with the node's id. The filter can be changed at run
//! time.

mod output;
mod throttle_openraft;

use anyhow::{Context, Result};
use output::Output;
use quorate_domain::NodeId;
use quorate_gateway::admin::LogLevel;
use std::io::{self, Write};
use std::sync::{LazyLock, OnceLock};
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Registry, fmt, reload};

/// openraft logs every step of its algorithm at `info`. A filter that names openraft overrides this
/// directive.
const QUIET: &str = "openraft=warn";

static NODE: OnceLock<NodeId> = OnceLock::new();
static STDERR: LazyLock<Output<io::Stderr>> = LazyLock::new(|| Output::new(io::stderr()));

/// A handle for reading and replacing the log filter.
pub(crate) struct Filter(reload::Handle<EnvFilter, Registry>);

/// Installs the process's logger.
pub(crate) fn start(level: &str) -> Result<Filter> {
    let filter = parse(level).with_context(|| format!("log.level: {level:?} is not a valid log filter"))?;
    let (filter, handle) = reload::Layer::new(filter);
    let lines = fmt::layer().json().flatten_event(true).with_current_span(true).with_span_list(false);
    tracing_subscriber::registry()
        .with(filter)
        .with(throttle_openraft::Throttle::new())
        .with(lines.with_writer(Lines(&*STDERR)))
        .try_init()
        .context("cannot start logging")?;
    // A panic aborts the process, and the queued lines may explain it.
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        flush();
        report(panic);
    }));
    Ok(Filter(handle))
}

/// Waits until all lines so far are written, as the process must before it exits.
pub(crate) fn flush() {
    drop(STDERR.write(&[], true));
}

/// Checks that `level` is a valid log filter.
pub(crate) fn check(level: &str) -> Result<(), String> {
    parse(level).map(drop).map_err(|error| format!("{level:?} is not a valid log filter: {error}"))
}

/// Adds the node's id to all later log lines.
pub(crate) fn set_node_id(node: NodeId) {
    NODE.get_or_init(|| node);
}

fn parse(level: &str) -> Result<EnvFilter, tracing_subscriber::filter::ParseError> {
    EnvFilter::try_new(format!("{QUIET},{level}"))
}

impl LogLevel for Filter {
    fn set(&self, level: &str) -> Result<(), String> {
        let filter = parse(level).map_err(|error| error.to_string())?;
        self.0.reload(filter).map_err(|error| error.to_string())
    }

    fn get(&self) -> String {
        self.0.with_current(ToString::to_string).unwrap_or_default()
    }
}

/// Gives the formatter a writer for each event.
struct Lines<'a, W>(&'a Output<W>);

/// A writer that inserts the node's id as the first field. The formatter passes it one whole line at a time.
struct LineWriter<'a, W> {
    output: &'a Output<W>,
    /// An error may be the last thing that the process logs, so its thread waits until it is written.
    is_error: bool,
}

impl<'a, W: Write + 'a> MakeWriter<'a> for Lines<'_, W> {
    type Writer = LineWriter<'a, W>;

    fn make_writer(&'a self) -> Self::Writer {
        LineWriter { output: self.0, is_error: false }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Self::Writer {
        LineWriter { output: self.0, is_error: *event.level() == tracing::Level::ERROR }
    }
}

impl<W: Write> Write for LineWriter<'_, W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match (NODE.get(), line.strip_prefix(b"{")) {
            (Some(node), Some(fields)) => {
                self.output.write(&[format!("{{\"node\":{node},").as_bytes(), fields], self.is_error)?;
            }
            (Some(_) | None, _) => self.output.write(&[line], self.is_error)?,
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_has_the_id_of_its_node() {
        set_node_id(NodeId::new(3));
        let mut written = Vec::new();
        Lines(&Output::new(&mut written)).make_writer().write_all(b"{\"level\":\"INFO\"}\n").unwrap();
        assert_eq!(written, b"{\"node\":3,\"level\":\"INFO\"}\n");
    }

    #[test]
    fn a_filter_that_names_openraft_overrides_its_silence() {
        assert!(parse("info,openraft=debug").unwrap().to_string().contains("openraft=debug"));
        assert!(parse("info").unwrap().to_string().contains("openraft=warn"));
        assert!(parse("info,=").is_err());
    }
}
