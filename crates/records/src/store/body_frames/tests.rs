//! Tests that every turn reads as it was sent, also after damage and erasure.

use super::*;
use proptest::prelude::*;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

fn hash(value: impl std::hash::Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// Returns a text that no compression shortens much, and that no other number has.
fn message(number: u64, words: u64) -> String {
    (0..words).map(|word| format!("{:016x}", hash((number, word)))).collect()
}

fn turn(owner: u8, messages: &[String], separator: &str) -> Turn {
    let (mut request, mut parts) = (String::from("["), Vec::new());
    for text in messages {
        let span = request.len()..request.len() + text.len();
        parts.push((span, u128::from(hash((owner, text))) << 64 | u128::from(hash((text, owner)))));
        request.extend([text, separator]);
    }
    Turn { request: request.into(), parts, response: format!("answer {}", messages.len()).into() }
}

fn encoded(turns: impl IntoIterator<Item = Turn>) -> Vec<u8> {
    let (mut encoder, mut file) = (Encoder::new().unwrap(), Vec::new());
    for (id, turn) in (0..).zip(turns) {
        encoder.append(id, &Captured::Turn(turn), &mut file).unwrap();
    }
    file
}

#[test]
fn a_long_conversation_with_equal_messages_takes_less_than_its_last_request() {
    let text = |number| if number % 2 == 0 { "Go on.".to_owned() } else { message(number, 40) };
    let messages: Vec<_> = (0..1_000).map(text).collect();
    let file = encoded((1..=500).map(|n| turn(1, &messages[..2 * n], ", ")));
    let last = turn(1, &messages, ", ");
    assert!(file.len() < last.request.len(), "{} bytes", file.len());
    assert_eq!(Decoder::new(&file).find(499).unwrap().unwrap(), Bodies::new(&last.request, &last.response));
}

#[test]
fn owners_share_nothing_and_damage_is_an_error_only_for_the_turns_that_need_the_frame() {
    let messages = [message(1, 20), message(2, 20)];
    let mut file = encoded([turn(1, &messages[..1], ","), turn(1, &messages, ","), turn(2, &messages, ",")]);
    file[40] ^= 1;
    let decoder = Decoder::new(&file);
    assert_eq!([0, 1, 2].map(|id| decoder.find(id).map(|it| it.is_ok())), [None, Some(false), Some(true)]);
}

#[test]
fn the_frozen_sample_is_read() {
    let messages = ["First", "Second"].map(|it| format!("{it} message, long enough. ").repeat(3));
    let sample = include_bytes!("../../../tests/frozen/bodies-2.bodies");
    let decoder = Decoder::new(sample);
    let second = turn(1, &messages, ",");
    assert_eq!(decoder.find(1).unwrap().unwrap(), Bodies::new(&second.request, &second.response));
    assert_eq!(StoredTurn::read(decoder.frames[1].1).unwrap().repeats.len(), 1);
    assert_eq!(decoder.find(7).unwrap().unwrap(), Bodies::new(b"question", b"answer"));
}

proptest! {
    /// Conversations grow, are edited and cut, and share messages. Then some turns are erased.
    #[test]
    fn every_turn_reads_as_it_was_sent_and_erasure_leaves_only_the_others(
        steps in prop::collection::vec((0..3_usize, 0..8_usize, 0..12_u64, 0..10_usize, any::<bool>()), 1..30),
    ) {
        let (mut conversations, mut turns) = ([const { Vec::new() }; 3], Vec::new());
        for (conversation, at, number, form, _) in &steps {
            let (messages, text) = (&mut conversations[*conversation], message(*number, 1 + number % 4 * 3));
            match messages.get_mut(*at) {
                Some(earlier) => *earlier = text,
                None => messages.push(text),
            }
            let mut turn = turn(*conversation as u8 / 2, messages, [",", ", ", &" ".repeat(17)][form / 4]);
            if *form == 0 {
                turn.request.truncate(turn.request.len() / 2);
            }
            turns.push(turn);
        }
        let expected: Vec<_> = turns.iter().map(|it| Bodies::new(&it.request, &it.response)).collect();
        let file = encoded(turns);
        let erased: HashSet<_> = (0..).zip(&steps).filter(|(_, step)| step.4).map(|(id, _)| id).collect();
        let rest = Decoder::new(&file).without(&erased).unwrap().unwrap_or_else(|| file.clone());
        for (id, bodies) in (0..).zip(&expected) {
            prop_assert_eq!(&Decoder::new(&file).find(id).unwrap().unwrap(), bodies);
            let kept = Decoder::new(&rest).find(id).map(Result::unwrap);
            prop_assert_eq!(kept.as_ref(), (!erased.contains(&id)).then_some(bodies));
        }
    }
}

#[test]
fn a_part_is_stored_again_before_its_chain_of_turns_gets_too_long() {
    let messages = [message(1, 20)];
    let file = encoded((0..2 * HOPS_MAX).map(|_| turn(1, &messages, ",")));
    let decoder = Decoder::new(&file);
    let is_whole = |(_, frame): &&(u64, &[u8])| StoredTurn::read(frame).unwrap().repeats.is_empty();
    assert_eq!(decoder.frames.iter().filter(is_whole).map(|it| it.0).collect::<Vec<_>>(), [0, 1_001]);
    assert_eq!(decoder.find(1_000).unwrap().unwrap(), decoder.find(0).unwrap().unwrap());
}
