//! The models that their providers do not know, and when a request tries each of them again.

use quorate_domain::{MonoTime, Name, Revision, Span};
use std::collections::BTreeMap;
use std::time::Duration;

/// A model is avoided for as long as it has been unknown, within these limits. So a brief fault at the
/// provider soon ends.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// A model that no request has tried for this long may be in no route any more.
const OUTDATED_AFTER: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug)]
struct Absence {
    revision: Revision,
    since: MonoTime,
    next_trial: MonoTime,
}

/// The models whose latest calls have found them unknown.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnknownModels(BTreeMap<Name, Absence>);

impl UnknownModels {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Records that the provider does not know this revision of a model.
    pub(crate) fn record(&mut self, model: &Name, revision: Revision, now: MonoTime) {
        self.forget_earlier(model, revision);
        self.0.entry(model.clone()).or_insert(Absence { revision, since: now, next_trial: now });
        self.postpone(model, now);
    }

    /// Returns whether requests should try other targets first.
    pub(crate) fn is_avoided(&self, model: &Name, now: MonoTime) -> bool {
        self.0.get(model).is_some_and(|absence| now < absence.next_trial)
    }

    /// Schedules the next trial. A request calls this when it starts one, so that no other request does too.
    pub(crate) fn postpone(&mut self, model: &Name, now: MonoTime) {
        if let Some(absence) = self.0.get_mut(model) {
            absence.next_trial = now.plus(Span::of(now.since(absence.since).clamp(PAUSE_MIN, PAUSE_MAX)));
        }
    }

    /// Forgets a model that has been edited since it was found unknown.
    pub(crate) fn forget_earlier(&mut self, model: &Name, revision: Revision) {
        if self.0.get(model).is_some_and(|absence| absence.revision < revision) {
            self.0.remove(model);
        }
    }

    /// Forgets a model that has responded, and those that are outdated.
    pub(crate) fn forget(&mut self, model: &Name, now: MonoTime) {
        self.0.retain(|name, absence| name != model && now.since(absence.next_trial) < OUTDATED_AFTER);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::circuit_breaker::tests::at;

    #[test]
    fn an_unknown_model_is_tried_ever_more_rarely_but_once_a_minute() {
        let (mut models, name) = (UnknownModels::default(), Name::parse("m").unwrap());
        let mut trials = Vec::new();
        for second in 0..200 {
            if !models.is_avoided(&name, at(second * 1_000)) {
                models.record(&name, Revision::new(1), at(second * 1_000));
                trials.push(second);
            }
        }
        assert_eq!(trials, [0, 1, 2, 4, 8, 16, 32, 64, 124, 184]);
    }

    #[test]
    fn a_success_or_an_edit_ends_the_pause() {
        let (mut models, name) = (UnknownModels::default(), Name::parse("m").unwrap());
        models.record(&name, Revision::new(1), at(0));
        models.forget_earlier(&name, Revision::new(1));
        assert!(models.is_avoided(&name, at(0)));
        models.forget_earlier(&name, Revision::new(2));
        assert!(models.is_empty());
        models.record(&name, Revision::new(2), at(0));
        models.forget(&name, at(0));
        assert!(models.is_empty());
    }
}
