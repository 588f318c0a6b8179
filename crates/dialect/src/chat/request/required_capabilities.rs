//! Reports the model capabilities that a request needs: tools, images, audio, files or a JSON schema.

use super::ChatRequest;
use super::response_format::OutputFormat;

impl ChatRequest {
    /// Checks whether the request declares tools.
    #[must_use]
    pub const fn has_tools(&self) -> bool {
        self.n_tools > 0
    }

    /// Checks whether the prompt contains images.
    #[must_use]
    pub const fn has_images(&self) -> bool {
        self.media.images > 0
    }

    /// Checks whether the prompt contains audio.
    #[must_use]
    pub const fn has_audio(&self) -> bool {
        self.media.audios > 0
    }

    /// Checks whether the prompt contains files.
    #[must_use]
    pub const fn has_files(&self) -> bool {
        self.media.files > 0
    }

    /// Checks whether the response must match a JSON schema.
    #[must_use]
    pub const fn has_schema(&self) -> bool {
        matches!(self.format, OutputFormat::Schema)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn contents(part: &str, fields: &str) -> [bool; 5] {
        let body = format!(r#"{{"model":"m","messages":[{{"role":"user","content":[{part}]}}]{fields}}}"#);
        let request = ChatRequest::parse(&Bytes::from(body)).unwrap();
        [
            request.has_tools(),
            request.has_images(),
            request.has_audio(),
            request.has_files(),
            request.has_schema(),
        ]
    }

    #[test]
    fn detects_each_capability_separately() {
        let text = r#"{"type":"text","text":"a"}"#;
        assert_eq!(contents(text, r#","tools":[],"response_format":{"type":"json_object"}"#), [false; 5]);
        for (index, part, fields) in [
            (0, text, r#","tools":[{"type":"function","function":{"name":"f"}}]"#),
            (0, text, r#","functions":[{"name":"f"}]"#),
            (1, r#"{"type":"image_url","image_url":{"url":"data:image/png,"}}"#, ""),
            (1, r#"{"type":"image_url","image_url":"https://img.youtube.com/vi/a/0"}"#, ""),
            (3, r#"{"type":"image_url","image_url":{"url":"data:text/plain;base64,aGk="}}"#, ""),
            (3, r#"{"type":"image_url","image_url":{"url":"d\u0061ta:video/mp4;base64,aGk="}}"#, ""),
            (3, r#"{"type":"image_url","image_url":{"url":"https://a/b.PDF?c.png"}}"#, ""),
            (3, r#"{"type":"image_url","image_url":"https://youtu.be/a#.png"}"#, ""),
            (3, r#"{"type":"image_url","image_url":{"url":"https://a/b.png","url":"https://a/b.pdf"}}"#, ""),
            (3, r#"{"type":"image_url","image_url":"www.youtube.com/watch?v=a"}"#, ""),
            (3, r#"{"type":"image_url","image_url":"https://img.youtube.com@m.youtube.com/a"}"#, ""),
            (1, r#"{"type":"image_url","image_url":"https://youtube-thumbs.example/a"}"#, ""),
            (2, r#"{"type":"input_audio","input_audio":{"data":""}}"#, ""),
            (3, r#"{"type":"file","file":{"file_id":"f"}}"#, ""),
            (4, text, r#","response_format":{"json_schema":{"name":"s"},"type":"json_\u0073chema"}"#),
        ] {
            let expected: [bool; 5] = std::array::from_fn(|other| other == index);
            assert_eq!(contents(part, fields), expected, "{part} {fields}");
        }
    }
}
