//! Reads and writes the case files. Each has a theme and several scenes: a client request that is sent to
//! every dialect, or a provider response that is returned in every client API.

use super::round_trip::{
    CLIENT_APIS, DIALECTS, DecodedRequest, MODEL, RelayedStream, relay_error, relay_response, relay_stream,
};
use super::text_format::{Frame, events, wrap_json};
use bytes::Bytes;
use quorate_dialect::chat::{BoundOptions, ModelBounds, StreamEnd, Usage, read_response};
use quorate_dialect::{ClientApi, Dialect, ErrorHints, Vendor};
use quorate_domain::{ServiceTier, Tokens};
use std::path::PathBuf;

/// The distance between split points. Every starting offset is tried, so each byte position is covered.
const SPLIT_STRIDE: usize = 47;

/// The fields that end every Responses API object. They are omitted from the case files.
const RESPONSE_SUFFIX: &str =
    r#","tools":[],"tool_choice":"auto","parallel_tool_calls":true,"metadata":null,"store":false}"#;
/// The Responses API events that repeat an item's deltas. They are omitted here and tested in
/// `client_responses`.
const REDUNDANT_EVENTS: [&str; 8] = [
    "content_part.added",
    "content_part.done",
    "function_call_arguments.done",
    "output_item.done",
    "output_text.done",
    "reasoning_summary_part.added",
    "reasoning_summary_part.done",
    "reasoning_summary_text.done",
];
/// The keep-alive comment, which is omitted from the case files.
const KEEP_ALIVE: &str = ": waiting\n\n";

/// Returns the path and text of every case file.
pub(crate) fn files() -> impl Iterator<Item = (PathBuf, String)> {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden/cases");
    let entries = folder.read_dir().expect("there are cases");
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("it can be listed").path()).collect();
    paths.sort();
    paths.into_iter().map(|path| {
        let text = std::fs::read_to_string(&path).expect("cases are texts");
        (path, text)
    })
}

/// The contents of one case file.
pub(crate) struct CaseFile {
    title: String,
    pub(crate) test_cases: Vec<Case>,
}

/// One request or response.
pub(crate) enum Case {
    Request(RequestCase),
    Response(ResponseCase),
}

/// A client request.
pub(crate) struct RequestCase {
    client: &'static str,
    pub(crate) api: ClientApi,
    pub(crate) wants_stream: bool,
    vendor: Option<&'static Vendor>,
    /// The vendor's name for the model, if the case is about one.
    model: Option<String>,
    written: String,
    pub(crate) body: Bytes,
}

/// A provider response.
pub(crate) struct ResponseCase {
    provider: &'static str,
    pub(crate) dialect: Dialect,
    pub(crate) form: Form,
    written: String,
    pub(crate) bytes: Bytes,
}

/// The kind of a provider response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Buffered,
    Stream,
    /// An error with this status.
    Error(u16),
}

impl CaseFile {
    pub(crate) fn read(text: &str) -> Self {
        let mut parts = text.split("\n== ");
        let title = parts.next().expect("a text has a first part").to_owned();
        let test_cases = parts.map(|part| {
            let by_hand = part.split("\n-- ").next().expect("a text has a first part");
            let (header, written) = by_hand.split_once('\n').unwrap_or((by_hand, ""));
            Case::read(header, written.trim_end())
        });
        Self { title, test_cases: test_cases.collect() }
    }

    /// Renders the file: each input followed by its translations.
    pub(crate) fn render(&self) -> String {
        let mut text = self.title.clone();
        // The earlier requests sent to each dialect, with their clients.
        let mut sent_before = [const { Vec::new() }; DIALECTS.len()];
        // The earlier responses returned in each client API, with their scene headers.
        let mut received_before = [const { Vec::new() }; CLIENT_APIS.len()];
        // The completions API has only text, so its clients appear in separate themes.
        let is_of_completions = matches!(self.test_cases.first(), Some(Case::Request(request)) if request.api == ClientApi::Completions);
        let is_shown = |api| (api == ClientApi::Completions) == is_of_completions;
        for test_case in &self.test_cases {
            text += &format!("\n== {}\n{}", test_case.header(), test_case.written());
            match test_case {
                Case::Request(request) => request.render(&mut sent_before, &mut text),
                Case::Response(response) => response.render(is_shown, &mut received_before, &mut text),
            }
            text.push('\n');
        }
        text
    }
}

impl Case {
    fn read(header: &str, written: &str) -> Self {
        let (who, what) = header.split_once(' ').expect("somebody says it");
        if let Some(how) = what.strip_prefix("client says") {
            let (client, api) = named(&CLIENT_APIS, who);
            let mut target = how.strip_prefix(" to ").into_iter().flat_map(|target| target.split(' '));
            let vendor = target.next().map(|name| Vendor::named(name).expect("a vendor"));
            let wants_stream = how == ", and wants a stream";
            let body = Bytes::from(written.to_owned());
            return Self::Request(RequestCase {
                client,
                api,
                wants_stream,
                vendor,
                model: target.next().map(str::to_owned),
                written: written.to_owned(),
                body,
            });
        }
        let (provider, dialect) = named(&DIALECTS, who);
        let form = match what.strip_prefix("refuses with ") {
            Some(status) => Form::Error(status.parse().expect("a status")),
            None if what == "streams" => Form::Stream,
            None => Form::Buffered,
        };
        let bytes = match form {
            Form::Stream => frame_of(dialect).stream(written).into(),
            Form::Buffered | Form::Error(_) => Bytes::from(written.to_owned()),
        };
        Self::Response(ResponseCase { provider, dialect, form, written: written.to_owned(), bytes })
    }

    pub(crate) fn header(&self) -> String {
        match self {
            Self::Request(request) => request.header(),
            Self::Response(response) => response.header(),
        }
    }

    fn written(&self) -> &str {
        match self {
            Self::Request(request) => &request.written,
            Self::Response(response) => &response.written,
        }
    }

    /// Returns the text that distinguishes this scene from all others.
    pub(crate) fn identity(&self) -> String {
        format!("{}\n{}", self.header(), self.written())
    }
}

fn named<T: Copy>(all: &[(&'static str, T)], name: &str) -> (&'static str, T) {
    *all.iter().find(|(other, _)| *other == name).expect("somebody speaks so")
}

/// Returns the event framing of a dialect.
pub(crate) fn frame_of(dialect: Dialect) -> Frame {
    match dialect {
        Dialect::OpenAi => Frame::Data,
        Dialect::Bedrock => Frame::Message,
        Dialect::Anthropic | Dialect::Cohere => Frame::Named,
        Dialect::Gemini => Frame::Crlf,
    }
}

impl RequestCase {
    pub(crate) fn header(&self) -> String {
        let client = self.client;
        match self.vendor {
            Some(vendor) => format!(
                "{client} client says to {} {}",
                vendor.name,
                self.model.as_deref().unwrap_or_default()
            )
            .trim_end()
            .to_owned(),
            None if self.wants_stream => format!("{client} client says, and wants a stream"),
            None => format!("{client} client says"),
        }
    }

    fn render(&self, before: &mut [Vec<(String, &'static str)>; DIALECTS.len()], text: &mut String) {
        let decoded = match DecodedRequest::of(self.api, &self.body, self.wants_stream) {
            Ok(decoded) => decoded,
            Err(error) => return *text += &format!("\n-- it is refused: {error}"),
        };
        let mut budgeted = decoded.internal.clone();
        budgeted.set_bound_options(BoundOptions { default_calls: Some(1), ..BoundOptions::default() });
        let model = ModelBounds { context: Tokens::new(100_000), ..ModelBounds::default() };
        if let Err(unbounded) = budgeted.prompt_bound(&model) {
            *text += &format!("\n-- no hard budget lets it pass: {unbounded}");
        }
        for ((name, dialect), before) in DIALECTS.into_iter().zip(before) {
            if self.vendor.is_some_and(|vendor| vendor.dialect != dialect) {
                continue;
            }
            let name = self.vendor.map_or(name, |vendor| vendor.name);
            let sent = match decoded.encode(dialect, None, (self.vendor, self.model.as_deref())) {
                Ok((sent, _)) => sent,
                Err(error) => {
                    *text += &format!("\n-- {name} is not asked: {error}");
                    continue;
                }
            };
            let ignored = sent.ignored.join(", ");
            let but = if ignored.is_empty() { ignored } else { format!(", but for {ignored}") };
            if sent.body == self.renamed() {
                *text += &format!("\n-- {name} is told that{but}");
                continue;
            }
            let body = wrap_json(std::str::from_utf8(&sent.body).expect("JSON is text"));
            let body = format!("{} {body}", sent.path);
            if let Some((_, client)) = before.iter().find(|(other, _)| *other == body) {
                *text += &format!("\n-- {name} is told what it was told by the {client} client{but}");
                continue;
            }
            *text += &format!("\n-- {name} is told{but}\n{body}");
            before.push((body, self.client));
        }
    }

    /// Returns the client's body with the provider's name for the model.
    fn renamed(&self) -> String {
        self.written.replacen(
            r#""model":"m""#,
            &format!(r#""model":"{}""#, self.model.as_deref().unwrap_or(MODEL)),
            1,
        )
    }
}

impl ResponseCase {
    pub(crate) fn header(&self) -> String {
        match self.form {
            Form::Buffered => format!("{} answers", self.provider),
            Form::Stream => format!("{} streams", self.provider),
            Form::Error(status) => format!("{} refuses with {status}", self.provider),
        }
    }

    /// Checks whether the response is binary, so that the case file holds a text form of it.
    pub(crate) fn is_framed(&self) -> bool {
        self.form == Form::Stream && frame_of(self.dialect) == Frame::Message
    }

    /// Returns the response as text.
    pub(crate) fn text(&self) -> Bytes {
        if self.is_framed() { Bytes::from(self.written.clone()) } else { self.bytes.clone() }
    }

    fn render(
        &self,
        is_shown: impl Fn(ClientApi) -> bool,
        before: &mut [Vec<(String, String)>; CLIENT_APIS.len()],
        text: &mut String,
    ) {
        *text += &match self.form {
            Form::Stream => self.charged_stream(),
            Form::Buffered => charged(
                read_response(&relay_response(ClientApi::OpenAi, self.dialect, &self.bytes).0).usage.found(),
            ),
            Form::Error(status) => self.meaning(status),
        };
        for ((name, api), before) in
            CLIENT_APIS.into_iter().zip(before).filter(|((_, api), _)| is_shown(*api))
        {
            *text += &format!("\n-- {name} client gets");
            let received = match self.form {
                Form::Stream => self.render_stream(api),
                Form::Buffered => self.render_buffered(&relay_response(api, self.dialect, &self.bytes).1),
                Form::Error(status) => {
                    self.render_buffered(&relay_error(api, self.dialect, status, &self.bytes).1)
                }
            };
            let received = received.trim_end();
            match before.iter().find(|(other, _)| other == received).filter(|_| received.contains('\n')) {
                Some((_, when)) => *text += &format!(" what it got when {when}"),
                None => *text += received,
            }
            before.push((received.to_owned(), self.header()));
        }
    }

    fn render_buffered(&self, received: &Bytes) -> String {
        if *received == self.bytes {
            return " that".to_owned();
        }
        format!("\n{}", wrap_json(&String::from_utf8_lossy(received).replace(RESPONSE_SUFFIX, "}")))
    }

    /// Describes the billed usage of a stream and how it ended.
    fn charged_stream(&self) -> String {
        let relayed = self.stream(ClientApi::OpenAi, [&*self.bytes].into_iter());
        let end = match relayed.end {
            StreamEnd::Done => "",
            StreamEnd::Finished => "; it ends without a word",
            StreamEnd::Failed => "; it ends with an error",
            StreamEnd::Cut => "; it is cut",
        };
        format!("{}{end}", charged(relayed.progress.usage.found()))
    }

    /// Describes how the gateway classifies an error, beyond its status.
    fn meaning(&self, status: u16) -> String {
        let (internal, _) = relay_error(ClientApi::OpenAi, self.dialect, status, &self.bytes);
        let ErrorHints { retry_after, refuses_us } = self.dialect.error_hints(&self.bytes);
        let reason = read_response(&internal).error.and_then(|error| error.rejection_reason());
        let reason = reason.map(|reason| format!("\n-- another model may take it: {reason:?}"));
        let pause = retry_after.map(|pause| format!("\n-- we are to wait for {pause:?}"));
        let us = refuses_us.then(|| "\n-- it is we who are refused".to_owned());
        [reason, pause, us].into_iter().flatten().collect()
    }

    fn stream<'a>(&self, api: ClientApi, chunks: impl Iterator<Item = &'a [u8]>) -> RelayedStream {
        relay_stream(api, self.dialect, chunks)
    }

    fn render_stream(&self, api: ClientApi) -> String {
        let received = self.stream(api, [&*self.bytes].into_iter()).received;
        let received = String::from_utf8(received).expect("whole events are text");
        let came = String::from_utf8_lossy(&self.bytes);
        if received == came {
            return " that".to_owned();
        }
        let frame = match api {
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => Frame::Data,
            ClientApi::Responses | ClientApi::Anthropic => Frame::Named,
            // A native stream changes only in its line endings.
            ClientApi::Gemini if self.dialect == Dialect::Gemini => Frame::Data,
            ClientApi::Gemini => Frame::Crlf,
        };
        let left_out: Vec<_> = events(&came).filter(|event| !received.contains(*event)).collect();
        let came_without = events(&came).filter(|event| !left_out.contains(event)).collect::<String>();
        if received == came_without && !received.is_empty() {
            return format!(" that, but for\n{}", frame.written(&left_out.concat()));
        }
        let received = if api == ClientApi::Responses { without_numbers(&received) } else { received };
        format!("\n{}", frame.written(&received.replace(KEEP_ALIVE, "")))
    }

    /// Describes a split of the stream that changes the client's output, if there is one.
    pub(crate) fn split_dependence(&self, api: ClientApi) -> Option<String> {
        if self.form != Form::Stream {
            return None;
        }
        let whole = self.stream(api, [&*self.bytes].into_iter());
        if self.stream(api, self.bytes.chunks(1)) != whole {
            return Some("byte by byte".to_owned());
        }
        let differs = |first: &usize| {
            let (begin, rest) = self.bytes.split_at((*first).min(self.bytes.len()));
            self.stream(api, std::iter::once(begin).chain(rest.chunks(SPLIT_STRIDE))) != whole
        };
        (0..SPLIT_STRIDE)
            .find(differs)
            .map(|first| format!("cut at {first} and each {SPLIT_STRIDE} bytes after"))
    }
}

/// Removes boilerplate from a Responses stream, provided that its sequence numbers are complete and in order.
fn without_numbers(stream: &str) -> String {
    let mut sent = events(stream).filter(|event| event.contains("data: ")).enumerate();
    let numbered = sent.all(|(place, event)| event.contains(&format!(r#","sequence_number":{place}"#)));
    if !numbered {
        return stream.to_owned();
    }
    let parts: Vec<_> = stream.split(r#","sequence_number":"#).collect();
    let rest = parts[1..].iter().map(|part| part.trim_start_matches(|digit: char| digit.is_ascii_digit()));
    let stream: String = std::iter::once(parts[0]).chain(rest).collect();
    // `response.in_progress` repeats `response.created`, so only one is shown.
    let created =
        events(&stream).find(|event| event.starts_with("event: response.created")).unwrap_or_default();
    let again = created.replace("response.created", "response.in_progress");
    let stream = stream.replacen(&again, "", 1).replace(RESPONSE_SUFFIX, "}");
    let is_redundant = |event: &&str| {
        REDUNDANT_EVENTS.iter().any(|kind| event.starts_with(&format!("event: response.{kind}\n")))
    };
    events(&stream).filter(|event| !is_redundant(event)).collect()
}

/// Describes the usage that a response is charged for.
fn charged(usage: Option<Usage>) -> String {
    let Some(usage) = usage else { return "\n-- what it cost is not said".to_owned() };
    let of = |tokens: Tokens, what: &str| match tokens.get() {
        0 => String::new(),
        tokens => format!(" ({tokens} {what})"),
    };
    format!(
        "\n-- charged: {} tokens of input{}{}{}, {} of output{}{}{}",
        usage.prompt.get(),
        of(usage.cached, "from the cache"),
        of(usage.written, "into the cache"),
        of(usage.audio_prompt, "of sound"),
        usage.completion.get(),
        of(usage.reasoning, "thought"),
        of(usage.audio_completion, "of sound"),
        if usage.tier == ServiceTier::Ordinary { "" } else { ", at prices of their own" },
    )
}
