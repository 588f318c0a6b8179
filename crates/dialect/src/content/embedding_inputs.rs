//! Takes an embeddings request and its response apart by input, so that each vector can be cached by itself.

use super::json_string::decode;
use super::text_fields::{is_string, parse};
use crate::wire::json_scan::borrowed_value::Node;
use bytes::Bytes;
use std::borrow::Cow;
use std::ops::Range;

/// The most inputs that OpenAI takes. A larger request is cached as a whole.
const INPUTS_MAX: usize = 2_048;

/// The inputs of a request in OpenAI's format.
#[derive(Debug)]
pub struct EmbeddingInputs {
    body: Bytes,
    list: Range<usize>,
    inputs: Vec<Range<usize>>,
}

/// A response in OpenAI's format. Each part is JSON text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Embeddings {
    /// The vectors, in the order of the inputs.
    pub vectors: Vec<Bytes>,
    /// The model.
    pub model: String,
    /// The usage.
    pub usage: String,
}

impl EmbeddingInputs {
    /// Finds the inputs of a valid request. Returns `None` unless they are texts, or lists of tokens.
    #[must_use]
    pub fn of(body: &Bytes) -> Option<Self> {
        let list = Node::of(body).get("input")?;
        let span = |item: Node<'_>| (is_string(item) || item.is_list()).then(|| item.span(body));
        let inputs: Vec<_> = list.items().take(INPUTS_MAX + 1).map(span).collect::<Option<_>>()?;
        (1..=INPUTS_MAX).contains(&inputs.len()).then(|| Self {
            body: body.clone(),
            list: list.span(body),
            inputs,
        })
    }

    /// Returns the bytes of the `input` field's value.
    #[must_use]
    pub const fn span(&self) -> &Range<usize> {
        &self.list
    }

    /// Returns each input, with whether it is a text. A text is decoded.
    pub fn iter(&self) -> impl Iterator<Item = (bool, Cow<'_, str>)> {
        let inputs = self.inputs.iter().map(|span| Node::of(&self.body[span.clone()]));
        inputs.map(|it| if is_string(it) { (true, decode(it.raw())) } else { (false, it.raw().into()) })
    }

    /// Returns the request with only the inputs at these positions.
    #[must_use]
    pub fn request_for(&self, positions: &[usize]) -> Bytes {
        let inputs: Vec<_> = positions.iter().map(|at| &self.body[self.inputs[*at].clone()]).collect();
        [&self.body[..self.list.start], b"[", &inputs.join(&b","[..]), b"]", &self.body[self.list.end..]]
            .concat()
            .into()
    }
}

impl Embeddings {
    /// The usage of a response that no provider worked on.
    pub const NO_USAGE: &str = r#"{"prompt_tokens":0,"total_tokens":0}"#;

    /// Reads a response. Returns `None` unless it has exactly one vector for each of `n_inputs`.
    #[must_use]
    pub fn read(body: &Bytes, n_inputs: usize) -> Option<Self> {
        let (response, mut vectors) = (parse(body)?, vec![None; n_inputs]);
        for (position, item) in response.get("data")?.items().enumerate() {
            let index = item.get("index").and_then(Node::count).map_or(position, |index| index as usize);
            let vector = body.slice(item.get("embedding")?.span(body));
            vectors.get_mut(index)?.replace(vector).is_none().then_some(())?;
        }
        let raw = |name, default| response.get(name).map_or(default, Node::raw).to_owned();
        let vectors = vectors.into_iter().collect::<Option<_>>()?;
        Some(Self { vectors, model: raw("model", "null"), usage: raw("usage", Self::NO_USAGE) })
    }

    /// Writes the response.
    #[must_use]
    pub fn to_bytes(&self) -> Bytes {
        let mut body = br#"{"object":"list","data":["#.to_vec();
        for (index, vector) in self.vectors.iter().enumerate() {
            let separator = if index == 0 { "" } else { "," };
            body.extend(format!(r#"{separator}{{"object":"embedding","index":{index},"embedding":"#).bytes());
            body.extend_from_slice(vector);
            body.push(b'}');
        }
        body.extend(format!(r#"],"model":{},"usage":{}}}"#, self.model, self.usage).bytes());
        body.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_reduced_to_some_of_its_inputs() {
        let inputs = EmbeddingInputs::of(&r#"{"input": ["a", "\u0062", "c"], "model": "m"}"#.into()).unwrap();
        assert_eq!(inputs.iter().map(|(_, text)| text).collect::<Vec<_>>(), ["a", "b", "c"]);
        assert_eq!(inputs.request_for(&[0, 2]), r#"{"input": ["a","c"], "model": "m"}"#);
        assert!(
            EmbeddingInputs::of(&r#"{"input": [1, 2]}"#.into()).is_none(),
            "these are the tokens of one input"
        );
    }

    #[test]
    fn vectors_are_read_by_index_and_none_may_be_missing_or_repeated() {
        let body = |a, b| {
            format!(r#"{{"data":[{{"index":{a},"embedding":[1]}},{{"index":{b},"embedding":"AA"}}]}}"#)
        };
        let read = Embeddings::read(&body(1, 0).into(), 2).unwrap();
        assert_eq!(read.vectors, [r#""AA""#, "[1]"]);
        assert_eq!(Embeddings::read(&read.to_bytes(), 2), Some(read));
        assert_eq!(Embeddings::read(&body(0, 0).into(), 2), None);
        assert_eq!(Embeddings::read(&body(0, 1).into(), 3), None);
    }
}
