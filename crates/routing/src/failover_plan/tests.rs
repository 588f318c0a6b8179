//! Tests of the order of attempts, the pauses between them, and when a plan gives up.

use super::*;
use crate::load_balancing_order::tests::targets;
use crate::{Breadth, Cause, CoolDown, RetryBudget, SeededRng, TargetStatus};
use proptest::prelude::{Just, any, prop, prop_assert, prop_assert_eq, prop_oneof, proptest};
use proptest::strategy::Strategy as _;
use quorate_catalog::{Fallbacks, Strategy};
use quorate_domain::Name;

const POLICY: Policy = Policy { attempts_max: 4, patience: Duration::from_secs(2) };

fn route(strategy: Strategy, weights: &[u32]) -> RouteSpec {
    let name = Name::parse("gpt").expect("letters make a name");
    RouteSpec { strategy, targets: targets(weights), ..RouteSpec::to(name.clone(), name) }
}

fn healthy(_: &Name) -> Option<TargetStats> {
    Some(TargetStats { is_too_small: false, standing: TargetStatus::Healthy, rank: 0, measure: None })
}

fn choice(strategy: Strategy, breadth: Breadth) -> TargetChoice {
    TargetChoice { strategy, lots: SeededRng::of_request(0), affinity: None, breadth, difficulty: 0 }
}

fn plan(route: &RouteSpec, policy: Policy, stats: impl Fn(&Name) -> Option<TargetStats>) -> Plan {
    Plan::new(route, policy, choice(route.strategy, Breadth::All), stats)
}

/// Runs a plan whose attempts fail as listed, and compares its steps with `expected`.
#[track_caller]
fn check(n_targets: usize, failures: &[AttemptFailure], expected: &[Step]) {
    let mut plan = plan(&route(Strategy::Ordered, &vec![1; n_targets]), POLICY, healthy);
    play(&mut plan, failures, |plan, failure| plan.failed(*failure), expected);
}

/// Runs a plan, reporting one of `results` after each `Send`, and compares its steps with `expected`.
#[track_caller]
fn play<T>(plan: &mut Plan, results: &[T], report: impl Fn(&mut Plan, &T), expected: &[Step]) {
    let mut results = results.iter();
    let mut steps = Vec::new();
    loop {
        let step = plan.next_step(&RetryBudget::default());
        steps.push(step);
        match step {
            Step::Wait(_) => {}
            Step::GiveUp(_) => break,
            Step::Send(_) => match results.next() {
                Some(result) => report(plan, result),
                None => break,
            },
        }
    }
    assert_eq!(steps, expected);
}

fn status(status: u16) -> AttemptFailure {
    Cause::Status(status).into()
}

fn wait(millis: u64) -> Step {
    Step::Wait(Duration::from_millis(millis))
}

/// Returns the step that gives up for `reason`, after a failure without a retry delay or a spare credential.
fn give_up(reason: fn(AttemptFailure) -> GiveUp, cause: Cause) -> Step {
    Step::GiveUp(reason(AttemptFailure { cause, retry_after: None, has_spare: false }))
}

#[test]
fn a_failing_target_gives_way_to_the_next() {
    check(3, &[status(500), Cause::Timeout.into()], &[Step::Send(0), Step::Send(1), Step::Send(2)]);
}

#[test]
fn a_model_over_budget_is_tried_again_after_the_cheaper_ones() {
    let cheaper = ["m1", "cheap"].map(|name| Name::parse(name).unwrap()).to_vec();
    let fallbacks = Fallbacks { budget: cheaper, ..Fallbacks::default() };
    let route = RouteSpec { fallbacks, ..route(Strategy::Ordered, &[1, 1]) };
    let mut plan = plan(&route, POLICY, healthy);
    let mut indices = Vec::new();
    for failure in [Cause::OverBudget.into(), status(500), status(500), status(400)] {
        let Step::Send(index) = plan.next_step(&RetryBudget::default()) else { break };
        indices.push(index);
        plan.failed(failure);
    }
    assert_eq!(indices, [0, 1, 3, 0]);
}

#[test]
fn a_client_error_is_not_retried() {
    check(3, &[status(400)], &[Step::Send(0), give_up(GiveUp::Useless, Cause::Status(400))]);
}

#[test]
fn nothing_is_tried_again_after_content_began() {
    check(2, &[Cause::AfterContent.into()], &[Step::Send(0), give_up(GiveUp::Useless, Cause::AfterContent)]);
}

#[test]
fn a_refused_connection_is_tried_once_more_after_a_pause() {
    check(1, &[Cause::Connect.into()], &[Step::Send(0), wait(118), Step::Send(0)]);
}

#[test]
fn when_all_failed_the_one_with_the_shortest_pause_is_tried_again() {
    let busy = |millis| AttemptFailure { retry_after: Some(Duration::from_millis(millis)), ..status(429) };
    let expected = [Step::Send(0), Step::Send(1), Step::Send(2), wait(308), Step::Send(1)];
    check(3, &[busy(900), busy(300), busy(60_000)], &expected);
}

#[test]
fn a_timeout_is_never_repeated_at_the_same_target() {
    check(1, &[Cause::Timeout.into()], &[Step::Send(0), give_up(GiveUp::Exhausted, Cause::Timeout)]);
}

#[test]
fn attempts_are_bounded() {
    let last = give_up(GiveUp::Exhausted, Cause::Status(502));
    let expected = [Step::Send(0), Step::Send(1), Step::Send(2), Step::Send(3), last];
    check(9, &[status(502); 9], &expected);
}

#[test]
fn a_route_without_targets_gives_up_at_once() {
    check(0, &[], &[Step::GiveUp(GiveUp::NoTarget)]);
}

#[test]
fn a_cooling_target_comes_last_but_is_not_left_out() {
    let cooling = |model: &Name| match model.as_str() {
        "m0" => healthy(model).map(|stats| TargetStats { standing: TargetStatus::CoolingDown, ..stats }),
        _ => healthy(model),
    };
    for strategy in [Strategy::Ordered, Strategy::Weighted] {
        let mut plan = plan(&route(strategy, &[100, 1]), POLICY, cooling);
        assert_eq!(plan.next_step(&RetryBudget::default()), Step::Send(1));
        plan.failed(status(500));
        assert_eq!(plan.next_step(&RetryBudget::default()), Step::Send(0));
    }
}

/// Runs a plan whose targets are cooling down as listed, and compares its steps with `expected`.
#[track_caller]
fn check_held_back(cool_downs: &[(Cause, u64)], expected: &[Step]) {
    let mut plan = plan(&route(Strategy::Ordered, &[1, 1]), POLICY, healthy);
    let hold_back = |plan: &mut Plan, &(cause, millis): &(Cause, u64)| {
        plan.held_back(CoolDown { cause, left: Duration::from_millis(millis) });
    };
    play(&mut plan, cool_downs, hold_back, expected);
    assert!(plan.n_attempts() <= 1, "a held-back attempt does not count");
}

#[test]
fn when_all_are_cooling_down_the_first_is_waited_for_if_that_is_soon() {
    let expected = [Step::Send(0), Step::Send(1), wait(470), Step::Send(1)];
    check_held_back(&[(Cause::Timeout, 5_000), (Cause::Timeout, 400)], &expected);
    let expected = [Step::Send(0), Step::Send(1), Step::GiveUp(GiveUp::CoolingDown(Duration::from_secs(5)))];
    check_held_back(&[(Cause::Timeout, 5_000), (Cause::Timeout, 9_000)], &expected);
    let last = Step::GiveUp(GiveUp::CoolingDown(Duration::from_secs(1)));
    let expected = [Step::Send(0), Step::Send(1), wait(1_409), Step::Send(0), last];
    check_held_back(&[(Cause::Timeout, 1_200), (Cause::Timeout, 9_000), (Cause::Timeout, 1_000)], &expected);
}

#[test]
fn a_target_that_rejects_our_credentials_is_not_waited_for() {
    let refused = Cause::CredentialsRefused;
    let expected = [Step::Send(0), Step::Send(1), Step::GiveUp(GiveUp::CredentialsRefused)];
    check_held_back(&[(refused, 400), (refused, 400)], &expected);
    let last = Step::GiveUp(GiveUp::CoolingDown(Duration::from_secs(60)));
    let expected = [Step::Send(0), Step::Send(1), last];
    check_held_back(&[(refused, 400), (Cause::Timeout, 60_000)], &expected);
    let expected = [Step::Send(0), Step::Send(1), Step::GiveUp(GiveUp::CredentialsRefused)];
    check(2, &[refused.into(), refused.into()], &expected);
    let expected = [Step::Send(0), Step::Send(1), give_up(GiveUp::Exhausted, Cause::Status(500))];
    check(2, &[status(500), refused.into()], &expected);
}

#[test]
fn an_outage_causes_no_retries_beyond_the_retry_budget() {
    let budget = RetryBudget::default();
    let attempts = |_| {
        budget.earn();
        let mut plan = plan(&route(Strategy::Ordered, &[1]), POLICY, healthy);
        loop {
            match plan.next_step(&budget) {
                Step::Send(_) => plan.failed(Cause::Connect.into()),
                Step::Wait(_) => {}
                Step::GiveUp(_) => break u32::from(plan.n_attempts()),
            }
        }
    };
    assert_eq!((0..1_000).map(attempts).sum::<u32>(), 1_000 + 219);
}

/// Returns the indices that a request is sent to, if its attempts fail with `causes`.
fn refused(route: &RouteSpec, causes: &[Cause], breadth: Breadth) -> Vec<usize> {
    let is_wanted = |model: &Name| healthy(model).filter(|_| model.as_str() != "unwanted");
    let mut plan = Plan::new(route, POLICY, choice(route.strategy, breadth), is_wanted);
    let (mut indices, mut causes) = (Vec::new(), causes.iter());
    while let Step::Send(index) = plan.next_step(&RetryBudget::default()) {
        indices.push(index);
        plan.failed((*causes.next().unwrap()).into());
    }
    indices
}

#[test]
fn a_rejected_request_goes_to_the_fallbacks_for_that_reason() {
    let names = |names: &[&str]| names.iter().map(|name| Name::parse(name).unwrap()).collect();
    let route = RouteSpec {
        fallbacks: Fallbacks {
            context_window: names(&["m2", "unwanted", "long"]),
            content_policy: names(&["free"]),
            budget: Vec::new(),
        },
        ..route(Strategy::Ordered, &[1, 1, 1])
    };
    let (long, free) = (5, 6);
    use Cause::{Forbidden, Timeout, TooLong};
    assert_eq!(refused(&route, &[TooLong, TooLong, TooLong], Breadth::All), [0, 2, long]);
    assert_eq!(refused(&route, &[Timeout, TooLong, Forbidden, Forbidden], Breadth::All), [0, 1, 2, free]);
    assert_eq!(refused(&route, &[TooLong], Breadth::One), [0]);
    assert_eq!(
        refused(&RouteSpec { fallbacks: Fallbacks::default(), ..route }, &[TooLong], Breadth::All),
        [0]
    );
}

proptest! {
    #[test]
    fn every_plan_ends_and_tries_each_target_once_before_any_twice(
        weights in prop::collection::vec(0_u32..5, 0..20),
        weighted in any::<bool>(),
        causes in prop::collection::vec(prop_oneof![
            Just(Cause::Connect), Just(Cause::Timeout), (400_u16..600).prop_map(Cause::Status),
        ], 30),
    ) {
        let strategy = if weighted { Strategy::Weighted } else { Strategy::Ordered };
        let mut plan = plan(&route(strategy, &weights), Policy { attempts_max: 30, ..POLICY }, healthy);
        let (mut sent, mut causes, mut waited) = (Vec::new(), causes.iter(), Duration::ZERO);
        for _ in 0..100 {
            match plan.next_step(&RetryBudget::default()) {
                Step::Send(target) => {
                    sent.push(target);
                    plan.failed(causes.next().copied().unwrap_or(Cause::OutOfTime).into());
                }
                Step::Wait(pause) => waited += pause,
                Step::GiveUp(_) => break,
            }
        }
        prop_assert!(matches!(plan.next_step(&RetryBudget::default()), Step::GiveUp(_)));
        prop_assert!(waited <= POLICY.patience);
        let n_targets = weights.len().min(RouteSpec::TARGETS_MAX);
        let mut first_round: Vec<_> = sent.iter().take(n_targets).copied().collect();
        first_round.sort_unstable();
        first_round.dedup();
        prop_assert_eq!(first_round.len(), sent.len().min(n_targets));
    }
}

#[test]
fn a_target_is_retried_at_once_while_it_has_another_credential() {
    let of_credential = |cause: Cause| AttemptFailure { has_spare: true, ..cause.into() };
    let refused = of_credential(Cause::CredentialsRefused);
    let last = give_up(GiveUp::Exhausted, Cause::Status(500));
    let expected = [Step::Send(0), Step::Send(0), Step::Send(0), Step::Send(1), last];
    check(
        2,
        &[refused, of_credential(Cause::Status(429)), Cause::CredentialsRefused.into(), status(500)],
        &expected,
    );
    let last = Step::GiveUp(GiveUp::CredentialsRefused);
    let expected = [Step::Send(0), Step::Send(0), Step::Send(0), Step::Send(0), last];
    check(2, &[refused; 4], &expected);
}

#[test]
fn a_prompt_that_is_too_long_for_a_target_goes_to_another_or_to_its_fallback_or_is_refused_there() {
    let stats = |model: &Name| {
        let is_too_small = model.as_str() != "m2";
        Some(TargetStats { is_too_small, standing: TargetStatus::Healthy, rank: 0, measure: None })
    };
    let steps = |route: &RouteSpec| {
        let mut plan = plan(route, POLICY, stats);
        let first = plan.next_step(&RetryBudget::default());
        plan.failed(status(500));
        [first, plan.next_step(&RetryBudget::default())]
    };
    let gave_up = Step::GiveUp(GiveUp::Exhausted(status(500)));
    assert_eq!(steps(&route(Strategy::Weighted, &[100, 100, 1])), [Step::Send(2), gave_up]);
    let mut too_small = route(Strategy::Ordered, &[1, 1]);
    assert_eq!(steps(&too_small), [Step::Send(0), Step::Send(1)], "the provider decides");
    too_small.fallbacks.context_window = vec![Name::parse("m2").unwrap()];
    assert_eq!(steps(&too_small), [Step::Send(2), gave_up]);
}

#[test]
fn a_deferred_target_is_still_a_fallback_and_is_resumed_once() {
    let mut route = route(Strategy::Ordered, &[1, 1]);
    route.fallbacks.context_window = vec![Name::parse("m0").unwrap()];
    let (mut plan, budget) = (plan(&route, POLICY, healthy), RetryBudget::default());
    assert_eq!(plan.next_step(&budget), Step::Send(0));
    plan.defer();
    assert_eq!(plan.next_step(&budget), Step::Send(1));
    plan.failed(Cause::TooLong.into());
    assert_eq!(plan.next_step(&budget), Step::Send(0));
    plan.defer();
    assert!(matches!(plan.next_step(&budget), Step::GiveUp(_)));
    assert!(plan.resume_deferred());
    assert_eq!((plan.next_step(&budget), plan.n_attempts()), (Step::Send(0), 2));
    assert!(!plan.resume_deferred());
}

/// Returns the targets that get a request which always fails in the same way.
fn attempts(route: &RouteSpec, failure: AttemptFailure) -> Vec<usize> {
    let (mut plan, mut sent) = (plan(route, POLICY, healthy), Vec::new());
    loop {
        match plan.next_step(&RetryBudget::default()) {
            Step::Send(target) => {
                sent.push(target);
                plan.failed(failure);
            }
            Step::Wait(_) => {}
            Step::GiveUp(_) => return sent,
        }
    }
}

#[test]
fn the_last_fallback_of_the_largest_route_is_reached() {
    let names = |list: &str| (0..64).map(|n| Name::parse(&format!("{list}{n}")).unwrap()).collect();
    let fallbacks = Fallbacks { context_window: names("a"), content_policy: names("b"), budget: names("c") };
    let route = RouteSpec { fallbacks, retries: Some(0), ..route(Strategy::Ordered, &[1; 64]) };
    assert_eq!(attempts(&route, status(500)), Vec::from_iter(0..64));
    let results = [vec![Cause::OverBudget.into()], vec![status(500); 63]].concat();
    let steps: Vec<_> = [0].into_iter().chain(192..256).map(Step::Send).collect();
    play(&mut plan(&route, POLICY, healthy), &results, |plan, failure| plan.failed(*failure), &steps);
}

proptest::proptest! {
    #[test]
    fn each_priority_group_gets_its_retries_before_the_next(
        priorities in proptest::collection::vec(0..4_u8, 1..12),
        retries in 0..5_u8,
        fall_back_on_any_error: bool,
    ) {
        let balanced = route(Strategy::Weighted, &vec![1; priorities.len()]);
        let mut route = RouteSpec { retries: Some(retries), fall_back_on_any_error, ..balanced };
        route.targets.iter_mut().zip(&priorities).for_each(|(target, it)| target.priority = Some(*it));
        let groups: Vec<u8> = (0..4).filter(|it| priorities.contains(it)).collect();
        let tried = |failure| attempts(&route, failure).into_iter().map(|it| priorities[it]).collect::<Vec<_>>();
        let retried: Vec<_> = groups.iter().flat_map(|it| vec![*it; usize::from(retries) + 1]).collect();
        for failure in [status(500), status(429), Cause::Timeout.into(), Cause::Connect.into()] {
            assert_eq!(tried(failure), retried);
        }
        for failure in [status(400), status(404), Cause::TooLong.into()] {
            assert_eq!(tried(failure), if fall_back_on_any_error { &groups[..] } else { &groups[..1] });
        }
        assert_eq!(tried(Cause::AfterContent.into()), groups[..1]);
    }
}

#[test]
fn an_unknown_model_uses_up_no_attempt() {
    let route = RouteSpec { retries: Some(0), ..route(Strategy::Weighted, &[1, 0, 0, 0]) };
    let mut plan = plan(&route, POLICY, healthy).once();
    let expected = [0, 0, 1, 3].map(Step::Send).into_iter().chain([Step::GiveUp(GiveUp::NoTarget)]);
    let report = |plan: &mut Plan, has_spare: &bool| plan.model_unknown(*has_spare, |index| index != 2);
    play(&mut plan, &[true, false, false, false], report, &expected.collect::<Vec<_>>());
}

/// Returns the targets with these context windows that a request is sent to, if they fail with `causes`.
fn sent_with_windows(windows: &[u64], causes: &[Cause]) -> Vec<usize> {
    let mut plan = plan(&route(Strategy::Ordered, &vec![1; windows.len()]), POLICY, healthy);
    let (mut indices, mut causes) = (Vec::new(), causes.iter());
    while let Step::Send(index) = plan.next_step(&RetryBudget::default()) {
        indices.push(index);
        match causes.next() {
            Some(Cause::TooLong) => _ = plan.too_long(|index| Some(Tokens::new(windows[index]))),
            Some(cause) => plan.failed((*cause).into()),
            None => break,
        }
    }
    indices
}

#[test]
fn a_target_that_is_too_small_gives_way_to_those_that_may_be_large_enough() {
    use Cause::{Timeout, TooLong};
    assert_eq!(sent_with_windows(&[9, 1, 9], &[Timeout, TooLong]), [0, 1, 2]);
    assert_eq!(sent_with_windows(&[9, 9, 9], &[Timeout, TooLong]), [0, 1, 2]);
    assert_eq!(sent_with_windows(&[5, 5, 1, 9], &[TooLong]), [0, 3]);
    assert_eq!(sent_with_windows(&[5, 5, 1], &[TooLong]), [0]);
}
