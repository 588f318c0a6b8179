//! Items for Quorate's other crates. They are unstable.

pub use crate::cloud_auth::{MailIssuer, MailTokens};
pub use crate::egress_proxy::ProxyChoice;
pub use crate::streamed_body::StreamedBody;
pub use reqwest::Url;
