//! Finds and edits the audio input and turn detection settings in session events.

use serde_json::{Map, Value};

/// The object at this path, if there is one.
pub(super) fn object_at<'v>(value: &'v mut Value, path: &[&str]) -> Option<&'v mut Map<String, Value>> {
    path.iter().try_fold(value, |value, name| value.get_mut(name))?.as_object_mut()
}

/// Makes a provider listen, and never answer by itself.
pub(super) fn disable_auto_response(detection: &mut Map<String, Value>) {
    detection.insert("create_response".to_owned(), false.into());
    if let Some(timeout) = detection.get_mut("idle_timeout_ms") {
        *timeout = Value::Null;
    }
}

/// The settings of a session's input, if they are said.
pub(super) fn audio_input(event: &mut Value) -> Option<&mut Map<String, Value>> {
    object_at(event, &["session", "audio", "input"])
}

/// Whether a session has its settings where the API has them since it left its beta.
pub(super) fn is_supported_session(session: &Value) -> bool {
    session["type"] == "realtime" && session["audio"]["input"].is_object()
}

/// How a session tells that somebody has stopped speaking, if it does.
pub(super) fn turn_detection(event: &mut Value) -> Option<&mut Map<String, Value>> {
    audio_input(event)?.get_mut("turn_detection")?.as_object_mut()
}
