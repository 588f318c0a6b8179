//! Proves to a provider who we are, where that takes more than a fixed value in a header.
//!
//! An [`Issuer`] gets a proof: from this node's environment and files, and from whoever issues tokens. A [`Keeper`] holds it and
//! renews it ahead of its end. A [`Proof`] is put into each request at the last moment.

mod aws;
mod aws_sigv4;
mod credential_refresher;
mod entra;
mod env_files_and_http;
mod error;
mod google;
mod jwt;
mod method;
mod oauth_token;
mod s3_signer;
mod temporary_credential;

pub(crate) use credential_refresher::Keeper;
pub(crate) use env_files_and_http::Surroundings;
pub use error::AuthError;
pub use method::{Auth, AwsRole};
pub use s3_signer::S3Signer;
use temporary_credential::Issued;
pub(crate) use temporary_credential::Proof;
