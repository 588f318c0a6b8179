//! Compares the meter with the bill of a simulated Claude, whose events pass through the real stream decoder.

use super::*;
use proptest::prelude::*;
use quorate_dialect::chat::{StreamReader, UsageChunk};
use quorate_dialect::{BodyFormat, Dialect, ResponseMetadata, StreamDecoder};
use serde_json::{Value, json};

const PROMPT: u64 = 50_000;
const LIMIT: u64 = 64_000;

/// What the model does next.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// Writes tokens of this many bytes.
    Answer(usize),
    /// Reasons, and shows a summary of one byte.
    Summarise,
    /// Reasons unseen, and sends a ping.
    Ping,
}

struct Stream {
    decoder: StreamDecoder,
    reader: StreamReader,
    meter: Meter,
    model: ModelSpec,
    elapsed_ms: u64,
}

impl Stream {
    fn start(format: BodyFormat) -> Self {
        let price = json!({"input": "5", "cached_input": "0.5", "output": "25"});
        let model = json!({"name": "m", "provider": "p", "upstream_model": "claude-opus", "context_tokens": 1_000_000, "price": price});
        let limits = UsageLimits {
            prompt: Tokens::new(4 * PROMPT),
            output: Tokens::new(LIMIT),
            ..UsageLimits::default()
        };
        let mut stream = Self {
            decoder: StreamDecoder::new(Dialect::Anthropic, format, ResponseMetadata::from(0)).unwrap(),
            reader: StreamReader::new(UsageChunk::Hide, 1, usize::MAX),
            meter: Meter::new(limits, 1, Tokens::ZERO),
            model: quorate_prices::read_model(model).unwrap(),
            elapsed_ms: 0,
        };
        stream.reader.measure_output();
        let usage = json!({"input_tokens": 0, "cache_read_input_tokens": PROMPT, "output_tokens": 1});
        stream
            .receive(&json!({"type": "message_start", "message": {"id": "m", "model": "m", "usage": usage}}));
        stream
    }

    fn show(&mut self, step: Step, tokens: u8) {
        let delta = |delta: Value| json!({"type": "content_block_delta", "index": 0, "delta": delta});
        self.receive(&match step {
            Step::Answer(bytes) => {
                delta(json!({"type": "text_delta", "text": "a".repeat(bytes * usize::from(tokens))}))
            }
            Step::Summarise => delta(json!({"type": "thinking_delta", "thinking": "a"})),
            Step::Ping => json!({"type": "ping"}),
        });
    }

    fn receive(&mut self, event: &Value) {
        let event = format!("event: {}\ndata: {event}\n\n", event["type"].as_str().unwrap());
        self.reader.feed(&self.decoder.feed(event.as_bytes()).unwrap()).unwrap();
        self.meter.observe(self.reader.measure_output(), MonoTime::from_micros(self.elapsed_ms * 1_000));
    }

    fn charge(&self, knows_prompt: bool) -> Cost {
        let prompt = self.decoder.prompt_usage().filter(|_| knows_prompt);
        self.meter.cost(&self.model, prompt.as_ref(), Duration::from_millis(self.elapsed_ms))
    }
}

const fn bill(output: u64) -> u64 {
    PROMPT * 500 + output * 25_000
}

fn steps() -> impl Strategy<Value = Vec<(Step, u8, u64)>> {
    let step = prop_oneof![3 => (1..3_usize).prop_map(Step::Answer), 1 => Just(Step::Summarise), 1 => Just(Step::Ping)];
    prop::collection::vec((step, 1..=u8::MAX, 280..=300_u64), 1..20)
}

proptest! {
    #[test]
    fn wherever_a_stream_ends_the_charge_is_at_least_the_bill(steps in steps(), is_native: bool, knows_prompt: bool) {
        let mut stream = Stream::start(if is_native { BodyFormat::Providers } else { BodyFormat::OpenAis });
        let mut generated = 0;
        for (step, tokens, speed) in steps {
            generated += u64::from(tokens);
            stream.elapsed_ms += (u64::from(tokens) * 1_000).div_ceil(speed);
            let before_event = stream.charge(knows_prompt);
            stream.show(step, tokens);
            // The provider goes on for another second.
            let billed = generated + speed;
            for charge in [before_event, stream.charge(knows_prompt)] {
                prop_assert!(charge.money.get() >= bill(billed) && charge.tokens.get() >= PROMPT + billed, "G1: {charge:?}");
            }
        }
    }
}

#[test]
fn a_steady_answer_costs_its_bytes_and_not_its_time() {
    let mut stream = Stream::start(BodyFormat::Providers);
    for _ in 0..100 {
        stream.elapsed_ms += 100;
        stream.show(Step::Answer(4), 5);
    }
    assert_eq!(stream.charge(true).money.get(), bill(2_000 + 30 + 300));
    stream.elapsed_ms += 3_600_000;
    assert_eq!(stream.charge(true).money.get(), bill(LIMIT));
}

#[test]
fn the_wait_for_usage_lasts_until_the_output_may_cost_as_much_as_the_prompt() {
    let stream = Stream::start(BodyFormat::Providers);
    // The prompt's bound is $1, and a second of output costs at most $0.0075.
    assert_eq!(stream.meter.worthwhile_wait(&stream.model).as_secs(), 400);
}
