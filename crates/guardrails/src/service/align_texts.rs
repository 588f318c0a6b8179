//! Finds where a text and its rewritten form can both be cut without dividing a change.
//!
//! A webhook returns whole texts and no positions, so the two are compared word by word.

/// If the comparison would take more steps, all from the first change to the last counts as one change.
const STEPS_MAX: usize = 4 << 20;

/// A position in a text, and the corresponding one in its rewritten form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Cut {
    pub(super) old: usize,
    pub(super) new: usize,
}

/// Returns the cuts before and after each unchanged word, in order.
pub(super) fn cuts(old: &str, new: &str) -> Vec<Cut> {
    let (old_words, new_words) = (words(old), words(new));
    let offset = |word: &str, text: &str| word.as_ptr().addr() - text.as_ptr().addr();
    let around = |(in_old, in_new): (&str, &str)| {
        [0, in_old.len()]
            .map(|length| Cut { old: offset(in_old, old) + length, new: offset(in_new, new) + length })
    };
    unchanged(&old_words, &new_words).into_iter().flat_map(around).collect()
}

/// Splits after each character that ends a word. The scripts without spaces all take three bytes or more.
fn words(text: &str) -> Vec<&str> {
    text.split_inclusive(|it: char| !it.is_alphanumeric() || it.len_utf8() >= 3).collect()
}

fn unchanged<'a>(old: &[&'a str], new: &[&'a str]) -> Vec<(&'a str, &'a str)> {
    let is_same = |(old, new): &(&str, &str)| old == new;
    let mut pairs: Vec<_> = old.iter().copied().zip(new.iter().copied()).take_while(is_same).collect();
    let (old, new) = (&old[pairs.len()..], &new[pairs.len()..]);
    let last: Vec<_> = old.iter().copied().rev().zip(new.iter().copied().rev()).take_while(is_same).collect();
    let (old, new) = (&old[..old.len() - last.len()], &new[..new.len() - last.len()]);
    if old.len().saturating_mul(new.len()) <= STEPS_MAX {
        pairs.extend(longest_common_subsequence(old, new));
    }
    pairs.extend(last.into_iter().rev());
    pairs
}

fn longest_common_subsequence<'a>(old: &[&'a str], new: &[&'a str]) -> Vec<(&'a str, &'a str)> {
    let at = |row: usize, column: usize| row * (new.len() + 1) + column;
    let mut lengths = vec![0_u16; at(old.len() + 1, 0)];
    for row in (0..old.len()).rev() {
        for column in (0..new.len()).rev() {
            lengths[at(row, column)] = if old[row] == new[column] {
                lengths[at(row + 1, column + 1)] + 1
            } else {
                lengths[at(row + 1, column)].max(lengths[at(row, column + 1)])
            };
        }
    }
    let (mut pairs, mut row, mut column) = (Vec::new(), 0, 0);
    while row < old.len() && column < new.len() {
        if old[row] == new[column] {
            pairs.push((old[row], new[column]));
            (row, column) = (row + 1, column + 1);
        } else if lengths[at(row + 1, column)] >= lengths[at(row, column + 1)] {
            row += 1;
        } else {
            column += 1;
        }
    }
    pairs
}
