//! Reads and writes the case files. Each has a theme and several scenes: a client request that is sent to
//! every dialect, or a provider response that is returned in every client API.

use crate::round_trip::{DIALECTS, Heard, MODEL, SURFACES, Streamed, answered, refused, streamed};
use crate::text_format::{Frame, events, laid_out};
use bytes::Bytes;
use quorate_dialect::chat::{BoundOptions, ModelBounds, StreamEnd, Usage, read_response};
use quorate_dialect::{ClientApi, Dialect, ErrorHints, Vendor};
use quorate_domain::{ServiceTier, Tokens};
use std::path::PathBuf;

/// How far apart the cuts of a stream are that is cut everywhere. Each place has its turn.
const BETWEEN_CUTS: usize = 47;

/// How every response ends in the words of that API. It is not shown.
const OF_EVERY_RESPONSE: &str =
    r#","tools":[],"tool_choice":"auto","parallel_tool_calls":true,"metadata":null,"store":false}"#;
/// What that API says of an item besides what grows, and again when it is whole. All of it is shown by `client_responses`.
const SAID_AGAIN: [&str; 8] = [
    "content_part.added",
    "content_part.done",
    "function_call_arguments.done",
    "output_item.done",
    "output_text.done",
    "reasoning_summary_part.added",
    "reasoning_summary_part.done",
    "reasoning_summary_text.done",
];
/// Nor is what only keeps a connection alive.
const WAITING: &str = ": waiting\n\n";

/// Every file, and what it says.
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

/// What one file holds.
pub(crate) struct Theme {
    title: String,
    pub(crate) scenes: Vec<Scene>,
}

/// One thing that was said.
pub(crate) enum Scene {
    Said(Said),
    Answered(Answered),
}

/// By a client.
pub(crate) struct Said {
    client: &'static str,
    pub(crate) surface: ClientApi,
    pub(crate) wants_stream: bool,
    vendor: Option<&'static Vendor>,
    written: String,
    pub(crate) body: Bytes,
}

/// By a provider.
pub(crate) struct Answered {
    provider: &'static str,
    pub(crate) dialect: Dialect,
    pub(crate) form: Form,
    written: String,
    pub(crate) bytes: Bytes,
}

/// In which form.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Whole,
    Stream,
    /// With this status.
    Refusal(u16),
}

impl Theme {
    pub(crate) fn read(text: &str) -> Self {
        let mut parts = text.split("\n== ");
        let title = parts.next().expect("a text has a first part").to_owned();
        let scenes = parts.map(|part| {
            let by_hand = part.split("\n-- ").next().expect("a text has a first part");
            let (header, written) = by_hand.split_once('\n').unwrap_or((by_hand, ""));
            Scene::read(header, written.trim_end())
        });
        Self { title, scenes: scenes.collect() }
    }

    /// The same, and what becomes of it.
    pub(crate) fn told(&self) -> String {
        let mut text = self.title.clone();
        // What every dialect was told, and by whose client.
        let mut told_before = [const { Vec::new() }; DIALECTS.len()];
        // What the clients of every API got, and when.
        let mut got_before = [const { Vec::new() }; SURFACES.len()];
        // Completions have nothing but text: their clients are shown in themes of their own.
        let is_of_completions =
            matches!(self.scenes.first(), Some(Scene::Said(said)) if said.surface == ClientApi::Completions);
        let is_shown = |surface| (surface == ClientApi::Completions) == is_of_completions;
        for scene in &self.scenes {
            text += &format!("\n== {}\n{}", scene.header(), scene.written());
            match scene {
                Scene::Said(said) => said.tell(&mut told_before, &mut text),
                Scene::Answered(answer) => answer.tell(is_shown, &mut got_before, &mut text),
            }
            text.push('\n');
        }
        text
    }
}

impl Scene {
    fn read(header: &str, written: &str) -> Self {
        let (who, what) = header.split_once(' ').expect("somebody says it");
        if let Some(how) = what.strip_prefix("client says") {
            let (client, surface) = named(&SURFACES, who);
            let vendor = how.strip_prefix(" to ").map(|name| Vendor::named(name).expect("a vendor"));
            let wants_stream = how == ", and wants a stream";
            let body = Bytes::from(written.to_owned());
            return Self::Said(Said {
                client,
                surface,
                wants_stream,
                vendor,
                written: written.to_owned(),
                body,
            });
        }
        let (provider, dialect) = named(&DIALECTS, who);
        let form = match what.strip_prefix("refuses with ") {
            Some(status) => Form::Refusal(status.parse().expect("a status")),
            None if what == "streams" => Form::Stream,
            None => Form::Whole,
        };
        let bytes = match form {
            Form::Stream => frame_of(dialect).stream(written).into(),
            Form::Whole | Form::Refusal(_) => Bytes::from(written.to_owned()),
        };
        Self::Answered(Answered { provider, dialect, form, written: written.to_owned(), bytes })
    }

    pub(crate) fn header(&self) -> String {
        match self {
            Self::Said(said) => said.header(),
            Self::Answered(answer) => answer.header(),
        }
    }

    fn written(&self) -> &str {
        match self {
            Self::Said(said) => &said.written,
            Self::Answered(answer) => &answer.written,
        }
    }

    /// What makes it another scene than all others.
    pub(crate) fn identity(&self) -> String {
        format!("{}\n{}", self.header(), self.written())
    }
}

fn named<T: Copy>(all: &[(&'static str, T)], name: &str) -> (&'static str, T) {
    *all.iter().find(|(other, _)| *other == name).expect("somebody speaks so")
}

/// The form of a provider's events.
pub(crate) fn frame_of(dialect: Dialect) -> Frame {
    match dialect {
        Dialect::OpenAi => Frame::Data,
        Dialect::Bedrock => Frame::Message,
        Dialect::Anthropic | Dialect::Cohere => Frame::Named,
        Dialect::Gemini => Frame::Crlf,
    }
}

impl Said {
    pub(crate) fn header(&self) -> String {
        let client = self.client;
        match self.vendor {
            Some(vendor) => format!("{client} client says to {}", vendor.name),
            None if self.wants_stream => format!("{client} client says, and wants a stream"),
            None => format!("{client} client says"),
        }
    }

    fn tell(&self, before: &mut [Vec<(String, &'static str)>; DIALECTS.len()], text: &mut String) {
        let heard = match Heard::of(self.surface, &self.body, self.wants_stream) {
            Ok(heard) => heard,
            Err(refused) => return *text += &format!("\n-- it is refused: {refused}"),
        };
        let mut budgeted = heard.ours.clone();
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
            let told = match heard.told(dialect, None, self.vendor) {
                Ok((told, _)) => told,
                Err(refused) => {
                    *text += &format!("\n-- {name} is not asked: {refused}");
                    continue;
                }
            };
            let ignored = told.ignored.join(", ");
            let but = if ignored.is_empty() { ignored } else { format!(", but for {ignored}") };
            if told.body == self.renamed() {
                *text += &format!("\n-- {name} is told that{but}");
                continue;
            }
            let body = laid_out(std::str::from_utf8(&told.body).expect("JSON is text"));
            let body = format!("{} {body}", told.path);
            if let Some((_, client)) = before.iter().find(|(other, _)| *other == body) {
                *text += &format!("\n-- {name} is told what it was told by the {client} client{but}");
                continue;
            }
            *text += &format!("\n-- {name} is told{but}\n{body}");
            before.push((body, self.client));
        }
    }

    /// The client's own words with the provider's name for the model.
    fn renamed(&self) -> String {
        self.written.replacen(r#""model":"m""#, &format!(r#""model":"{MODEL}""#), 1)
    }
}

impl Answered {
    pub(crate) fn header(&self) -> String {
        match self.form {
            Form::Whole => format!("{} answers", self.provider),
            Form::Stream => format!("{} streams", self.provider),
            Form::Refusal(status) => format!("{} refuses with {status}", self.provider),
        }
    }

    /// Whether its bytes are no text, but for how they are written down.
    pub(crate) fn is_framed(&self) -> bool {
        self.form == Form::Stream && frame_of(self.dialect) == Frame::Message
    }

    /// What it says, as a text.
    pub(crate) fn text(&self) -> Bytes {
        if self.is_framed() { Bytes::from(self.written.clone()) } else { self.bytes.clone() }
    }

    fn tell(
        &self,
        is_shown: impl Fn(ClientApi) -> bool,
        before: &mut [Vec<(String, String)>; SURFACES.len()],
        text: &mut String,
    ) {
        *text += &match self.form {
            Form::Stream => self.charged_stream(),
            Form::Whole => charged(
                read_response(&answered(ClientApi::OpenAi, self.dialect, &self.bytes).0).usage.found(),
            ),
            Form::Refusal(status) => self.meaning(status),
        };
        for ((name, surface), before) in
            SURFACES.into_iter().zip(before).filter(|((_, surface), _)| is_shown(*surface))
        {
            *text += &format!("\n-- {name} client gets");
            let got = match self.form {
                Form::Stream => self.told_stream(surface),
                Form::Whole => self.told_whole(&answered(surface, self.dialect, &self.bytes).1),
                Form::Refusal(status) => {
                    self.told_whole(&refused(surface, self.dialect, status, &self.bytes).1)
                }
            };
            let got = got.trim_end();
            match before.iter().find(|(other, _)| other == got).filter(|_| got.contains('\n')) {
                Some((_, when)) => *text += &format!(" what it got when {when}"),
                None => *text += got,
            }
            before.push((got.to_owned(), self.header()));
        }
    }

    fn told_whole(&self, got: &Bytes) -> String {
        if *got == self.bytes {
            return " that".to_owned();
        }
        format!("\n{}", laid_out(&String::from_utf8_lossy(got).replace(OF_EVERY_RESPONSE, "}")))
    }

    /// What goes into the bill of a stream, and how it ended.
    fn charged_stream(&self) -> String {
        let streamed = self.stream(ClientApi::OpenAi, [&*self.bytes].into_iter());
        let end = match streamed.end {
            StreamEnd::Done => "",
            StreamEnd::Finished => "; it ends without a word",
            StreamEnd::Failed => "; it ends with an error",
            StreamEnd::Cut => "; it is cut",
        };
        format!("{}{end}", charged(streamed.seen.usage.found()))
    }

    /// What a refusal means for us, beyond its status.
    fn meaning(&self, status: u16) -> String {
        let (ours, _) = refused(ClientApi::OpenAi, self.dialect, status, &self.bytes);
        let ErrorHints { retry_after, refuses_us } = self.dialect.error_hints(&self.bytes);
        let objection = read_response(&ours).error.and_then(|error| error.rejection_reason());
        let objection = objection.map(|objection| format!("\n-- another model may take it: {objection:?}"));
        let pause = retry_after.map(|pause| format!("\n-- we are to wait for {pause:?}"));
        let us = refuses_us.then(|| "\n-- it is we who are refused".to_owned());
        [objection, pause, us].into_iter().flatten().collect()
    }

    fn stream<'a>(&self, surface: ClientApi, pieces: impl Iterator<Item = &'a [u8]>) -> Streamed {
        streamed(surface, self.dialect, pieces)
    }

    fn told_stream(&self, surface: ClientApi) -> String {
        let got = self.stream(surface, [&*self.bytes].into_iter()).got;
        let got = String::from_utf8(got).expect("whole events are text");
        let came = String::from_utf8_lossy(&self.bytes);
        if got == came {
            return " that".to_owned();
        }
        let frame = match surface {
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => Frame::Data,
            ClientApi::Responses | ClientApi::Anthropic => Frame::Named,
            // Line ends are all that changes in a provider's own words.
            ClientApi::Gemini if self.dialect == Dialect::Gemini => Frame::Data,
            ClientApi::Gemini => Frame::Crlf,
        };
        let left_out: Vec<_> = events(&came).filter(|event| !got.contains(*event)).collect();
        let came_without = events(&came).filter(|event| !left_out.contains(event)).collect::<String>();
        if got == came_without && !got.is_empty() {
            return format!(" that, but for\n{}", frame.written(&left_out.concat()));
        }
        let got = if surface == ClientApi::Responses { without_numbers(&got) } else { got };
        format!("\n{}", frame.written(&got.replace(WAITING, "")))
    }

    /// Where a cut changes what a client gets.
    pub(crate) fn depends_on_cuts(&self, surface: ClientApi) -> Option<String> {
        if self.form != Form::Stream {
            return None;
        }
        let whole = self.stream(surface, [&*self.bytes].into_iter());
        if self.stream(surface, self.bytes.chunks(1)) != whole {
            return Some("byte by byte".to_owned());
        }
        let differs = |first: &usize| {
            let (begin, rest) = self.bytes.split_at((*first).min(self.bytes.len()));
            self.stream(surface, std::iter::once(begin).chain(rest.chunks(BETWEEN_CUTS))) != whole
        };
        (0..BETWEEN_CUTS)
            .find(differs)
            .map(|first| format!("cut at {first} and each {BETWEEN_CUTS} bytes after"))
    }
}

/// Events of the Responses API are numbered, which says nothing where they are all there in their order. With other things that every stream says.
fn without_numbers(stream: &str) -> String {
    let mut told = events(stream).filter(|event| event.contains("data: ")).enumerate();
    let numbered = told.all(|(place, event)| event.contains(&format!(r#","sequence_number":{place}"#)));
    if !numbered {
        return stream.to_owned();
    }
    let parts: Vec<_> = stream.split(r#","sequence_number":"#).collect();
    let rest = parts[1..].iter().map(|part| part.trim_start_matches(|digit: char| digit.is_ascii_digit()));
    let stream: String = std::iter::once(parts[0]).chain(rest).collect();
    // What is said twice at the beginning is shown once.
    let created =
        events(&stream).find(|event| event.starts_with("event: response.created")).unwrap_or_default();
    let again = created.replace("response.created", "response.in_progress");
    let stream = stream.replacen(&again, "", 1).replace(OF_EVERY_RESPONSE, "}");
    let says_again =
        |event: &&str| SAID_AGAIN.iter().any(|kind| event.starts_with(&format!("event: response.{kind}\n")));
    events(&stream).filter(|event| !says_again(event)).collect()
}

/// What an answer is charged by.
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
