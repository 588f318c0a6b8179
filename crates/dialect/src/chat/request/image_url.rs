//! Decides whether an `image_url` points to an image, or to a document or video.

use serde::Deserialize;
use std::borrow::Cow;

/// Whether an `image_url` is that of a picture, as far as it says: not data of another type, a document or a film by its name, or a video at `YouTube`, which
/// Google's models watch whatever they are told that it is.
pub(super) fn is_image_url(image_url: &str) -> bool {
    #[derive(Deserialize)]
    struct Image<'a> {
        #[serde(borrow)]
        url: Cow<'a, str>,
    }
    let url = serde_json::from_str(image_url).map(|Image { url }| url);
    let Ok(url) = url.or_else(|_| serde_json::from_str::<Cow<'_, str>>(image_url)) else { return false };
    let url = url.trim_start();
    let begins = |with: &str| url.get(..with.len()).is_some_and(|begun| begun.eq_ignore_ascii_case(with));
    if begins("data:") {
        return begins("data:image/");
    }
    let place = url.split(['?', '#']).next().unwrap_or_default().to_ascii_lowercase();
    let after_scheme =
        ["https:", "http:"].iter().find_map(|scheme| place.strip_prefix(scheme)).unwrap_or(&place);
    let authority = after_scheme.split(['/', '\\']).find(|part| !part.is_empty()).unwrap_or_default();
    // Readers of addresses differ in where a host is that has a user or an escape.
    let is_unclear = authority.contains(['@', '%']) || !authority.is_ascii();
    let is_youtube = |label: &str| matches!(label, "youtube" | "youtu" | "youtube-nocookie");
    let is_video = authority != "img.youtube.com" && authority.split('.').any(is_youtube);
    !is_unclear && !is_video && !matches!(place.rsplit('.').next(), Some("pdf" | "mp4" | "mov" | "webm"))
}
