//! Decides whether an `image_url` points to an image, or to a document or video.

use crate::wire::google_field_names::GOOGLE_FILES_HOST;
use serde::Deserialize;
use std::borrow::Cow;

/// Checks whether an `image_url` appears to point to an image.
///
/// Returns `false` for a data URL of another type, a document or video extension, and a `YouTube` video.
/// Google's models process the latter as video regardless of the declared type.
pub(super) fn is_image_url(image_url: &str) -> bool {
    #[derive(Deserialize)]
    struct Image<'a> {
        #[serde(borrow)]
        url: Cow<'a, str>,
    }
    let url = serde_json::from_str(image_url).map(|Image { url }| url);
    let Ok(url) = url.or_else(|_| serde_json::from_str::<Cow<'_, str>>(image_url)) else { return false };
    points_to_image(&url)
}

/// Does the same for the decoded URL.
pub(super) fn points_to_image(url: &str) -> bool {
    let url = url.trim_start();
    let has_prefix =
        |prefix: &str| url.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix));
    if has_prefix("data:") {
        return has_prefix("data:image/");
    }
    let without_query = url.split(['?', '#']).next().unwrap_or_default().to_ascii_lowercase();
    let after_scheme = ["https:", "http:"]
        .iter()
        .find_map(|scheme| without_query.strip_prefix(scheme))
        .unwrap_or(&without_query);
    let authority = after_scheme.split(['/', '\\']).find(|part| !part.is_empty()).unwrap_or_default();
    // URL parsers disagree on the host if the authority has user info or escapes.
    let is_ambiguous = authority.contains(['@', '%']) || !authority.is_ascii();
    let is_youtube = |label: &str| matches!(label, "youtube" | "youtu" | "youtube-nocookie");
    // An uploaded file has the type of its upload.
    let is_stored = authority == GOOGLE_FILES_HOST;
    let is_video = authority != "img.youtube.com" && authority.split('.').any(is_youtube);
    !is_ambiguous
        && !is_video
        && !is_stored
        && !matches!(without_query.rsplit('.').next(), Some("pdf" | "mp4" | "mov" | "webm"))
}
