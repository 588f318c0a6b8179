//! Parsing of an admin request's body, path, query and preconditions.

pub(crate) mod body;
pub(crate) mod headers;
pub(crate) mod page;
pub(crate) mod path_params;
pub(crate) mod precondition;
pub(crate) mod query;
