//! Finds what a request can be billed for besides its text and its output limit.
//!
//! The scan reads the body as the client sent it, so errors can name the client's own fields. It accepts
//! every shape: content it does not know is bounded by the context window, and a tool it does not know has no
//! bound. `prompt_bound` and `usage_bound` turn the result into tokens.

pub(crate) mod classify_tools;
pub(crate) mod hosted_tool_types;
mod messages;
mod scan_state;
pub(crate) mod top_level_options;

pub(crate) use scan_state::{Features, open_tool_named};

use crate::api_and_operation_enums::client_api::ClientApi;
use crate::wire::JsonBody;
use crate::wire::json_scan::borrowed_value::Node;
use scan_state::{Scan, shortened};
use std::borrow::Cow;

impl Features {
    /// Scans a request body, which must be valid JSON.
    pub(crate) fn of(api: ClientApi, body: &JsonBody) -> Self {
        Self::scan(api, body, None)
    }

    /// Does the same, but skips `messages` if their decoder has counted them and seen only text.
    pub(crate) fn of_decoded(api: ClientApi, body: &JsonBody, n_text_messages: Option<u32>) -> Self {
        // The scan reads these fields of a message or a result, and decoders do not.
        let has_unread_field = ["audio", "citations", "output"].iter().any(|name| body.may_have_field(name));
        let found = Self::scan(api, body, n_text_messages.filter(|_| !has_unread_field));
        debug_assert_eq!(format!("{found:?}"), format!("{:?}", Self::of(api, body)));
        found
    }

    /// Scans only these top-level fields of the body. One message may stand for the list of messages.
    pub(crate) fn of_fields(api: ClientApi, body: &JsonBody, fields: &[(Cow<'_, str>, Node<'_>)]) -> Self {
        let mut scan = Scan::new(api, body.bytes());
        fields.iter().filter(|(_, it)| !it.is_null()).for_each(|(name, it)| scan.top_level_field(name, *it));
        scan.finish()
    }

    fn scan(api: ClientApi, body: &JsonBody, n_text_messages: Option<u32>) -> Self {
        let (request, body) = (body.root(), body.bytes());
        let mut scan = Scan::new(api, body);
        for (name, value) in request.fields().filter(|(_, value)| !value.is_null()) {
            match n_text_messages.filter(|_| name == "messages") {
                Some(count) => scan.found.messages = scan.found.messages.saturating_add(count),
                None => scan.top_level_field(&name, value),
            }
        }
        scan.apply_shared_call_limit(request);
        scan.find_kept_tools(request);
        scan.found.reasoning_max = top_level_options::reasoning_max(request);
        scan.finish()
    }

    /// Returns the first top-level field that is not part of the client's API.
    pub(crate) fn unknown_field(api: ClientApi, body: &[u8]) -> Option<String> {
        let mut fields = Node::of(body).fields().filter(|(_, value)| !value.is_null());
        fields
            .find(|(name, _)| !top_level_options::is_documented(api, name))
            .map(|(name, _)| shortened(&name))
    }
}
