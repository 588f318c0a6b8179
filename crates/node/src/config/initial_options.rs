//! The parts of a configuration file that the released [`crate::Settings`] lack.

use crate::config::node_options::NodeOptions;
use quorate_gateway::admin::internal::NodeFile;

/// A node's own options, and the objects of its file as they are written.
#[derive(Clone, Debug, Default)]
pub struct InitialOptions {
    pub(crate) node: NodeOptions,
    /// `None` if a program has supplied only the settings.
    pub(crate) file: Option<NodeFile>,
    /// Whether the file was read from its path, and so can be read again.
    pub(crate) can_reload: bool,
}
