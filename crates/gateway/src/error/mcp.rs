//! The errors of MCP requests. A model often reads them, so each says whether a retry can help.

use super::code::ErrorCode;
use super::source_and_retry_headers::{Classification, Retry, Source};
use http::StatusCode;
use quorate_dialect::wire::ErrorKind;
use quorate_domain::Name;
use quorate_mcp::RpcError;

/// The reason why an MCP request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum McpError {
    /// The message breaks the protocol.
    #[error(transparent)]
    Invalid(Box<RpcError>),
    /// A web page of a foreign origin sent the request.
    #[error("this Origin is not listed in mcp.origins")]
    Origin,
    /// The key may not use this server or item, or it does not exist.
    #[error(
        "this API key may not use {0:?}, or it does not exist; use a listed name, or ask an administrator \
         to check the mcp lists of the key, its team and its organisation"
    )]
    NotAllowed(String),
    /// The server pins its tools, and this one is not approved as it is now.
    #[error(
        "the tool {0:?} is unknown, new or changed; it cannot be used until an administrator approves it"
    )]
    NotApproved(String),
    /// The session id is not valid, or this server has lost its part of the session.
    #[error("the session is unknown or has expired; reconnect to start a new one")]
    SessionGone(Option<Name>),
    /// A stateless client has reached a server that needs a session.
    #[error("the MCP server {0} needs a session; connect with initialize and revision 2025-11-25")]
    NeedsSession(Name),
    /// The caller must supply their own identity.
    #[error("the MCP server {server} needs {needs}{link}")]
    LoginRequired {
        /// The server.
        server: Name,
        /// What it needs.
        needs: &'static str,
        /// The link at which the user can log in, if there is one. Records and logs leave it out.
        link: String,
    },
    /// The server is unreachable, or did not respond as the protocol requires.
    #[error("the MCP server {0} {1}")]
    Server(Name, String),
    /// The server reported an error, which the client got as it is.
    #[error("the MCP server {0} reported {1}")]
    Reported(Name, String),
}

impl McpError {
    pub(super) fn classify(&self) -> Classification {
        let caller =
            |status, code| (status, ErrorKind::InvalidRequestError, code, Source::Caller, Retry::Useless);
        let server = |code| {
            (StatusCode::BAD_GATEWAY, ErrorKind::ServerError, code, Source::Provider, Retry::MayChargeTwice)
        };
        match self {
            Self::Invalid(_) | Self::NeedsSession(_) => {
                caller(StatusCode::BAD_REQUEST, ErrorCode::McpInvalidMessage)
            }
            Self::Origin | Self::NotAllowed(_) => caller(StatusCode::FORBIDDEN, ErrorCode::McpNotAllowed),
            Self::NotApproved(_) => caller(StatusCode::FORBIDDEN, ErrorCode::McpToolNotApproved),
            Self::SessionGone(_) => caller(StatusCode::NOT_FOUND, ErrorCode::McpSessionNotFound),
            Self::LoginRequired { .. } => caller(StatusCode::FORBIDDEN, ErrorCode::McpLoginRequired),
            Self::Server(..) => server(ErrorCode::McpServerFailed),
            Self::Reported(..) => server(ErrorCode::McpToolError),
        }
    }
}
