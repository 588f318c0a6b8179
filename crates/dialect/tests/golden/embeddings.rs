//! Golden cases for embeddings at vendors whose API is not OpenAI's. Results are in `embeddings.expected`.

use bytes::Bytes;
use expect_test::expect_file;
use quorate_dialect::{Operation, TranslatedRequest, Untranslatable, Vendor};

/// What clients say beside the model.
pub(crate) const ASKED: [&str; 4] = [
    r#""input":"a\"b","user":"ann""#,
    r#""input":["a"],"dimensions":2,"encoding_format":"base64","input_type":"search_query""#,
    r#""input":["a","b"]"#,
    r#""input":[[1,2]]"#,
];

/// A model at a vendor, and what it may answer.
pub(crate) struct Embedder {
    pub(crate) vendor: &'static str,
    model: &'static str,
    pub(crate) answers: &'static [&'static str],
}

pub(crate) const EMBEDDERS: [Embedder; 5] = [
    Embedder { vendor: "gemini", model: "e", answers: &[r#"{"embeddings":[{"values":[0.5,-1]}]}"#] },
    Embedder {
        vendor: "cohere",
        model: "e",
        answers: &[r#"{"embeddings":{"float":[[0.5,-1]]},"meta":{"billed_units":{"input_tokens":3}}}"#],
    },
    Embedder {
        vendor: "vertex",
        model: "text-embedding-005",
        answers: &[
            r#"{"predictions":[{"embeddings":{"values":[0.5,-1],"statistics":{"token_count":3}}},{"embeddings":{"values":[1,0],"statistics":{"token_count":4.0}}}]}"#,
            r#"{"predictions":[{"embeddings":{"values":[0.5,-1],"statistics":{"token_count":3}}},{"embeddings":{"values":[1,0]}}]}"#,
        ],
    },
    Embedder {
        vendor: "bedrock",
        model: "amazon.titan-embed-text-v2:0",
        answers: &[r#"{"embedding":[0.5,-1],"inputTextTokenCount":3,"embeddingsByType":{"float":[0.5,-1]}}"#],
    },
    Embedder {
        vendor: "bedrock",
        model: "eu.cohere.embed-v4:0",
        answers: &[
            r#"{"response_type":"embeddings_by_type","embeddings":{"float":[[0.5,-1],[1,0]]}}"#,
            r#"{"response_type":"embeddings_floats","embeddings":[[0.5,-1]]}"#,
        ],
    },
];

impl Embedder {
    pub(crate) fn request(&self, fields: &str) -> Bytes {
        format!(r#"{{"model":"{}",{fields}}}"#, self.model).into()
    }

    pub(crate) fn told(&self, request: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
        Ok(self
            .row()
            .dialect
            .encode_request(Operation::Embeddings, request)?
            .with_vendor_path(self.row(), None))
    }

    pub(crate) fn got(&self, request: &Bytes, answer: Bytes) -> Bytes {
        self.row().dialect.decode_embeddings(request, answer, None)
    }

    fn row(&self) -> &'static Vendor {
        Vendor::named(self.vendor).expect("a vendor")
    }
}

#[test]
fn every_case_is_as_it_was_read() {
    let mut text = String::new();
    for embedder in EMBEDDERS {
        text += &format!("== {} at {}\n", embedder.model, embedder.vendor);
        for fields in ASKED {
            text += &match embedder.told(&embedder.request(fields)) {
                Ok(TranslatedRequest { path, body, ignored }) => {
                    format!(
                        "{fields}\n-- is told, but for {ignored:?}: {path} {}\n",
                        String::from_utf8_lossy(&body)
                    )
                }
                Err(refused) => format!("{fields}\n-- is not asked: {refused}\n"),
            };
        }
        for answer in embedder.answers {
            let got = embedder.got(&embedder.request(ASKED[0]), Bytes::from(*answer));
            text += &format!("{answer}\n-- client gets {}\n", String::from_utf8_lossy(&got));
        }
    }
    expect_file!["embeddings.expected"].assert_eq(&text);
}
