//! Providers of OpenAI's Responses API, for clients of other APIs. The provider stores nothing: reasoning
//! comes back encrypted, and is sent again with the next request.

mod messages;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod stream;
