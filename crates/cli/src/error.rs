//! The errors of commands, each with a message, advice and an exit code for scripts.

use crate::output::{Column, table};
use serde_json::Value;
use std::io;
use std::time::Duration;

const CANDIDATES_MAX: usize = 20;

/// The reason that a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    /// The arguments are valid one by one, but cannot be used as given.
    #[error("{0}")]
    Usage(String),
    /// No key or budget has the name that was given.
    #[error("{message}")]
    NotFound { message: String, next: String },
    /// Several keys or budgets have the name that was given.
    #[error("{message}")]
    Ambiguous { message: String, next: &'static str },
    /// No node responded.
    #[error("no node responded at {servers}: {cause}")]
    NoNode { servers: String, cause: String },
    /// A write got no response.
    #[error("{server} did not respond in time; the change may or may not have been made")]
    TimedOut { server: String },
    /// A response ended prematurely.
    #[error("the response from {server} was cut off")]
    CutOff { server: String },
    /// The server that responded is not a node's admin API.
    #[error("{server} returned status {status}, but not a response of Quorate's admin API")]
    NotANode { server: String, status: u16 },
    /// A response lacks the form that this release knows.
    #[error("cannot read the node's response: {0}")]
    Undecodable(serde_json::Error),
    /// A probe failed.
    #[error("{body}")]
    NotReady { body: String },
    /// The cluster rejected the request.
    #[error("{message}")]
    Refused { status: u16, code: String, message: String, next: String },
    /// A key was withdrawn, but unreachable nodes may still accept it.
    #[error("{what}, but these nodes did not confirm it and may accept it until they reconnect: {nodes}")]
    Unconfirmed { what: String, nodes: String },
    /// A drain did not finish within the waiting time.
    #[error("{node} has not drained in time: {step}")]
    StillDraining { node: String, step: String },
    /// A drain was cancelled.
    #[error("{node} is serving again: the drain was cancelled, or the node was restarted")]
    DrainCancelled { node: String },
    /// A committed change has not taken effect yet.
    #[error("{what} after {within:?}")]
    StillPending { what: String, within: Duration },
    /// The cluster is not healthy.
    #[error("{sentence}")]
    Unhealthy { word: &'static str, sentence: String, next: String, exit: u8 },
    /// A rolling restart cannot safely continue.
    #[error("{0}")]
    Unsafe(String),
    /// The audit log or an export of it failed its check.
    #[error("{0}")]
    Unverified(String),
    /// These receivers did not get a test alert.
    #[error("the test alert was not delivered to {0}")]
    Undelivered(String),
    /// A rolling restart stopped at a node.
    #[error("stopped at {node}: {cause}")]
    Stopped { node: String, cause: Box<CliError> },
    /// An operation on a file or a process failed.
    #[error("could not {what}: {cause}")]
    Io { what: String, cause: io::Error },
    /// The configuration file has problems.
    #[error("{0}")]
    Config(String),
    /// A file to apply or import has problems.
    #[error("{0}")]
    Document(String),
    /// The doctor's checks found warnings or failures.
    #[error("{1}")]
    DoctorFindings(u8, String),
    /// A bill differs from the spend, or could not be compared.
    #[error("{1}")]
    BillCheck(u8, String),
    /// An import printed a configuration that lacks this many models.
    #[error("the configuration was written, but {0} of the models are left out")]
    ModelsLeftOut(usize),
    /// Applying a file would change the cluster.
    #[error("the cluster differs from the file")]
    Drift,
    /// The command of `quorate run` ended with this code, and nothing is left to report.
    #[error("the command exited with {0}")]
    Exited(u8),
    /// A node stopped because of a fault, or its data cannot be used.
    #[error("{message}")]
    Node { message: String, next: &'static str, exit: u8 },
}

impl From<quorate_node::OfflineError> for CliError {
    fn from(error: quorate_node::OfflineError) -> Self {
        let quorate_node::OfflineError { message, next, exit } = error;
        Self::Node { message, next, exit }
    }
}

impl From<quorate_node::ConfigError> for CliError {
    fn from(error: quorate_node::ConfigError) -> Self {
        Self::Config(error.to_string())
    }
}

impl CliError {
    /// Returns the error for an ambiguous name, with a table of the first candidates.
    pub(crate) fn ambiguous(
        what: &str,
        columns: &[Column],
        candidates: &[Value],
        next: &'static str,
    ) -> Self {
        let (listed, rest) = candidates.split_at(candidates.len().min(CANDIDATES_MAX));
        let more = if rest.is_empty() { String::new() } else { format!("\nand {} more", rest.len()) };
        Self::Ambiguous {
            message: format!("{what}:\n{}{more}", table(columns, listed)).replace('\n', "\n  "),
            next,
        }
    }

    /// Returns whether the error concerns only one node, so that another node may succeed.
    pub(crate) const fn is_node_local(&self) -> bool {
        matches!(
            self,
            Self::NoNode { .. }
                | Self::CutOff { .. }
                | Self::NotANode { .. }
                | Self::Refused { status: 500.., .. }
        )
    }

    /// Returns the message and the advice, as printed to standard error.
    pub(crate) fn to_text(&self) -> String {
        match self.next() {
            "" => format!("error: {self}"),
            next if matches!(self, Self::Unhealthy { .. }) => format!("Next: {next}"),
            next if matches!(self, Self::DoctorFindings(10, _)) => {
                format!("warning: {self}\n   next: {next}")
            }
            next => format!("error: {self}\n next: {next}"),
        }
    }

    fn next(&self) -> &str {
        match self {
            Self::Refused { next, .. } | Self::NotFound { next, .. } => next,
            Self::Node { next, .. } | Self::Ambiguous { next, .. } => next,
            Self::NoNode { .. } => "check that a node is running there, or choose another with --server",
            Self::Unconfirmed { .. } => {
                "stop or reconnect those nodes; `quorate key revoke ID` can be repeated until it reports `acknowledged`. For a removed node, make sure that it is off and run: quorate node confirm-off NODE"
            }
            Self::TimedOut { .. } => "check whether the change was made before you repeat it",
            Self::CutOff { .. } => "try again, or choose another node with --server",
            Self::NotANode { .. } => "--server takes the admin address of a node, by default port 8081",
            Self::Undecodable(_) => "use the command of the node's release; a change may have been made",
            Self::StillDraining { .. } => {
                "the drain continues: follow it with quorate node watch, or cancel it with quorate node undrain"
            }
            Self::DrainCancelled { .. } => "check quorate cluster events",
            Self::StillPending { .. } => {
                "check quorate cluster status: the change continues in the background"
            }
            Self::Unhealthy { next, .. } => next,
            Self::Unverified(_) => {
                "keep this export and a snapshot as evidence, and compare them with earlier ones"
            }
            Self::Undelivered(_) => "correct the receiver with quorate receiver set, and test it again",
            Self::Unsafe(_) => "check quorate cluster status",
            Self::Stopped { .. } => "once the cluster is healthy, resume with --from and that node's name",
            Self::Document(_) => "nothing was changed: correct that, and run the command again",
            Self::ModelsLeftOut(_) => {
                "look for `left out` in the report, correct those entries, and import again"
            }
            Self::Drift => "apply the file, or copy the cluster's values into it",
            Self::Usage(_) => "see --help",
            Self::Config(_) => "correct the file, then run `quorate config validate FILE`",
            Self::Io { .. } | Self::NotReady { .. } | Self::BillCheck(..) | Self::Exited(_) => "",
            Self::DoctorFindings(..) => "apply the fix shown after each arrow",
        }
    }

    /// Returns the exit code, as the help lists it.
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) | Self::Ambiguous { .. } => 2,
            Self::NotFound { .. } => 3,
            Self::NoNode { .. } => 5,
            Self::TimedOut { .. } | Self::StillDraining { .. } | Self::StillPending { .. } => 6,
            Self::Unsafe(_) | Self::Unverified(_) | Self::Undelivered(_) | Self::Document(_) => 7,
            Self::DrainCancelled { .. } => 8,
            Self::Unhealthy { exit, .. } => *exit,
            Self::Stopped { cause, .. } => cause.exit_code(),
            Self::Unconfirmed { .. } => 9,
            Self::Refused { status, code, .. } => refusal_code(*status, code),
            Self::NotReady { .. } => 7,
            Self::DoctorFindings(exit, _) | Self::BillCheck(exit, _) | Self::Exited(exit) => *exit,
            Self::ModelsLeftOut(_) => 14,
            Self::Drift => 15,
            Self::Config(_) => 78,
            Self::Node { exit, .. } => *exit,
            Self::NotANode { .. } | Self::Undecodable(_) | Self::CutOff { .. } | Self::Io { .. } => 1,
        }
    }
}

fn refusal_code(status: u16, code: &str) -> u8 {
    match (status, code) {
        (401 | 403, _) => 4,
        (404, "not_found") => 3,
        (412, _) | (409, "already_exists" | "already_initialised" | "undo_conflict") => 8,
        (504, _) => 6,
        (503, "unavailable") => 11,
        (500, _) => 1,
        _ => 7,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(status: u16, code: &str) -> CliError {
        let text = |text: &str| text.to_owned();
        CliError::Refused { status, code: code.to_owned(), message: text("no"), next: text("try y") }
    }

    #[test]
    fn the_doctors_warnings_are_not_called_errors() {
        let text = |exit| CliError::DoctorFindings(exit, "checks".to_owned()).to_text();
        assert!(text(10).starts_with("warning: checks") && text(1).starts_with("error: checks"));
    }

    #[test]
    fn scripts_tell_refusals_apart_by_exit_code() {
        let cases = [
            (refused(401, "unauthenticated"), 4),
            (refused(404, "not_found"), 3),
            (refused(412, "revision_conflict"), 8),
            (refused(409, "already_exists"), 8),
            (refused(409, "still_used"), 7),
            (refused(503, "unavailable"), 11),
            (refused(504, "timed_out"), 6),
            (CliError::Unconfirmed { what: "key 17 is revoked".to_owned(), nodes: "3".to_owned() }, 9),
        ];
        for (error, code) in cases {
            assert_eq!(error.exit_code(), code, "{error:?}");
        }
    }

    #[test]
    fn an_error_says_what_to_do_next() {
        assert_eq!(refused(422, "invalid_object").to_text(), "error: no\n next: try y");
    }
}
