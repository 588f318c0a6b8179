//! MCP servers, who may use them, and what the cluster stores about each. They need cluster level 4.

pub(crate) mod access_list;
pub(crate) mod pins_and_grants;
pub(crate) mod server;
