//! Golden cases for embeddings at vendors whose API is not OpenAI's. Results are in `embeddings.expected`.

use bytes::Bytes;
use expect_test::expect_file;
use quorate_dialect::{Operation, TranslatedRequest, Untranslatable, Vendor};

/// The request fields besides the model.
pub(crate) const REQUEST_FIELDS: [&str; 4] = [
    r#""input":"a\"b","user":"ann""#,
    r#""input":["a"],"dimensions":2,"encoding_format":"base64","input_type":"search_query""#,
    r#""input":["a","b"]"#,
    r#""input":[[1,2]]"#,
];

/// A vendor's model and sample responses from it.
pub(crate) struct Embedder {
    pub(crate) vendor: &'static str,
    model: &'static str,
    pub(crate) responses: &'static [&'static str],
}

pub(crate) const EMBEDDERS: [Embedder; 5] = [
    Embedder { vendor: "gemini", model: "e", responses: &[r#"{"embeddings":[{"values":[0.5,-1]}]}"#] },
    Embedder {
        vendor: "cohere",
        model: "e",
        responses: &[r#"{"embeddings":{"float":[[0.5,-1]]},"meta":{"billed_units":{"input_tokens":3}}}"#],
    },
    Embedder {
        vendor: "vertex",
        model: "text-embedding-005",
        responses: &[
            r#"{"predictions":[{"embeddings":{"values":[0.5,-1],"statistics":{"token_count":3}}},{"embeddings":{"values":[1,0],"statistics":{"token_count":4.0}}}]}"#,
            r#"{"predictions":[{"embeddings":{"values":[0.5,-1],"statistics":{"token_count":3}}},{"embeddings":{"values":[1,0]}}]}"#,
        ],
    },
    Embedder {
        vendor: "bedrock",
        model: "amazon.titan-embed-text-v2:0",
        responses: &[
            r#"{"embedding":[0.5,-1],"inputTextTokenCount":3,"embeddingsByType":{"float":[0.5,-1]}}"#,
        ],
    },
    Embedder {
        vendor: "bedrock",
        model: "eu.cohere.embed-v4:0",
        responses: &[
            r#"{"response_type":"embeddings_by_type","embeddings":{"float":[[0.5,-1],[1,0]]}}"#,
            r#"{"response_type":"embeddings_floats","embeddings":[[0.5,-1]]}"#,
        ],
    },
];

impl Embedder {
    pub(crate) fn request(&self, fields: &str) -> Bytes {
        format!(r#"{{"model":"{}",{fields}}}"#, self.model).into()
    }

    pub(crate) fn encode(&self, request: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
        Ok(self
            .row()
            .dialect
            .encode_request(Operation::Embeddings, request)?
            .with_vendor_path(self.row(), None))
    }

    pub(crate) fn received(&self, request: &Bytes, response: Bytes) -> Bytes {
        self.row().dialect.decode_embeddings(request, response, None)
    }

    fn row(&self) -> &'static Vendor {
        Vendor::named(self.vendor).expect("a vendor")
    }
}

#[test]
fn embeddings_match_the_golden_file() {
    let mut text = String::new();
    for embedder in EMBEDDERS {
        text += &format!("== {} at {}\n", embedder.model, embedder.vendor);
        for fields in REQUEST_FIELDS {
            text += &match embedder.encode(&embedder.request(fields)) {
                Ok(TranslatedRequest { path, body, ignored }) => {
                    format!(
                        "{fields}\n-- is told, but for {ignored:?}: {path} {}\n",
                        String::from_utf8_lossy(&body)
                    )
                }
                Err(error) => format!("{fields}\n-- is not asked: {error}\n"),
            };
        }
        for response in embedder.responses {
            let received = embedder.received(&embedder.request(REQUEST_FIELDS[0]), Bytes::from(*response));
            text += &format!("{response}\n-- client gets {}\n", String::from_utf8_lossy(&received));
        }
    }
    expect_file!["embeddings.expected"].assert_eq(&text);
}
