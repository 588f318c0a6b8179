//! Reads the pages of a provider's list of batches, newest first.

use super::job_api::JobApi;
use crate::wire::BodyFields;
use crate::wire::percent_encoding::encode_segment;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Deserialize;

/// One page of the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobPage {
    /// The jobs.
    pub jobs: Vec<ListedJob>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
}

/// One job in the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedJob {
    /// The provider's id for it.
    pub id: String,
    /// Its object.
    pub object: Bytes,
}

impl JobApi {
    /// The metadata field that holds the marker of an OpenAI batch.
    pub const MARKER_FIELD: &str = "quorate_owner";

    /// Returns the path of a page, or `None` if the API has no list.
    #[must_use]
    pub fn page_path(self, cursor: Option<&str>) -> Option<String> {
        let (size, after) = match self {
            Self::OpenAiBatch => ("limit=100", "after"),
            Self::AnthropicBatch => ("limit=1000", "after_id"),
            Self::GeminiBatch => ("pageSize=100", "pageToken"),
            Self::BackgroundResponse => return None,
        };
        let cursor = cursor.map(|cursor| format!("&{after}={}", encode_query(cursor)));
        Some(format!("{}?{size}{}", self.collection(), cursor.unwrap_or_default()))
    }

    /// Reads a page. Returns `None` if it is not one.
    #[must_use]
    pub fn read_page(self, page: &Bytes) -> Option<JobPage> {
        #[derive(Deserialize)]
        struct Page<'a> {
            #[serde(borrow, default, alias = "operations")]
            data: Vec<&'a RawValue>,
            #[serde(default)]
            has_more: bool,
            #[serde(default, rename = "nextPageToken")]
            token: Option<String>,
        }
        let Page { data, has_more, token } = serde_json::from_slice(page).ok()?;
        let listed = |object: &RawValue| {
            let object = page.slice_ref(object.get().as_bytes());
            Some(ListedJob { id: self.id_in(&object)?, object })
        };
        let jobs: Vec<_> = data.into_iter().map(listed).collect::<Option<_>>()?;
        let after_last = jobs.last().filter(|_| has_more).map(|last| last.id.clone());
        Some(JobPage { next: token.filter(|token| !token.is_empty()).or(after_last), jobs })
    }

    /// Returns whether the API has a field in which the gateway can mark a job, in order to find it later.
    #[must_use]
    pub const fn has_markers(self) -> bool {
        matches!(self, Self::OpenAiBatch | Self::GeminiBatch)
    }

    /// Returns the marker in a job's object. In Gemini's API it is the first word of the display name.
    #[must_use]
    pub fn marker_in(self, object: &[u8]) -> Option<String> {
        let field = if self == Self::GeminiBatch { "displayName" } else { Self::MARKER_FIELD };
        let text = BodyFields::read(object).scalar_at(["metadata", field].into_iter())?;
        text.split(' ').next().map(str::to_owned)
    }
}

/// A path segment may have characters that a query may not.
fn encode_query(value: &str) -> String {
    encode_segment(value).replace('+', "%2B").replace('&', "%26").replace('=', "%3D")
}
