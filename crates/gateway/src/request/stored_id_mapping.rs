//! Maps between the ids that clients see for stored objects and the providers' ids.
//!
//! A client's id is sealed, so that only keys of the same owner can open it ([`quorate_catalog::StoredObjectRef`]).
//! Requests have their ids opened and go to the provider that stores the objects. Responses have their ids
//! sealed.

use crate::error::{RequestError, excerpt};
use crate::node_context::NodeContext;
use parking_lot::Mutex;
use quorate_catalog::internal::{LEVEL_OPTIONS, item_id_in};
use quorate_catalog::{ApiKey, StoredObjectKind, StoredObjectRef};
use quorate_dialect::ClientApi;
use quorate_dialect::internal::{IdError, IdUse, open_ids};
use quorate_dialect::operations::{IdSealer, UnsealError, may_reference_stored_objects_in};
use quorate_dialect::wire::JsonBody;
use quorate_domain::Name;
use quorate_ledger::JobId;
use std::fmt;
use std::sync::Arc;

/// An object without a [`StoredObjectKind`] is sealed as a response, and shown with the prefix that clients know.
const RESPONSE_PREFIX: &str = "resp_";

/// Replaces the sealed ids in a request body with the provider's. Also returns that provider, if there were
/// any.
///
/// # Errors
/// An id is unknown, belongs to another owner, or is stored at another provider than the rest.
pub(crate) fn open_in_body(
    node: &NodeContext,
    api: ClientApi,
    key: &ApiKey,
    body: JsonBody,
) -> Result<(JsonBody, Option<Name>), RequestError> {
    if !may_reference_stored_objects_in(api, &body) {
        return Ok((body, None));
    }
    let mut provider = None;
    let mut open_id = |id: &str, id_use| {
        let provider =
            if matches!(id_use, IdUse::Comparison | IdUse::Reasoning) { &mut None } else { &mut provider };
        open(node, id, key, provider).or_else(|| match id_use {
            IdUse::Object => None,
            IdUse::Media | IdUse::Comparison => (!all_nodes_seal(node)).then(|| id.to_owned()),
            // The provider's own id has been looked up among the owner's items.
            IdUse::Reasoning => item_id_in(id).is_none().then(|| id.to_owned()),
            IdUse::Label => item_id_in(id),
        })
    };
    let body = open_ids(api, &body, &mut open_id).map_err(|IdError { field, error }| match error {
        UnsealError::Unknown(id) => RequestError::unknown_id_in(&field, &id),
        UnsealError::Invalid(invalid) => invalid.into(),
    })?;
    Ok((body, provider))
}

/// Returns the provider's id for an object that is stored at `provider`. Sets `provider` if it is `None`.
pub(crate) fn open(
    node: &NodeContext,
    id: &str,
    key: &ApiKey,
    provider: &mut Option<Name>,
) -> Option<String> {
    let object = node.catalog().unseal(id, key).or_else(|| open_resource(node, id, key)).or_else(|| {
        let (prefix, rest) = id.split_at(id.find('_')? + 1);
        node.catalog().unseal(&[RESPONSE_PREFIX, rest].concat(), key).filter(|it| it.id.starts_with(prefix))
    })?;
    (*provider.get_or_insert_with(|| object.provider.clone()) == object.provider).then_some(object.id)
}

/// Returns the client's name for a resource at Google, such as `files/abc`. Its id is in hexadecimal, because
/// Google's SDKs read only lower-case letters and digits from a URI.
pub(crate) fn seal_resource(node: &NodeContext, name: &str, key: &ApiKey, provider: &Name) -> Option<String> {
    let (collection, _) = name.split_once('/')?;
    let object =
        StoredObjectRef { kind: StoredObjectKind::Response, provider: provider.clone(), id: name.to_owned() };
    let sealed = node.catalog().seal(&object, key)?;
    let digits = sealed.strip_prefix(RESPONSE_PREFIX)?.bytes().flat_map(|byte| [byte >> 4, byte & 15]);
    let digits: String = digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect();
    Some(format!("{collection}/{digits}"))
}

/// Reverses [`seal_resource`]. The object's id is the provider's name for it, in the same collection.
pub(crate) fn open_resource(node: &NodeContext, name: &str, key: &ApiKey) -> Option<StoredObjectRef> {
    let (collection, digits) = name.split_once('/')?;
    let byte = |at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok().map(char::from);
    let sealed: String = (0..digits.len()).step_by(2).map(byte).collect::<Option<_>>()?;
    let object = node.catalog().unseal(&[RESPONSE_PREFIX, &sealed].concat(), key)?;
    (object.id.split_once('/')?.0 == collection).then_some(object)
}

pub(crate) fn open_error(error: UnsealError) -> RequestError {
    match error {
        UnsealError::Unknown(id) => RequestError::UnknownId(excerpt(&id)),
        UnsealError::Invalid(invalid) => invalid.into(),
    }
}

/// Checks that no node runs release 0.3.0, which neither seals nor opens the ids of media, reasoning and
/// diagnostics.
pub(crate) fn all_nodes_seal(node: &NodeContext) -> bool {
    node.replica.membership().read().level() >= LEVEL_OPTIONS
}

/// Seals the ids in one provider's response for the owner of a key.
pub(crate) struct OwnerIdSealer {
    node: Arc<NodeContext>,
    key: Arc<ApiKey>,
    provider: Name,
    /// Whether the response itself is stored. A compaction is not, so its id stays the provider's.
    pub(crate) is_response_stored: bool,
    /// Whether its reasoning is stored, as it is unless `store` is false.
    pub(crate) is_reasoning_stored: bool,
    /// Whether the response is an Anthropic message that a thread or cache diagnostics can name.
    pub(crate) is_message_stored: bool,
    /// The job that waits for the id of this response.
    pub(crate) job: Mutex<Option<JobId>>,
    /// Receives the response, in case no client learns its id.
    pub(crate) stored_response: Option<StoredResponse>,
    /// Called with each encrypted reasoning item in the response.
    pub(crate) on_encrypted: Option<EncryptedItemHook>,
}

/// The latest response that a provider has stored for a request.
pub(crate) type StoredResponse = Arc<Mutex<Option<StoredObjectRef>>>;

type EncryptedItemHook = Box<dyn Fn(&str) + Send + Sync>;

impl OwnerIdSealer {
    pub(crate) fn new(node: &Arc<NodeContext>, key: &Arc<ApiKey>, provider: &Name) -> Self {
        Self {
            node: Arc::clone(node),
            key: Arc::clone(key),
            provider: provider.clone(),
            is_response_stored: true,
            is_reasoning_stored: true,
            is_message_stored: false,
            job: Mutex::new(None),
            stored_response: None,
            on_encrypted: None,
        }
    }
}

impl IdSealer for OwnerIdSealer {
    fn seal(&self, field: &str, id: &str) -> Option<String> {
        let prefix = id.split_once(['_', '-']).map_or("", |(prefix, _)| prefix);
        let kind = match prefix {
            _ if id.is_empty() => return None,
            "cfile" => StoredObjectKind::Response,
            _ if field == "input_file_id" => StoredObjectKind::Requests,
            _ if field.contains("file_id") => StoredObjectKind::File,
            "container" | "cntr" | "conv" => StoredObjectKind::Response,
            "msg" if self.is_message_stored => StoredObjectKind::Response,
            "audio" if all_nodes_seal(&self.node) => StoredObjectKind::Response,
            "rs" if !self.is_reasoning_stored => return None,
            // A compaction may repeat an item with an id that the client chose.
            "ig" | "rs" if self.is_response_stored && all_nodes_seal(&self.node) => {
                StoredObjectKind::Response
            }
            "resp" if self.is_response_stored => StoredObjectKind::Response,
            "batch" => StoredObjectKind::Batch,
            "file" => StoredObjectKind::File,
            _ => return None,
        };
        if prefix == "resp"
            && field == "id"
            && let Some(job) = self.job.lock().take()
        {
            self.node.funds.attach_job_later(job, id.to_owned());
        }
        let object = StoredObjectRef { kind, provider: self.provider.clone(), id: id.to_owned() };
        if let Some(stored) = self.stored_response.as_ref().filter(|_| prefix == "resp" && field == "id") {
            *stored.lock() = Some(object.clone());
        }
        let sealed = self.node.catalog().seal(&object, &self.key)?;
        let renamed = sealed.strip_prefix(RESPONSE_PREFIX).filter(|_| prefix != "resp");
        Some(renamed.map(|rest| format!("{prefix}_{rest}")).unwrap_or(sealed))
    }

    fn saw_encrypted(&self, content: &str) {
        if let Some(hook) = &self.on_encrypted {
            hook(content);
        }
    }
}

impl fmt::Debug for OwnerIdSealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OwnerIdSealer").field("provider", &self.provider).finish_non_exhaustive()
    }
}
