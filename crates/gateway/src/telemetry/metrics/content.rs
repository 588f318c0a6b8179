//! The metrics of the cache, of guardrails and of MCP.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_cache::Usage;
use quorate_guardrails::Finding;
use quorate_guardrails::service::Direction;

type ByResult = Family<[(&'static str, &'static str); 1], Counter>;

#[derive(Debug, Default)]
pub(crate) struct ContentMetrics {
    cache_requests: ByResult,
    cache_checks: ByResult,
    cache_saved: Counter,
    cache_cost: Counter,
    cache_entries: Gauge,
    cache_bytes: Gauge,
    cache_peer_failures: Counter,
    semantic_failures: Counter,
    guardrail_results: Family<[(&'static str, String); 3], Counter>,
    mcp_servers_left_out: Family<[(&'static str, String); 1], Counter>,
}

impl ContentMetrics {
    #[rustfmt::skip]
    pub(super) fn register(&self, registry: &mut Registry) {
        // Prometheus misses the first increase of a series that did not start at zero.
        for result in ["hit", "semantic-hit", "miss", "bypass"] {
            drop(self.cache_requests.get_or_create(&[("result", result)]));
        }
        for result in ["sample-right", "sample-wrong", "shadow-right", "shadow-wrong"] {
            drop(self.cache_checks.get_or_create(&[("result", result)]));
        }
        registry.register("cache_requests", "Requests to routes with a cache, by result", self.cache_requests.clone());
        registry.register("cache_checks", "Semantic hits that were compared with the real response, by result", self.cache_checks.clone());
        registry.register("cache_saved_nano_usd", "Billionths of a US dollar that cache hits would have cost", self.cache_saved.clone());
        registry.register("cache_cost_nano_usd", "Billionths of a US dollar that the semantic cache spent on embedding and judging", self.cache_cost.clone());
        registry.register("cache_entries", "Cache entries and semantic indexes that this node owns", self.cache_entries.clone());
        registry.register("cache_bytes", "Memory of the cache entries and semantic indexes that this node owns", self.cache_bytes.clone());
        registry.register("cache_peer_failures", "Calls to the owner of a cache entry that failed or timed out", self.cache_peer_failures.clone());
        registry.register("cache_semantic_failures", "Embedding and judge requests of the semantic cache that failed", self.semantic_failures.clone());
        registry.register("guardrail_results", "Findings of guardrails. The stage is input or output, and the result is observed, blocked, masked, pseudonymized or failed", self.guardrail_results.clone());
        registry.register("mcp_servers_left_out", "Requests to /mcp that went without a server because it failed or was slow", self.mcp_servers_left_out.clone());
    }

    pub(crate) fn cache_request(&self, result: &'static str, saved_nano_usd: u64) {
        self.cache_requests.get_or_create(&[("result", result)]).inc();
        self.cache_saved.inc_by(saved_nano_usd);
    }

    pub(crate) fn cache_cost(&self, nano_usd: u64) {
        self.cache_cost.inc_by(nano_usd);
    }

    pub(crate) fn cache_check(&self, result: &'static str) {
        self.cache_checks.get_or_create(&[("result", result)]).inc();
    }

    pub(crate) fn mcp_server_left_out(&self, server: &str) {
        self.mcp_servers_left_out.get_or_create(&[("server", server.to_owned())]).inc();
    }

    pub(crate) fn semantic_failure(&self) {
        self.semantic_failures.inc();
    }

    pub(crate) fn guardrail_result(&self, direction: Direction, finding: &Finding) {
        let labels = [
            ("guardrail", finding.guardrail.as_str()),
            ("stage", direction.name()),
            ("result", finding.effect.name()),
        ];
        self.guardrail_results.get_or_create(&labels.map(|(name, value)| (name, value.to_owned()))).inc();
    }

    pub(crate) fn observe_cache(&self, usage: Usage) {
        self.cache_entries.set(usage.entries.cast_signed());
        self.cache_bytes.set(usage.bytes.cast_signed());
        self.cache_peer_failures.inner().fetch_max(usage.failed_calls, std::sync::atomic::Ordering::Relaxed);
    }
}
