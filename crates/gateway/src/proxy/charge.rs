//! Settles an attempt: by the provider's usage, or by its bound when there is no usage to believe.

mod billing;
pub(super) mod units;

use self::billing::Terms;
use super::Proxy;
use super::attempt::Target;
use super::estimates::Asked;
use super::permits::Permits;
use quorate_catalog::{
    Completion, MissingRate, MissingRates, ModelSpec, Priced, Prices, RequiredField, Text,
};
use quorate_dialect::openai::{ReportedUsage, Usage, Workload};
use quorate_domain::{BilledUnits, HostedTool, Name, PicoUsdPerToken, ServiceTier, Tokens, ToolCalls};
use quorate_wallet::{Cost, Reservation};

/// Computes what a conversation's usage costs at a model's prices.
pub(super) fn cost(usage: &Usage, model: &ModelSpec) -> Cost {
    Cost { tokens: usage.total(), money: Terms::of(model).price(usage).money }
}

/// What an attempt has reserved, and the most it can cost. Dropped, it is charged in full.
pub(super) struct Stake {
    pub(super) reservation: Reservation,
    pub(super) bound: Cost,
    /// The budget has no more left than this many tokens of an answer cost, and the provider is told so.
    pub(super) cut_to: Option<Tokens>,
    /// The size of the request, unless it is a conversation.
    pub(super) workload: Option<Workload>,
    /// Whether the model searches the web unasked, which its usage does not report.
    pub(super) always_searches: bool,
    /// What its usage is measured by.
    pub(super) asked: Option<Asked>,
    /// Held until the attempt is settled, and from attempt to attempt.
    pub(super) permits: Permits,
    /// The one request that it takes of its target's capacity, until it is known whether it is sent.
    pub(super) slot: Option<Reservation>,
}

/// What an attempt was charged, or all attempts of a request together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Charged {
    /// By the usage that providers reported.
    pub(super) reported: Cost,
    /// In full, because nobody could tell; `None` unless it came to that.
    pub(super) assumed: Option<Cost>,
}

impl Charged {
    pub(super) const NOTHING: Self = Self { reported: Cost::NOTHING, assumed: None };

    pub(super) fn plus(self, more: Self) -> Self {
        let assumed = match (self.assumed, more.assumed) {
            (Some(one), Some(other)) => Some(sum(one, other)),
            (one, other) => one.or(other),
        };
        Self { reported: sum(self.reported, more.reported), assumed }
    }

    pub(super) fn total(&self) -> Cost {
        sum(self.reported, self.assumed.unwrap_or(Cost::NOTHING))
    }
}

pub(super) fn sum(one: Cost, other: Cost) -> Cost {
    Cost { tokens: one.tokens.saturating_add(other.tokens), money: one.money.saturating_add(other.money) }
}

/// A bound, and so many tokens of output beyond it.
pub(super) fn beyond(bound: Cost, by: Tokens, price: PicoUsdPerToken) -> Cost {
    sum(bound, Cost { tokens: by, money: PicoUsdPerToken::cost_of(&[(by, price)]) })
}

/// The larger of each.
pub(super) fn larger(one: Cost, other: Cost) -> Cost {
    Cost { tokens: one.tokens.max(other.tokens), money: one.money.max(other.money) }
}

/// What an answer without usage is taken to have cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Assume {
    /// The provider says that it failed.
    Nothing,
    /// It did the work: all that was reserved.
    AllOfIt,
    /// It did the work, and as much is known of it: all that was reserved, and no less than this.
    AtLeast(Cost),
}

/// Returns the usage to charge: the reported one, completed with what is known from the request.
fn billable(reported: ReportedUsage, stake: &Stake, model: &ModelSpec, otherwise: Assume) -> Option<Usage> {
    let has_failed = otherwise == Assume::Nothing;
    if matches!(stake.workload, None | Some(Workload::Input)) && model.price.is_by_units_only() {
        return None;
    }
    let Some(workload) = stake.workload else {
        let mut usage = reported.found()?;
        if stake.always_searches && !has_failed {
            usage.tool_calls = usage.tool_calls.max(ToolCalls::NONE.plus(HostedTool::WebSearch, 1));
        }
        return Some(usage);
    };
    // The request says how many images or characters are billed. A failed one produces none.
    if units::requested(workload, model) != BilledUnits::NONE {
        let prompt = units::limits(workload, model)?.ok()?.prompt;
        return (!has_failed).then(|| reported.found().unwrap_or(Usage { prompt, ..Usage::default() }));
    }
    // Token counts do not tell the bill of a model that is priced per second or per search.
    let needs_seconds = matches!(workload, Workload::Transcription { .. })
        && model.price.per_second.is_some()
        && model.price.audio_input.is_none();
    let needs_searches = matches!(workload, Workload::Rerank { .. })
        && model.price.per_search.is_some_and(|price| price.get() > 0);
    reported.found().filter(|usage| {
        (!needs_seconds || usage.units.seconds > 0) && (!needs_searches || usage.units.searches > 0)
    })
}

impl Proxy {
    fn price(&self, usage: &Usage, workload: Option<Workload>, target: &Target) -> Priced {
        let other_prices = usage.other_model.and_then(|other| self.prices_of(other.model.as_str(), target));
        let vendor = target.rules.spec.vendor.as_ref().map(|vendor| vendor.as_str());
        Terms { model: &target.model.spec, vendor, workload, other_prices: other_prices.as_deref() }
            .price(usage)
    }

    /// Looks up the prices of another model of the target's provider: the operator's, or else the catalogue's.
    #[cold]
    fn prices_of(&self, upstream_model: &str, target: &Target) -> Option<Box<Prices>> {
        let own = &target.model.spec;
        let is_it = |model: &&ModelSpec| {
            model.provider == own.provider && model.upstream_model.as_str() == upstream_model
        };
        if is_it(&own) {
            return Some(Box::new(own.price));
        }
        let declared = self
            .parts
            .replica
            .catalog()
            .read()
            .models()
            .values()
            .map(|model| &model.spec)
            .find(is_it)
            .cloned();
        let spec = declared.or_else(|| {
            let left_out = [RequiredField::InputPrice, RequiredField::OutputPrice].into();
            Some(ModelSpec {
                upstream_model: Text::parse(upstream_model).ok()?,
                price: Prices::default(),
                completion: Some(Box::new(Completion { left_out, ..Completion::default() })),
                ..own.clone()
            })
        })?;
        let completed = quorate_prices::complete(&spec, &target.rules.spec, None, self.parts.clock.wall());
        Some(Box::new(completed.ok()?.spec.price))
    }

    /// Charges the most that an attempt can have cost: the provider may have done the work, and nobody can tell what it bills.
    pub(super) async fn charge_in_full(&self, stake: Stake) -> Charged {
        self.watch_estimate(&stake, &stake.bound);
        let Stake { reservation, bound, permits, .. } = stake;
        self.parts.funds.charge_in_full(reservation).await;
        drop(permits);
        Charged { reported: Cost::NOTHING, assumed: Some(bound) }
    }

    /// Charges what the provider reports; what it does not report is assumed.
    pub(super) async fn settle(
        &self,
        stake: Stake,
        usage: ReportedUsage,
        target: &Target,
        otherwise: Assume,
    ) -> Charged {
        match (billable(usage, &stake, &target.model.spec, otherwise), otherwise) {
            (Some(usage), _) => {
                let Priced { money, missing } = self.price(&usage, stake.workload, target);
                let reported = Cost { tokens: usage.total(), money };
                if !missing.is_empty() {
                    self.watch_missing_rates(missing, usage.tier, target);
                }
                self.watch_estimate(&stake, &reported);
                if otherwise != Assume::Nothing {
                    self.learn(&stake, &usage, target);
                }
                self.parts.funds.settle(stake.reservation, &reported).await;
                Charged { reported, assumed: None }
            }
            (None, Assume::Nothing) => {
                self.parts.funds.cancel(stake.reservation);
                Charged::NOTHING
            }
            (None, Assume::AllOfIt) => {
                self.usage_missing(usage, target);
                self.charge_in_full(stake).await
            }
            (None, Assume::AtLeast(least)) => {
                self.usage_missing(usage, target);
                self.charge_at_least(stake, least).await
            }
        }
    }

    /// Charges all that was reserved, and what is known to be beyond it (G1).
    async fn charge_at_least(&self, stake: Stake, least: Cost) -> Charged {
        let charged = larger(stake.bound, least);
        if charged == stake.bound {
            return self.charge_in_full(stake).await;
        }
        self.watch_estimate(&stake, &charged);
        let Stake { reservation, permits, .. } = stake;
        self.parts.funds.settle(reservation, &charged).await;
        drop(permits);
        Charged { reported: Cost::NOTHING, assumed: Some(charged) }
    }

    /// An answer tells how long answers of its model are.
    fn learn(&self, stake: &Stake, usage: &Usage, target: &Target) {
        let Some(asked) = &stake.asked else { return };
        asked.bounded.inspect(|bounded| self.learn_overhead(bounded, usage.prompt, target));
        let is_there = |name: &Name| self.parts.replica.catalog().read().model(name.as_str()).is_some();
        self.estimates.learn(&target.model, asked, usage, is_there);
    }

    /// Counts an attempt that is charged more than it had reserved by estimate.
    fn watch_estimate(&self, stake: &Stake, charged: &Cost) {
        let Some(estimated) = stake.reservation.estimated() else { return };
        let debt = charged.tokens.amount().saturating_sub(estimated);
        if !debt.is_zero() {
            self.parts.metrics.estimate_exceeded(debt);
        }
    }

    /// Counts an answer without usage, which is charged in full. Some providers never say any; one that says nonsense
    /// is worth a look.
    fn usage_missing(&self, usage: ReportedUsage, target: &Target) {
        self.parts.metrics.usage_missing(usage);
        let why = match usage {
            ReportedUsage::Absent => return,
            // It is in a unit for which the model has no price.
            ReportedUsage::Found(_) => return self.parts.metrics.usage_unpriced(MissingRate::Unit),
            ReportedUsage::Unreadable => "it is unreadable",
            ReportedUsage::Impossible => "no model can produce it",
        };
        let Target { model, label, .. } = target;
        tracing::warn!(
            request = label.request(),
            key = label.key(),
            route = label.route(),
            provider = model.spec.provider.as_str(),
            model = model.spec.name.as_str(),
            why,
            "usage is not believed: the answer is charged in full"
        );
    }

    /// Counts a response that was charged at assumed rates. A tier that costs a multiple is also logged.
    fn watch_missing_rates(&self, missing: MissingRates, tier: ServiceTier, target: &Target) {
        missing.iter().for_each(|rate| self.parts.metrics.usage_unpriced(rate));
        if !missing.contains(MissingRate::ServiceTier)
            || matches!(tier, ServiceTier::Flex | ServiceTier::Batch)
        {
            return;
        }
        self.parts.metrics.served_at_other_tier();
        let Target { model, label, .. } = target;
        tracing::warn!(
            request = label.request(),
            key = label.key(),
            route = label.route(),
            provider = model.spec.provider.as_str(),
            model = model.spec.name.as_str(),
            tier = tier.name(),
            "served at a tier without prices: a high multiple is charged; set price.service_tiers"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_dialect::openai::ServedTier;
    use quorate_domain::NanoUsd;

    fn model(input: &str, output: &str) -> ModelSpec {
        serde_json::from_value(serde_json::json!({
            "name": "m", "provider": "p", "upstream_model": "m", "context_tokens": 1, "output_tokens_max": 1,
            "price": {"input": input, "output": output},
        }))
        .unwrap()
    }

    fn usage(prompt: u64, completion: u64, tier: ServedTier) -> Usage {
        let (prompt, completion) = (Tokens::new(prompt), Tokens::new(completion));
        Usage { prompt, completion, tier, ..Usage::default() }
    }

    #[test]
    fn another_tier_is_charged_threefold_in_money_and_as_it_is_in_tokens() {
        let model = model("1", "2");
        let ordinary = cost(&usage(100, 10, ServedTier::Ordinary), &model);
        let other = cost(&usage(100, 10, ServedTier::Other), &model);
        assert_eq!((ordinary.tokens, ordinary.money), (Tokens::new(110), NanoUsd::new(120_000)));
        assert_eq!((other.tokens, other.money), (Tokens::new(110), NanoUsd::new(360_000)));
    }

    #[test]
    fn sound_is_charged_at_its_own_price() {
        let mut model = model("1", "2");
        let tokens = Tokens::new;
        let heard = Usage {
            audio_prompt: tokens(40),
            audio_completion: tokens(4),
            ..usage(100, 10, ServedTier::Ordinary)
        };
        assert_eq!(cost(&heard, &model).money, NanoUsd::new(120_000), "as text, where no price is said");
        let said = |dollars| Some(PicoUsdPerToken::parse_usd_per_million(dollars).unwrap());
        (model.price.audio_input, model.price.audio_output) = (said("40"), said("80"));
        assert_eq!(cost(&heard, &model).money, NanoUsd::new(60_000 + 1_600_000 + 12_000 + 320_000));
        model.price.cached_audio_input = said("0.4");
        let remembered = Usage { cached_audio: tokens(30), ..heard };
        assert_eq!(
            cost(&remembered, &model).money,
            NanoUsd::new(60_000 + 400_000 + 12_000 + 12_000 + 320_000)
        );
    }

    #[test]
    fn what_is_written_into_the_cache_is_charged_at_its_own_price_and_once() {
        let mut model = model("1", "2");
        let tokens = Tokens::new;
        let written =
            Usage { cached: tokens(20), written: tokens(50), ..usage(100, 10, ServedTier::Ordinary) };
        assert_eq!(
            cost(&written, &model).money,
            NanoUsd::new(120_000),
            "as read anew, where no price is said"
        );
        let said = |dollars| Some(PicoUsdPerToken::parse_usd_per_million(dollars).unwrap());
        (model.price.cached_input, model.price.cache_write) = (said("0.5"), said("4"));
        let charged = cost(&written, &model);
        assert_eq!(charged.money, NanoUsd::new(30_000 + 10_000 + 200_000 + 20_000));
        assert_eq!(charged.tokens, tokens(110));
    }

    #[test]
    fn what_several_attempts_were_charged_adds_up_and_shows_what_was_assumed() {
        let of = |tokens| Cost { tokens: Tokens::new(tokens), money: NanoUsd::new(10 * tokens) };
        let reported = Charged { reported: of(3), assumed: None };
        let assumed = Charged { reported: Cost::NOTHING, assumed: Some(of(5)) };
        let all = Charged::NOTHING.plus(assumed).plus(reported).plus(assumed);
        assert_eq!(all, Charged { reported: of(3), assumed: Some(of(10)) });
        assert_eq!(all.total(), of(13));
        let unbounded = Charged { reported: Cost::NOTHING, assumed: Some(Cost::NOTHING) };
        assert_ne!(Charged::NOTHING.plus(unbounded), Charged::NOTHING, "it may be billed all the same");
    }

    #[test]
    fn what_is_known_to_be_beyond_a_bound_is_charged_with_it_and_never_less_than_the_bound() {
        let of = |tokens, money| Cost { tokens: Tokens::new(tokens), money: NanoUsd::new(money) };
        let price = model("1", "2").price.dearest_output();
        assert_eq!(beyond(of(100, 500), Tokens::new(10), price), of(110, 20_500));
        assert_eq!(beyond(of(100, 500), Tokens::ZERO, price), of(100, 500));
        assert_eq!(larger(of(100, 500), of(90, 600)), of(100, 600));
    }

    #[test]
    fn the_largest_usage_that_is_believed_saturates_nothing_at_any_price_ever_published() {
        let dearest = cost(&usage(1 << 32, 1 << 32, ServedTier::Other), &model("1000", "1000"));
        assert!(dearest.money < NanoUsd::new(u64::MAX / 100), "{}", dearest.money);
    }
}
