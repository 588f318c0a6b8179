//! Items for Quorate's other crates. They are unstable.

pub use crate::chat::request::conversation::{Conversation, KnownPart};
pub use crate::chat::request::open_work::{OpenWork, has_allowance};
pub use crate::chat::response::check_for_client::check_response_noting;
pub use crate::chat::response::chunk_writer::UNREADABLE_EVENT;
pub use crate::chat::response::error_classification::unknown_model::is_unknown_model;
pub use crate::chat::response::output_size::OutputSize;
pub use crate::chat::response::read_usage_and_error::read_response_noting;
pub use crate::chat::response::unknown_counters::UnknownCounters;
pub use crate::clients::gemini::interaction::ids::{
    InteractionReference, open_interaction_ids, seal_interaction_ids,
};
pub use crate::clients::gemini::interaction::response::encode_interaction;
pub use crate::clients::gemini::interaction::{Interaction, InteractionTarget};
pub use crate::clients::mixed_chat::MixedChat;
pub use crate::clients::mixed_chat::free_text_calls::FreeTextCalls;
pub use crate::content::cacheable_request::has_side_effects;
pub use crate::content::hashed_request::HashedRequest;
pub use crate::content::named_models::named_models;
pub use crate::content::rewrite_body::{RequestPart, rewrite_parts, wants_raw_output_in};
pub use crate::jobs::batch_entry::{
    BatchEntry, END_USER_FIELDS, limit_name, on_one_line, with_model, with_output_limit, with_vendor_fields,
    without_output_limit,
};
pub use crate::jobs::batch_form::{BatchForm, with_marker};
pub use crate::jobs::batch_frame::BatchFrame;
pub use crate::operations::conversation_items::{input_as_items, items_as_input};
pub use crate::operations::item_references::{references_in, replace_references};
pub use crate::operations::realtime::draft::{Draft, SessionInput};
pub use crate::operations::realtime::output::SessionOutput;
pub use crate::operations::realtime::parameters::SessionParameters;
pub use crate::operations::realtime::settings::{EditedEvent, SessionSettings};
pub use crate::operations::responses_socket::{
    History, SocketEvent, SocketRequest, TurnEvents, socket_error,
};
pub use crate::operations::stored_id_rewrite::{IdError, IdUse, open_ids};
pub use crate::providers::gemini::error::is_missing_object;
pub use crate::providers::gemini::interaction::interaction_as_job;
pub use crate::translate::decode_client_request::decode_interaction;
pub use crate::translate::endpoint_options::{OptionEdit, edit_endpoint_options, endpoint_options};
pub use crate::wire::google_field_names::{GOOGLE_FILES_URL, is_google_name};
