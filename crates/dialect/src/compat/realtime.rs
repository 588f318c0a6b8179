//! The earlier paths of items in `operations::realtime`.

pub use crate::operations::realtime::{
    Bound, Conversation, Extras, News, PATH, Refused, Said, Told, Wish, cancel_event, error_event, event_id,
};
