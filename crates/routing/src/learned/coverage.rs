//! Divides a route's examples into kinds of traffic, and decides which clients each kind is trusted for.
//!
//! Samples that were unlike every known kind form a new one once there are enough of them. They must not simply
//! join the others, or a floor that was measured mostly on the old traffic would be claimed for the new.

use super::vocabulary::{self, describe, is_familiar};
use quorate_catalog::internal::{Coverage, Vocabulary};
use quorate_catalog::learning::Example;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The fewest examples from which a router is fitted.
pub const EXAMPLES_MIN: usize = 200;
/// Both limits keep a router within one log entry.
const KINDS_MAX: usize = 4;
const OWN_VOCABULARIES_MAX: usize = 8;

/// A kind of traffic, before it is measured.
pub(super) struct Members {
    pub(super) vocabularies: Vec<Vocabulary>,
    /// The indices of its examples, in ascending order. There is at least one.
    pub(super) indices: Vec<usize>,
}

/// Returns the kinds of the examples. Without the `earlier` router's kinds, the file's examples form the first.
pub(super) fn divide(examples: &[Arc<Example>], earlier: Option<&Coverage>) -> Vec<Members> {
    let of_file: Vec<_> = examples.iter().map(Arc::as_ref).filter(|it| it.client.is_none()).collect();
    let of_file = Vec::from_iter(describe(&of_file, None));
    let known: Vec<&[Vocabulary]> = match earlier {
        Some(kinds) => kinds.iter().map(|kind| &kind.vocabularies[..]).collect(),
        None => vec![&of_file],
    };
    let (mut kinds, mut rest) = (Vec::new(), Vec::from_iter(0..examples.len()));
    for vocabularies in known {
        let alike = rest.iter().copied().filter(|at| is_familiar(vocabularies, &examples[*at].prompt, None));
        if let Some(kind) = Members::among(examples, &alike.collect::<Vec<_>>()) {
            rest.retain(|at| kind.indices.binary_search(at).is_err());
            kinds.push(kind);
        }
    }
    if rest.len() >= EXAMPLES_MIN {
        kinds.extend(Members::among(examples, &rest));
    }
    let age = |at: &usize| kinds[*at].indices[kinds[*at].indices.len() / 2];
    if let Some(oldest) = (0..kinds.len()).min_by_key(age).filter(|_| kinds.len() > KINDS_MAX) {
        kinds.remove(oldest);
    }
    kinds
}

impl Members {
    /// Describes the candidates, and keeps those that the description applies to.
    fn among(examples: &[Arc<Example>], candidates: &[usize]) -> Option<Self> {
        let vocabularies = vocabularies(candidates.iter().map(|at| &*examples[*at]));
        let is_member = |at: &usize| is_familiar(&vocabularies, &examples[*at].prompt, examples[*at].client);
        let indices: Vec<_> = candidates.iter().copied().filter(is_member).collect();
        (!indices.is_empty()).then_some(Self { vocabularies, indices })
    }
}

/// Returns the vocabulary for all clients, and one for each large client that it does not describe.
///
/// A sample enters the first only if it is like the file or the samples of the other half of the clients. So no
/// single client can make its prompts familiar for the others.
fn vocabularies<'a>(examples: impl Iterator<Item = &'a Example>) -> Vec<Vocabulary> {
    let mut by_client = BTreeMap::<_, Vec<_>>::new();
    examples.for_each(|example| by_client.entry(example.client).or_default().push(example));
    let of_file = by_client.remove(&None).unwrap_or_default();
    let mut clients: Vec<_> = by_client.into_iter().collect();
    clients.sort_by_key(|(_, own)| Reverse(own.len()));
    let mut halves = [Vec::new(), Vec::new()];
    for (_, own) in &clients {
        halves[usize::from(halves[1].len() < halves[0].len())].extend(own.iter().copied());
    }
    let mut confirmed = of_file.clone();
    for (own, other) in [(&halves[0], &halves[1]), (&halves[1], &halves[0])] {
        let other = Vec::from_iter(describe(&[&of_file[..], other].concat(), None));
        confirmed.extend(own.iter().copied().filter(|it| is_familiar(&other, &it.prompt, None)));
    }
    let mut found = Vec::from_iter(describe(&confirmed, None));
    let is_described = |own: &[&Example]| {
        own.iter().filter(|it| !is_familiar(&found, &it.prompt, None)).count() <= own.len() / 10
    };
    let large = clients.iter().take_while(|(_, own)| own.len() >= vocabulary::EXAMPLES_MIN);
    let own = large.filter(|(_, own)| !is_described(own)).filter_map(|(client, own)| describe(own, *client));
    let own: Vec<_> = own.take(OWN_VOCABULARIES_MAX).collect();
    found.extend(own);
    found
}
