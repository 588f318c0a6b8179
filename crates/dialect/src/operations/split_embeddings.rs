//! Splits an embeddings request that has more inputs than its model takes at once, and merges the responses.

use crate::wire::json_scan::borrowed_value::Node;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde_json::json;
use std::ops::Range;

/// The most requests into which one is split. OpenAI takes this many inputs, and some models take only one.
const PARTS_MAX: usize = 2_048;

/// A request that is sent in parts, and the vectors received so far.
#[derive(Debug)]
pub struct SplitEmbeddings {
    body: Bytes,
    /// The byte range of each input in `body`.
    inputs: Vec<Range<usize>>,
    inputs_per_part: usize,
    /// The items of the merged `data` list, separated by commas.
    data: String,
    n_embedded: usize,
    model: Option<String>,
    /// The sum over the parts, or `None` if one of them reported no usage.
    tokens: Option<u64>,
}

/// A part's response does not have exactly one vector for each of its inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrongVectors;

#[derive(Deserialize)]
struct Response<'a> {
    #[serde(borrow)]
    data: Vec<Vector<'a>>,
    model: Option<String>,
    usage: Option<Usage>,
}

#[derive(Deserialize)]
struct Vector<'a> {
    index: Option<usize>,
    #[serde(borrow)]
    embedding: &'a RawValue,
}

#[derive(Deserialize)]
struct Usage {
    prompt_tokens: Option<u64>,
    total_tokens: Option<u64>,
}

impl SplitEmbeddings {
    /// Splits the list in `field`. Returns `None` if it fits one request, needs too many, or is the tokens of a
    /// single input. Inputs of mixed kinds are not split either: a target might take only the first parts.
    pub(crate) fn of_list(body: &Bytes, field: &str, inputs_per_part: usize) -> Option<Self> {
        let inputs_max = inputs_per_part.saturating_mul(PARTS_MAX);
        let items = Node::of(body).get(field)?.items().take(inputs_max.saturating_add(1));
        let inputs: Vec<_> =
            items.map(|item| item.count().is_none().then(|| item.span(body))).collect::<Option<_>>()?;
        let is_one_kind = inputs.iter().all(|input| body[input.start] == body[inputs[0].start]);
        (is_one_kind && inputs_per_part < inputs.len() && inputs.len() <= inputs_max).then(|| Self {
            body: body.clone(),
            inputs,
            inputs_per_part,
            data: String::new(),
            n_embedded: 0,
            model: None,
            tokens: Some(0),
        })
    }

    /// Returns whether a part has been embedded.
    #[must_use]
    pub const fn has_started(&self) -> bool {
        self.n_embedded > 0
    }

    /// Returns whether every part has been embedded.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        self.n_embedded == self.inputs.len()
    }

    /// Returns the size of the whole response in bytes, projected from the vectors received so far.
    #[must_use]
    pub fn projected_len(&self) -> usize {
        self.data.len().checked_div(self.n_embedded).unwrap_or(0).saturating_mul(self.inputs.len())
    }

    fn next_inputs(&self) -> &[Range<usize>] {
        self.inputs[self.n_embedded..].chunks(self.inputs_per_part).next().unwrap_or_default()
    }

    /// Returns the client's request with only the inputs of the first part that has no response yet.
    #[must_use]
    pub fn next_request(&self) -> Bytes {
        let span = |inputs: &[Range<usize>]| {
            inputs.first().zip(inputs.last()).map_or(0..0, |(first, last)| first.start..last.end)
        };
        let (all, part) = (span(&self.inputs), span(self.next_inputs()));
        [&self.body[..all.start], &self.body[part], &self.body[all.end..]].concat().into()
    }

    /// Adds the response to [`Self::next_request`], in OpenAI's format.
    ///
    /// # Errors
    /// See [`WrongVectors`]. Nothing is added then.
    pub fn add_response(&mut self, body: &[u8]) -> Result<(), WrongVectors> {
        let Response { mut data, model, usage } = serde_json::from_slice(body).map_err(|_| WrongVectors)?;
        data.sort_by_key(|vector| vector.index);
        let is_in_place = |(at, vector): (usize, &Vector<'_>)| vector.index.is_none_or(|index| index == at);
        if data.len() != self.next_inputs().len() || !data.iter().enumerate().all(is_in_place) {
            return Err(WrongVectors);
        }
        for Vector { embedding, .. } in data {
            let (separator, index) = (if self.has_started() { "," } else { "" }, self.n_embedded.to_string());
            self.data.extend([separator, r#"{"object":"embedding","index":"#, &index]);
            self.data.extend([r#","embedding":"#, embedding.get(), "}"]);
            self.n_embedded += 1;
        }
        let tokens = usage.and_then(|usage| usage.prompt_tokens.or(usage.total_tokens));
        self.tokens = self.tokens.zip(tokens).map(|(sum, more)| sum.saturating_add(more));
        self.model = model;
        Ok(())
    }

    /// Returns the response to the whole request, in OpenAI's format.
    #[must_use]
    pub fn into_response(self) -> Bytes {
        let usage = self.tokens.map_or_else(String::new, |tokens| {
            format!(r#","usage":{{"prompt_tokens":{tokens},"total_tokens":{tokens}}}"#)
        });
        format!(r#"{{"object":"list","data":[{}],"model":{}{usage}}}"#, self.data, json!(self.model)).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(input: &str, inputs_per_part: usize) -> Option<SplitEmbeddings> {
        let body = format!(r#"{{"model":"e","input":{input},"dimensions":2}}"#);
        SplitEmbeddings::of_list(&body.into(), "input", inputs_per_part)
    }

    #[test]
    fn parts_keep_the_other_fields_and_vectors_keep_the_order_of_their_inputs() {
        let mut parts = split(r#"[ "a,", "]" , "c" ]"#, 2).unwrap();
        assert_eq!(parts.next_request(), r#"{"model":"e","input":[ "a,", "]" ],"dimensions":2}"#);
        let reversed = r#"{"data":[{"index":1,"embedding":[1.0]},{"index":0,"embedding":[0]}],"usage":{"prompt_tokens":3}}"#;
        parts.add_response(reversed.as_bytes()).unwrap();
        assert!(!parts.is_complete());
        assert_eq!(parts.next_request(), r#"{"model":"e","input":[ "c" ],"dimensions":2}"#);
        parts
            .add_response(br#"{"data":[{"embedding":"AA=="}],"model":"e","usage":{"total_tokens":2}}"#)
            .unwrap();
        assert!(parts.is_complete());
        let vector =
            |index, embedding| json!({"object": "embedding", "index": index, "embedding": embedding});
        assert_eq!(
            serde_json::from_slice::<serde_json::Value>(&parts.into_response()).unwrap(),
            json!({
                "object": "list",
                "data": [vector(0, json!([0])), vector(1, json!([1.0])), vector(2, json!("AA=="))],
                "model": "e",
                "usage": {"prompt_tokens": 5, "total_tokens": 5},
            })
        );
    }

    #[test]
    fn usage_is_omitted_if_one_part_has_none() {
        let mut parts = split(r#"["a","b"]"#, 1).unwrap();
        parts.add_response(br#"{"data":[{"embedding":[0]}]}"#).unwrap();
        parts.add_response(br#"{"data":[{"embedding":[1]}],"usage":{"prompt_tokens":1}}"#).unwrap();
        assert!(Node::of(&parts.into_response()).get("usage").is_none());
    }

    #[test]
    fn missing_extra_and_duplicate_vectors_are_rejected() {
        let mut parts = split(r#"["a","b","c"]"#, 2).unwrap();
        let first = parts.next_request();
        for indexes in [&[0][..], &[0, 1, 2], &[0, 0], &[1, 2]] {
            let data: Vec<_> = indexes.iter().map(|index| json!({"index": index, "embedding": []})).collect();
            assert_eq!(parts.add_response(json!({"data": data}).to_string().as_bytes()), Err(WrongVectors));
        }
        assert_eq!(parts.next_request(), first);
    }

    #[test]
    fn only_a_list_of_too_many_inputs_is_split() {
        let texts = |count| json!(vec![""; count]).to_string();
        assert!(split(&texts(PARTS_MAX), 1).is_some());
        assert!(split(&texts(PARTS_MAX + 1), 1).is_none());
        assert!(split(&texts(2), 2).is_none());
        assert!(split(&texts(2), 0).is_none());
        assert!(split(r#""one text""#, 1).is_none());
        assert!(split("[[1],[2]]", 1).is_some());
        assert!(split(r#"["a",[2]]"#, 1).is_none());
        assert!(split("[1,2,3]", 1).is_none(), "these are the tokens of one input");
    }
}
