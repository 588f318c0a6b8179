//! Finds and edits the audio input and turn detection settings in session events.

use serde_json::{Map, Value};

/// Returns the object at `path`, if any.
pub(super) fn object_at<'v>(value: &'v mut Value, path: &[&str]) -> Option<&'v mut Map<String, Value>> {
    path.iter().try_fold(value, |value, name| value.get_mut(name))?.as_object_mut()
}

/// Keeps turn detection on, but stops the provider from starting responses itself.
pub(super) fn disable_auto_response(detection: &mut Map<String, Value>) {
    detection.insert("create_response".to_owned(), false.into());
    if let Some(timeout) = detection.get_mut("idle_timeout_ms") {
        *timeout = Value::Null;
    }
}

/// Returns the audio input settings of a session event, if present.
pub(super) fn audio_input(event: &mut Value) -> Option<&mut Map<String, Value>> {
    object_at(event, &["session", "audio", "input"])
}

/// Checks whether a session uses the settings layout of the stable API rather than the beta.
pub(super) fn is_supported_session(session: &Value) -> bool {
    session["type"] == "realtime" && session["audio"]["input"].is_object()
}

/// Returns the turn detection settings of a session event, if present.
pub(super) fn turn_detection(event: &mut Value) -> Option<&mut Map<String, Value>> {
    audio_input(event)?.get_mut("turn_detection")?.as_object_mut()
}
