//! Who is blamed for a failure, what is told to other nodes, and which credential is next.

use super::*;
use std::time::Duration;

const A: CredentialId = CredentialId::new(1);
const B: CredentialId = CredentialId::new(2);
const C: CredentialId = CredentialId::new(3);

fn at(millis: u64) -> MonoTime {
    MonoTime::from_micros(millis * 1_000)
}

fn names<const N: usize>(names: [&str; N]) -> [Name; N] {
    names.map(|name| Name::parse(name).unwrap())
}

fn busy(seconds: u64) -> AttemptFailure {
    AttemptFailure { retry_after: Some(Duration::from_secs(seconds)), ..Cause::Status(429).into() }
}

/// How models `a` and `b` of one provider stand after failures of `a`, one each half second, and how `a` does elsewhere.
fn after(failure: AttemptFailure, count: u64) -> [Standing; 3] {
    let [here, there, a, b] = names(["here", "there", "a", "b"]);
    let mut health = Health::default();
    let of = |provider, model, credentials| Whom { provider, model, credentials };
    for n in 0..count {
        let _learned = health.failed((of(&here, &a, &[A]), A), failure, at(n * 500), at(n * 500));
    }
    let standing = |whom| health.standing(whom, at(count * 500));
    [standing(of(&here, &a, &[A])), standing(of(&here, &b, &[A])), standing(of(&there, &b, &[B]))]
}

#[test]
fn a_provider_that_fails_is_left_with_all_its_models_and_one_that_limits_a_model_with_that_alone() {
    use Standing::{CoolingDown, Healthy};
    assert_eq!(after(Cause::Timeout.into(), 2), [Healthy; 3]);
    assert_eq!(after(Cause::Timeout.into(), 3), [CoolingDown, CoolingDown, Healthy]);
    assert_eq!(after(busy(5), 1), [CoolingDown, Healthy, Healthy]);
    assert_eq!(after(Cause::Status(400).into(), 9), [Healthy; 3]);
    assert_eq!(after(Cause::CredentialsRefused.into(), 2), [Healthy; 3], "it is the only one");
    assert_eq!(after(Cause::CredentialsRefused.into(), 3), [CoolingDown, CoolingDown, Healthy]);
    assert_eq!(after(Cause::NotPermitted.into(), 3), [CoolingDown, Healthy, Healthy]);
    assert_eq!(after(Cause::BrokenOff.into(), 3), [Healthy; 3]);
    assert_eq!(after(Cause::Unproven.into(), 9), [Healthy; 3]);
}

#[test]
fn what_a_provider_asks_of_one_node_is_told_to_others_once_and_not_back() {
    let [provider, model] = names(["p", "m"]);
    let whom = Whom { provider: &provider, model: &model, credentials: &[A] };
    let (mut here, mut there) = (Health::default(), Health::default());
    let notice = here.failed((whom, A), busy(5), at(0), at(10)).notice.unwrap();
    let about = About::Credential(A, Some(model.clone()));
    assert_eq!(notice, Notice { about, pause: Span::from_millis(5_000) });
    let again = here.failed((whom, A), busy(5), at(0), at(20)).notice;
    assert_eq!(again, None, "all that were under way say the same");
    there.heard(&notice, at(10));
    assert_eq!(there.standing(whom, at(5_009)), Standing::CoolingDown);
    assert_eq!(there.standing(whom, at(5_010)), Standing::Healthy);
    assert_eq!(there.failed((whom, A), busy(5), at(0), at(30)).notice, None);
}

#[test]
fn what_may_be_wrong_with_this_node_alone_is_told_to_nobody() {
    let [provider, model] = names(["p", "m"]);
    let whom = Whom { provider: &provider, model: &model, credentials: &[A] };
    for (cause, is_told) in
        [(Cause::Connect, false), (Cause::NotPermitted, false), (Cause::Status(500), true)]
    {
        let mut health = Health::default();
        let learned = (0..4).map(|n| health.failed((whom, A), cause.into(), at(n * 500), at(n * 500)));
        let told: Vec<Learned> = learned.filter(|learned| learned.opens).collect();
        assert_eq!(told[0].notice.is_some(), is_told, "{cause:?}");
    }
}

#[test]
fn an_answer_clears_the_record() {
    let [provider, model] = names(["p", "m"]);
    let whom = Whom { provider: &provider, model: &model, credentials: &[A] };
    let mut health = Health::default();
    health.failed((whom, A), Cause::Timeout.into(), at(0), at(0));
    health.failed((whom, A), Cause::CredentialsRefused.into(), at(0), at(0));
    assert!(!health.is_clean());
    health.succeeded(whom, A, at(0), at(1));
    assert!(health.is_clean());
}

/// A node that asks model `m` of a provider with three credentials, for requests that have nothing in common.
#[derive(Default)]
struct Asking {
    health: Health,
    n_asked: u64,
}

impl Asking {
    const POOL: [CredentialId; 3] = [A, B, C];

    fn whom<T>(look: impl FnOnce(Whom<'_>) -> T) -> T {
        let [provider, model] = names(["p", "m"]);
        look(Whom { provider: &provider, model: &model, credentials: &Self::POOL })
    }

    /// Which credentials 100 requests would begin with, and how many of them with each; or why none does.
    fn shares(&mut self, now: MonoTime) -> Result<[u32; 3], CoolDown> {
        let mut shares = [0; 3];
        for _ in 0..100 {
            self.n_asked += 1;
            let turn = Turn { affinity: Affinity::by_lot(self.n_asked), tried: &[] };
            shares[Self::whom(|whom| self.health.choose(whom, turn, now))?] += 1;
        }
        Ok(shares)
    }

    /// A credential fails. Says whether another one is worth trying, and what others are told.
    fn fails(
        &mut self,
        by: CredentialId,
        mut failure: AttemptFailure,
        now: MonoTime,
    ) -> (bool, Option<Notice>) {
        Self::whom(|whom| {
            failure.has_spare = self.health.has_spare(whom, failure.cause, &[by], now);
            (failure.has_spare, self.health.failed((whom, by), failure, now, now).notice)
        })
    }
}

#[test]
fn requests_are_spread_over_the_credentials_that_are_not_put_aside() {
    let mut asking = Asking::default();
    assert!(asking.shares(at(0)).unwrap().iter().all(|share| (20..50).contains(share)));
    let (has_spare, notice) = asking.fails(A, Cause::CredentialsRefused.into(), at(0));
    assert!(has_spare, "the request goes on with another one");
    assert_eq!(notice.unwrap().about, About::Credential(A, None), "at once, and on all nodes");
    let shares = asking.shares(at(0)).unwrap();
    assert!(shares[0] == 0 && shares[1..].iter().all(|share| (30..70).contains(share)), "{shares:?}");
    assert!(asking.fails(B, busy(2), at(0)).0);
    assert_eq!(asking.shares(at(0)), Ok([0, 0, 100]));
    assert!(asking.shares(at(2_000)).unwrap()[1] > 0, "when its pause is over");
    assert!(asking.health.is_aside(A, at(60_000)) && !asking.health.is_aside(B, at(2_000)));
}

#[test]
fn a_credential_that_is_refused_is_tried_again_after_a_while_and_later_each_time() {
    let mut asking = Asking::default();
    let mut now = 0;
    for pause in [10_000, 20_000, 40_000, 60_000, 60_000] {
        asking.fails(A, Cause::CredentialsRefused.into(), at(now));
        assert_eq!(asking.shares(at(now + pause - 1)).unwrap()[0], 0);
        now += pause;
        assert!(asking.shares(at(now)).unwrap()[0] > 0);
    }
    Asking::whom(|whom| asking.health.succeeded(whom, A, at(now), at(now)));
    assert!(asking.health.is_clean());
}

#[test]
fn when_all_are_put_aside_the_one_that_comes_back_by_itself_is_told() {
    let mut asking = Asking::default();
    let refused = Cause::CredentialsRefused;
    asking.fails(A, refused.into(), at(0));
    asking.fails(B, busy(30), at(0));
    let (has_spare, _) = asking.fails(C, busy(20), at(0));
    assert!(!has_spare);
    let left = Duration::from_secs(20);
    assert_eq!(asking.shares(at(0)), Err(CoolDown { cause: Cause::Status(429), left }));
    let mut asking = Asking::default();
    for credential in [A, B] {
        asking.fails(credential, refused.into(), at(0));
    }
    (0..3).for_each(|n| _ = asking.fails(C, refused.into(), at(n * 500)));
    assert!(asking.shares(at(1_000)).is_err_and(|cool_down| cool_down.cause == refused));
}

#[test]
fn requests_that_belong_together_have_the_same_credential_and_go_on_with_one_they_have_not_tried() {
    let health = Health::default();
    let affinity = Affinity::of(b"session");
    let choose = |tried: &[CredentialId]| {
        Asking::whom(|whom| health.choose(whom, Turn { affinity, tried }, at(0)).unwrap())
    };
    let first = choose(&[]);
    assert_eq!(choose(&[]), first);
    let second = choose(&Asking::POOL[first..=first]);
    assert_ne!(second, first);
    assert_eq!(choose(&Asking::POOL), first, "rather than none");
}

#[test]
fn health_checks_change_the_order_and_neither_shut_out_nor_end_a_pause() {
    let [provider, model] = names(["p", "m"]);
    let whom = Whom { provider: &provider, model: &model, credentials: &[A] };
    let mut health = Health::default();
    assert!(!health.check_failed(&provider) && !health.forget_checks(&provider) && health.is_clean());
    assert_eq!([(); 3].map(|()| health.check_failed(&provider)), [false, true, false]);
    assert_eq!(health.standing(whom, at(0)), Standing::Down);
    assert_eq!(health.enter(whom, Turn { affinity: Affinity::by_lot(0), tried: &[] }, at(0)), Ok(0));
    let _learned = health.failed((whom, A), busy(5), at(0), at(0));
    assert!(health.forget_checks(&provider));
    assert_eq!(
        [1, 5_000].map(|now| health.standing(whom, at(now))),
        [Standing::CoolingDown, Standing::Healthy]
    );
}
