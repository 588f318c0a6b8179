//! Reads the `Idempotency-Key` header. Of all requests with the same API key and header, only one is
//! executed.

use crate::error::NotExecuted;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue};
use quorate_dialect::Operation;
use quorate_dialect::wire::Form;
use quorate_domain::KeyId;
use quorate_idempotency::{Digest, RecordId};

const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// The same limit as Stripe's, so that no client has to shorten its keys.
const LENGTH_MAX: usize = 255;

/// The name of an idempotency record, and the fingerprint of the request that uses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IdempotencyKey {
    pub(crate) name: RecordId,
    pub(crate) fingerprint: Digest,
}

impl IdempotencyKey {
    /// Reads the key, if the request has one.
    ///
    /// The fingerprint includes the `attribution` digest, so that no end user receives the response of
    /// another.
    ///
    /// # Errors
    /// The header is empty, too long, not ASCII, or repeated.
    pub(crate) fn read(
        headers: &HeaderMap,
        key: KeyId,
        (operation, path, body): (Operation, &str, &Bytes),
        attribution: impl FnOnce() -> Digest,
    ) -> Result<Option<Self>, NotExecuted> {
        let Some(value) = headers.get(IDEMPOTENCY_KEY) else { return Ok(None) };
        if headers.get_all(IDEMPOTENCY_KEY).iter().nth(1).is_some() {
            return Err(NotExecuted::InvalidKey);
        }
        let name = RecordId { key, text: Digest::of(&[text(value)?.as_bytes()]) };
        let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let form = content_type.filter(|_| operation.takes_form()).map(|kind| Form::parse(kind, body));
        let attribution = attribution();
        let mut parts: Vec<&[u8]> = vec![b"POST", path.as_bytes()];
        match &form {
            Some(Ok(form)) => parts.extend(form.parts()),
            Some(Err(_)) | None => parts.push(body),
        }
        parts.push(attribution.as_bytes());
        let fingerprint = Digest::of(&parts);
        Ok(Some(Self { name, fingerprint }))
    }

    /// Gives each child key names of its own. Their records still count against the root's share.
    pub(crate) fn within(mut self, child: Option<KeyId>) -> Self {
        if let Some(child) = child {
            self.name.text = Digest::of(&[self.name.text.as_bytes(), &child.get().to_be_bytes()]);
        }
        self
    }
}

/// Strips the quotes that the IETF draft requires and that Stripe and many clients leave out.
fn text(value: &HeaderValue) -> Result<&str, NotExecuted> {
    let text = value.to_str().map_err(|_| NotExecuted::InvalidKey)?.trim();
    let text = text.strip_circumfix('"', '"').unwrap_or(text);
    if (1..=LENGTH_MAX).contains(&text.len()) { Ok(text) } else { Err(NotExecuted::InvalidKey) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_key(
        values: &[&str],
        key: u64,
        operation: Operation,
        body: &'static str,
    ) -> Result<IdempotencyKey, NotExecuted> {
        read_key_for(b"", values, key, (operation, body))
    }

    fn read_key_for(
        attribution: &[u8],
        values: &[&str],
        key: u64,
        (operation, body): (Operation, &'static str),
    ) -> Result<IdempotencyKey, NotExecuted> {
        let value = |text: &&str| (IDEMPOTENCY_KEY, HeaderValue::from_bytes(text.as_bytes()).unwrap());
        let mut headers = HeaderMap::new();
        for (name, value) in values.iter().map(value) {
            headers.append(name, value);
        }
        let request = (operation, operation.path(), &Bytes::from_static(body.as_bytes()));
        let read = IdempotencyKey::read(&headers, KeyId::new(key), request, || Digest::of(&[attribution]));
        read.map(Option::unwrap)
    }

    #[test]
    fn a_key_ignores_quotes_and_is_scoped_to_its_api_key() {
        let plain = read_key(&["a-1"], 1, Operation::Chat, "{}").unwrap();
        assert_eq!(read_key(&["\"a-1\""], 1, Operation::Chat, "{}"), Ok(plain));
        assert_ne!(read_key(&["a-1"], 2, Operation::Chat, "{}").unwrap().name, plain.name);
        assert_ne!(read_key(&["a-2"], 1, Operation::Chat, "{}").unwrap().name, plain.name);
        let request = (Operation::Chat, "/", &Bytes::new());
        let read = IdempotencyKey::read(&HeaderMap::new(), KeyId::new(1), request, || Digest::of(&[]));
        assert_eq!(read, Ok(None));
    }

    #[test]
    fn another_body_or_path_is_another_request_of_the_same_name() {
        let plain = read_key(&["a"], 1, Operation::Chat, "{}").unwrap();
        for (operation, body) in [(Operation::Chat, "{ }"), (Operation::Embeddings, "{}")] {
            let other = read_key(&["a"], 1, operation, body).unwrap();
            assert_eq!((other.name, other.fingerprint == plain.fingerprint), (plain.name, false));
        }
    }

    #[test]
    fn the_fingerprint_ignores_the_boundary_of_a_form() {
        let of = |boundary: &str, text: &str| {
            let part = format!("--{boundary}\r\ncontent-disposition: form-data; name=model\r\n\r\n{text}");
            let body = Bytes::from(format!("{part}\r\n--{boundary}--\r\n"));
            let content_type = format!("multipart/form-data; boundary={boundary}");
            let headers = [(IDEMPOTENCY_KEY, "a".to_owned()), (CONTENT_TYPE, content_type)];
            let headers = headers.map(|(name, value)| (name, HeaderValue::try_from(value).unwrap()));
            let request = (Operation::Transcriptions, "/", &body);
            IdempotencyKey::read(&headers.into_iter().collect(), KeyId::new(1), request, || Digest::of(&[]))
                .unwrap()
        };
        assert_eq!(of("x", "m"), of("yy", "m"));
        assert_ne!(of("x", "m"), of("x", "n"));
    }

    #[test]
    fn the_same_body_for_another_end_user_is_another_request() {
        let [ann, bob] = [b"ann", b"bob"]
            .map(|attribution| read_key_for(attribution, &["a"], 1, (Operation::Chat, "{}")).unwrap());
        assert_eq!((ann.name, ann.fingerprint == bob.fingerprint), (bob.name, false));
    }

    #[test]
    fn an_invalid_key_is_rejected() {
        let long = "x".repeat(LENGTH_MAX + 1);
        for values in [vec![""], vec!["\"\""], vec![long.as_str()], vec!["a", "a"], vec!["\u{e9}"]] {
            assert_eq!(
                read_key(&values, 1, Operation::Chat, "{}"),
                Err(NotExecuted::InvalidKey),
                "{values:?}"
            );
        }
        assert!(read_key(&[&long[1..]], 1, Operation::Chat, "{}").is_ok());
    }
}
