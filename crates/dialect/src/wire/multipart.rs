//! Parses `multipart/form-data` bodies in place, without copying them.
//!
//! The parser rejects any form that another parser could read differently, because the provider might then
//! find a different model in it than the gateway did.

use super::request_error::InvalidRequest;
use bytes::Bytes;
use memchr::memmem::Finder;
use std::ops::Range;

/// More than any of these requests has; each is looked at whenever one is looked for.
const PARTS_MAX: usize = 256;

/// A body of parts that have names.
#[derive(Clone, Debug)]
pub struct Form {
    body: Bytes,
    parts: Vec<Part>,
}

/// One of them.
#[derive(Clone, Debug)]
struct Part {
    /// All of it, with its head.
    whole: Range<usize>,
    name: Range<usize>,
    content: Range<usize>,
    /// What the file is called, if it is one.
    filename: Option<Range<usize>>,
}

/// A file in a form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormFile {
    /// Where its name stands.
    pub name: Range<usize>,
    /// Where what is in it stands.
    pub content: Range<usize>,
}

impl Form {
    /// Reads a body of this `content-type`. The body is kept, not copied.
    ///
    /// # Errors
    /// It is no form, or not every reader would find the same parts in it.
    pub fn parse(content_type: &str, body: &Bytes) -> Result<Self, InvalidRequest> {
        let delimiter = format!("\r\n--{}", boundary(content_type)?);
        let finder = Finder::new(&delimiter);
        if !body.starts_with(&delimiter.as_bytes()[2..]) {
            return Err(refused("it does not begin with its boundary"));
        }
        let (mut parts, mut at) = (Vec::new(), delimiter.len() - 2);
        while !matches!(&body[at..], b"--" | b"--\r\n") {
            if !body[at..].starts_with(b"\r\n") || parts.len() == PARTS_MAX {
                return Err(refused("something else follows a boundary than a part, or there are too many"));
            }
            at += 2;
            let length = finder.find(&body[at..]).ok_or_else(|| refused("it breaks off"))?;
            parts.push(Part::read(body, at..at + length)?);
            at += length + delimiter.len();
        }
        Ok(Self { body: body.clone(), parts })
    }

    /// The whole of it.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        &self.body
    }

    /// Its parts, each with its head: all but the boundary, which is another one whenever the same is sent again.
    pub fn parts(&self) -> impl Iterator<Item = &[u8]> {
        self.parts.iter().map(|part| &self.body[part.whole.clone()])
    }

    /// Where the text of this name stands, if there is one.
    ///
    /// # Errors
    /// It is there twice, is a file or no text.
    pub(crate) fn text_span(&self, field: &'static str) -> Result<Option<Range<usize>>, InvalidRequest> {
        let mut named = self.parts.iter().filter(|part| self.body[part.name.clone()] == *field.as_bytes());
        let (Some(part), None) = (named.next(), named.next()) else {
            let is_there = self.parts.iter().any(|part| self.body[part.name.clone()] == *field.as_bytes());
            return if is_there { Err(InvalidRequest::Duplicate { field }) } else { Ok(None) };
        };
        let is_text = std::str::from_utf8(&self.body[part.content.clone()]).is_ok();
        if part.filename.is_some() || !is_text {
            return Err(InvalidRequest::WrongType { field, expected: "a text" });
        }
        Ok(Some(part.content.clone()))
    }

    /// The text of this name, if there is one.
    ///
    /// # Errors
    /// It is there twice, is a file or no text.
    pub fn text(&self, field: &'static str) -> Result<Option<&str>, InvalidRequest> {
        Ok(self.text_span(field)?.map(|place| text_at(&self.body, place)))
    }

    /// All files.
    pub fn files(&self) -> impl Iterator<Item = FormFile> {
        let file =
            |part: &Part| Some(FormFile { name: part.filename.clone()?, content: part.content.clone() });
        self.parts.iter().filter_map(file)
    }
}

/// A text whose place is known.
pub(crate) fn text_at(body: &Bytes, place: Range<usize>) -> &str {
    std::str::from_utf8(&body[place]).expect("it was text when its place was found")
}

impl Part {
    fn read(body: &[u8], part: Range<usize>) -> Result<Self, InvalidRequest> {
        let bytes = &body[part.clone()];
        let length = memchr::memmem::find(bytes, b"\r\n\r\n").ok_or_else(|| refused("a part has no head"))?;
        let head =
            std::str::from_utf8(&bytes[..length]).map_err(|_| refused("the head of a part is no text"))?;
        let parameters =
            disposition(head).and_then(parameters).ok_or_else(|| refused("a part has no name"))?;
        let mut names = parameters.iter().filter(|(name, _)| name.eq_ignore_ascii_case("name"));
        let (Some((_, name)), None) = (names.next(), names.next()) else {
            return Err(refused("a part has no name, or two"));
        };
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.[]".contains(&byte);
        let is_starred = parameters.iter().any(|(name, _)| name.eq_ignore_ascii_case("name*"));
        if is_starred || !name.bytes().all(is_plain) {
            return Err(refused("the name of a part is written in a way of its own"));
        }
        let place = |text: &str| {
            let at = part.start + (text.as_ptr() as usize - bytes.as_ptr() as usize);
            at..at + text.len()
        };
        let mut filenames =
            parameters.iter().filter(|(name, _)| name.to_ascii_lowercase().starts_with("filename"));
        let filename = filenames.next().map(|(_, filename)| place(filename));
        Ok(Self { name: place(name), content: part.start + length + 4..part.end, filename, whole: part })
    }
}

/// What the one line of a head says that names its part.
fn disposition(head: &str) -> Option<&str> {
    let mut said = None;
    for line in head.split("\r\n") {
        let (name, value) = line.split_once(':')?;
        if name.is_empty() || name.contains(|c: char| c.is_ascii_whitespace()) || value.contains(['\r', '\n'])
        {
            return None;
        }
        // Others would read something else in it than is written here.
        let is_encoded = name.eq_ignore_ascii_case("content-transfer-encoding")
            && !["7bit", "8bit", "binary"].iter().any(|plain| value.trim().eq_ignore_ascii_case(plain));
        if is_encoded {
            return None;
        }
        if name.eq_ignore_ascii_case("content-disposition") && said.replace(value.trim()).is_some() {
            return None;
        }
    }
    let rest = said?.get("form-data".len()..)?;
    said?.to_ascii_lowercase().starts_with("form-data").then_some(rest)
}

/// The parameters of a header, `None` if they can be read in two ways.
fn parameters(mut rest: &str) -> Option<Vec<(&str, &str)>> {
    let mut parameters = Vec::new();
    while !rest.trim_start().is_empty() {
        let (name, value) = rest.trim_start().strip_prefix(';')?.split_once('=')?;
        let value = if let Some(quoted) = value.strip_prefix('"') {
            let (value, after) = quoted.split_once('"')?;
            rest = after;
            // Some take it for a quote that belongs to the value, and read on.
            (!value.ends_with('\\')).then_some(value)?
        } else {
            let end = value.find(';').unwrap_or(value.len());
            rest = &value[end..];
            value[..end].trim_end()
        };
        parameters.push((name.trim(), value));
    }
    Some(parameters)
}

fn boundary(content_type: &str) -> Result<&str, InvalidRequest> {
    let mut parts = content_type.split(';').map(str::trim);
    let is_form = parts.next().is_some_and(|kind| kind.eq_ignore_ascii_case("multipart/form-data"));
    let mut said = parts
        .filter_map(|part| part.split_once('='))
        .filter(|(name, _)| name.eq_ignore_ascii_case("boundary"));
    let boundary = match (said.next(), said.next()) {
        (Some((_, boundary)), None) if is_form => boundary.trim_matches('"'),
        _ => "",
    };
    let is_good = |byte: u8| byte.is_ascii_alphanumeric() || b"'()+_,-./:=? ".contains(&byte);
    if (1..=70).contains(&boundary.len()) && boundary.bytes().all(is_good) {
        Ok(boundary)
    } else {
        Err(refused("its content-type is not multipart/form-data with a boundary"))
    }
}

const fn refused(reason: &'static str) -> InvalidRequest {
    InvalidRequest::NotAForm { reason }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const TYPE: &str = "multipart/form-data; boundary=xx";

    fn form(parts: &[&str]) -> Result<Form, InvalidRequest> {
        let parts: String = parts.iter().map(|part| format!("--xx\r\n{part}\r\n")).collect();
        Form::parse(TYPE, &Bytes::from(format!("{parts}--xx--\r\n")))
    }

    fn part(parameters: &str, content: &str) -> String {
        format!("Content-Disposition: form-data; {parameters}\r\n\r\n{content}")
    }

    #[test]
    fn texts_are_found_by_their_names_and_files_are_not_taken_for_them() {
        let sound = "Content-Type: audio/mpeg\r\ncontent-disposition: form-data; name=\"file\"; filename=\"a;name=b.mp3\"\r\n\r\n\r\n--x\r\n";
        let form = form(&[&part("name=\"model\"", "m"), sound, &part("name=empty", "")]).unwrap();
        assert_eq!(
            (form.text("model"), form.text("empty"), form.text("b.mp3")),
            (Ok(Some("m")), Ok(Some("")), Ok(None))
        );
        assert!(matches!(form.text("file"), Err(InvalidRequest::WrongType { field: "file", .. })));
        let files: Vec<_> = form.files().map(|file| &form.body()[file.content]).collect();
        assert_eq!(files, [b"\r\n--x\r\n"]);
    }

    #[test]
    fn what_stands_twice_is_refused() {
        let twice = form(&[&part("name=\"model\"", "a"), &part("name=model", "b")]).unwrap();
        assert_eq!(twice.text("model"), Err(InvalidRequest::Duplicate { field: "model" }));
    }

    #[test]
    fn what_others_might_read_differently_is_refused() {
        for part in [
            part(r#"name="mod\el""#, "m"),
            part("name*=utf-8''model", "m"),
            part(r#"name="a"; name="model""#, "m"),
            part(r#"name="file"; filename="a\"; name="model"#, "m"),
            part("", "m"),
            "content-disposition: form-data; name=a\r\ncontent-disposition: form-data; name=model\r\n\r\nm"
                .to_owned(),
            "content-disposition: form-data;\r\n name=model\r\n\r\nm".to_owned(),
            "content-disposition: attachment; name=model\r\n\r\nm".to_owned(),
        ] {
            assert!(matches!(form(&[&part]), Err(InvalidRequest::NotAForm { .. })), "{part}");
        }
        let good = part("name=a", "m");
        for (content_type, body) in [
            ("application/json", format!("--xx\r\n{good}\r\n--xx--")),
            ("multipart/form-data; boundary=xx; boundary=yy", format!("--xx\r\n{good}\r\n--xx--")),
            (TYPE, format!("--xx\r\n{good}\r\n--xxy\r\n{good}\r\n--xx--")),
            (TYPE, format!("--xx\r\n{good}\r\n--xx--\r\n--xx\r\n{good}\r\n--xx--")),
            (TYPE, format!("--xx\r\n{good}")),
            (TYPE, "--xx".to_owned()),
            (TYPE, format!("hello\r\n--xx\r\n{good}\r\n--xx--")),
        ] {
            assert!(Form::parse(content_type, &Bytes::from(body.clone())).is_err(), "{body}");
        }
    }

    proptest! {
        #[test]
        fn no_bytes_break_the_reader(body: Vec<u8>, cut in 0_usize..200) {
            let whole = format!("--xx\r\n{}\r\n--xx--\r\n", part("name=\"model\"", "m"));
            let cut = &whole.as_bytes()[..cut.min(whole.len())];
            drop(Form::parse(TYPE, &Bytes::from([cut, &body].concat())));
        }
    }
}
