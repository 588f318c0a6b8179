//! Turns a finished exchange into its record.

use crate::node_context::NodeContext;
use crate::request::{
    AttemptSummary, Charged, ClientLabels, Exchange, KeyOwners, Kind, McpNotes, RoutingNotes, Run, Trace,
};
use quorate_catalog::{ApiKey, Attribution, EndUser, StoredObjectRef};
use quorate_dialect::chat::Generation;
use quorate_dialect::{ClientApi, Operation};
use quorate_domain::{LogTime, Name, NanoUsd};
use quorate_gateway_admin::internal::run_key;
use quorate_ledger::JobId;
use quorate_records::{Attempt, BudgetCharge, Failure, RecordKind, RequestRecord, TenantTimes, Text, Usage};
use quorate_wallet::{Receipt, ReceiptLine};
use smallvec::SmallVec;
use std::sync::Arc;
use std::time::Duration;

const PROVIDER_TEXT_BYTES_MAX: usize = 256;
const MILLION: u64 = 1_000_000;

/// What a record is built from. It is usually one allocation, so the request's others are freed while they are
/// still in the CPU's cache.
pub(super) struct FinishedRequest {
    request_id: SmallVec<u8, 40>,
    route: Option<Name>,
    number: u64,
    record_kind: RecordKind,
    kind: Kind,
    api: ClientApi,
    is_stream: bool,
    status: u16,
    error: Option<&'static str>,
    failure: Option<Box<Failure>>,
    stream_error: Option<&'static str>,
    ended_at: LogTime,
    elapsed: Duration,
    labels: Option<Box<ClientLabels>>,
    mcp: Option<Box<McpNotes>>,
    routing: Option<Box<RoutingNotes>>,
    trace: Option<Trace>,
    bodies_id: Option<u64>,
    response_id: Option<String>,
    generation: Option<Box<Generation>>,
    credential: Option<usize>,
    job: Option<JobId>,
    owner: Option<Owner>,
    attempts: SmallVec<AttemptSummary, 1>,
    charged: Charged,
    charges: SmallVec<ReceiptLine, 5>,
}

struct Owner {
    key: Arc<ApiKey>,
    tenants: KeyOwners,
    run: Option<Arc<Run>>,
    attribution: Option<Attribution>,
}

impl FinishedRequest {
    pub(super) fn take(
        node: &NodeContext,
        exchange: &mut Exchange,
        status: u16,
        error: Option<&'static str>,
        failure: Option<Box<Failure>>,
    ) -> Self {
        let owner = exchange.key.take().map(|key| Owner {
            key,
            tenants: std::mem::take(&mut exchange.owners),
            run: exchange.run.take(),
            attribution: exchange.attribution.take(),
        });
        Self {
            request_id: SmallVec::from(exchange.label.request().as_bytes()),
            route: exchange.label.route.take(),
            number: exchange.number,
            record_kind: match (exchange.is_shadow, exchange.is_child) {
                (true, _) => RecordKind::Shadow,
                (false, true) if exchange.content.as_ref().is_some_and(|notes| notes.is_for_cache) => {
                    RecordKind::Cache
                }
                (false, true) => RecordKind::Hedge,
                (false, false) => RecordKind::Request,
            },
            kind: exchange.kind,
            api: exchange.api,
            is_stream: exchange.is_stream,
            status,
            error,
            failure,
            stream_error: exchange.stream_error,
            ended_at: node.clock.wall(),
            elapsed: exchange.elapsed(),
            labels: exchange.labels.take().filter(|_| !exchange.is_shadow),
            trace: exchange.trace,
            mcp: exchange.mcp.take(),
            routing: exchange.routing.take(),
            bodies_id: exchange.bodies_id.filter(|_| !exchange.is_child),
            response_id: exchange.response_id.take(),
            generation: exchange.generation.take(),
            credential: exchange.credential_number,
            job: exchange.job,
            owner,
            attempts: exchange.attempts.drain(..).collect(),
            charged: exchange.charged,
            charges: SmallVec::from(
                exchange.receipt.as_ref().map(Receipt::take).unwrap_or_default().as_slice(),
            ),
        }
    }

    pub(super) fn into_record(self) -> RequestRecord {
        let attempts: Vec<_> = match &self.mcp {
            None => (0..self.attempts.len()).map(|index| self.attempt(index)).collect(),
            Some(notes) => self.mcp_attempt(notes).into_iter().collect(),
        };
        let streamed = self.attempts.last().filter(|last| self.is_stream && last.error.is_none());
        let (trace, labels) = (self.trace.as_ref(), self.labels.map(|labels| *labels).unwrap_or_default());
        let request_id = str::from_utf8(&self.request_id).unwrap_or_default();
        let mut record = RequestRecord {
            ended_at: self.ended_at,
            kind: self.record_kind,
            request_id: Text::copy(request_id),
            operation: operation(self.kind).into(),
            api: api(self.api).into(),
            stream: self.is_stream,
            status: self.status.into(),
            error: self.error.map(Text::from),
            duration_us: micros(self.elapsed),
            first_token_us: streamed.map(|last| micros(last.start + last.latency)),
            end_user: labels.end_user,
            session: labels.session,
            route: self.route.as_ref().map(Text::from).or_else(|| attempts.last()?.route.clone()),
            provider: attempts.last().map(|last| last.provider.clone()),
            model: attempts.last().and_then(|last| last.model.clone()),
            usage: self.charged.to_record(),
            trace_id: trace.map(|trace| Text::copy(&format!("{:032x}", trace.id))),
            span_id: trace.and_then(|trace| trace.span).map(span_id),
            parent_span_id: trace.and_then(|trace| trace.parent).map(span_id),
            bodies_id: self.bodies_id,
            response_id: self.response_id.and_then(|id| response_id(&id, request_id)),
            response_model: self.generation.as_ref().and_then(|it| short_text(it.model.as_ref()?)),
            finish_reasons: self.generation.and_then(|it| short_text(&it.finish_reasons.join(","))),
            credential: self.credential.map(|number| number as u64),
            job: self.job.map(|job| Text::copy(&job.to_string())),
            properties: labels.properties,
            attempts,
            charges: self.charges.iter().copied().map(charge).collect(),
            ..RequestRecord::default()
        };
        if let Some(notes) = &self.mcp {
            (record.api, record.operation) = ("mcp".into(), notes.method.unwrap_or("mcp").into());
            (record.provider, record.model) = (record.route.clone(), tool_name(self.route.as_ref(), notes));
        }
        if let Some(notes) = &self.routing {
            record.routing_reason = Some(notes.reason.name().into());
            record.routing_choice = Some((&notes.choice).into());
            record.routing_version = notes.version.map(u64::from);
        }
        if let Some(failure) = self.failure {
            record.failure = *failure;
        }
        for (index, attempt) in self.attempts.iter().enumerate() {
            if let Some(code) = attempt.fault.as_ref().and_then(|fault| fault.code.clone()) {
                record.attempt_provider_codes.resize(index, Text::default());
                record.attempt_provider_codes.push(code);
            }
        }
        debug_assert_eq!(
            record.usage,
            record.attempts.iter().fold(Usage::default(), |sum, it| sum.plus(it.usage))
        );
        self.owner.into_iter().for_each(|owner| owner.add_to(&mut record));
        record
    }

    /// An MCP server takes the place of a provider, and its tool that of a model.
    fn mcp_attempt(&self, notes: &McpNotes) -> Option<Attempt> {
        let (server, sent) = self.route.as_ref().zip(notes.attempt.as_ref())?;
        Some(Attempt {
            provider: server.into(),
            vendor: None,
            route: Some(server.into()),
            model: tool_name(Some(server), notes),
            upstream_model: notes.tool.clone().map(Text::Shared),
            price_revision: Some(sent.revision.get()),
            status: sent.status.map(u64::from),
            error: self.error.map(Text::from),
            start_us: micros(sent.start),
            duration_us: micros(self.elapsed.saturating_sub(sent.start)),
            span_id: self.trace.and_then(|trace| trace.attempt_span(self.number, 0)).map(span_id),
            usage: self.charged.to_record(),
        })
    }

    fn attempt(&self, index: usize) -> Attempt {
        let AttemptSummary { provider, model, route, start, latency, status, error, charged, .. } =
            &self.attempts[index];
        // A stream's attempt goes on after its first content.
        let is_open = self.is_stream && error.is_none() && index + 1 == self.attempts.len();
        Attempt {
            provider: (&provider.spec.name).into(),
            vendor: provider.spec.vendor.as_ref().map(Text::from),
            route: route.as_ref().map(Text::from),
            model: model.as_ref().map(|model| (&model.spec.name).into()),
            upstream_model: model.as_ref().map(|model| Text::copy(model.spec.upstream_model.as_str())),
            price_revision: model.as_ref().map(|model| model.revision.get()),
            status: status.map(u64::from),
            error: error.or(self.stream_error.filter(|_| is_open)).map(Text::from),
            start_us: micros(*start),
            duration_us: micros(if is_open { self.elapsed.saturating_sub(*start) } else { *latency }),
            span_id: self.trace.and_then(|trace| trace.attempt_span(self.number, index)).map(span_id),
            usage: charged.to_record(),
        }
    }
}

impl Owner {
    fn add_to(self, record: &mut RequestRecord) {
        let Self { key, tenants: KeyOwners { organisation, team, user }, run, attribution } = self;
        if record.kind == RecordKind::Shadow {
            // The cluster pays for a copy, so it must not count as its tenants' spend.
            record.set_origin(
                organisation.as_ref().map(|it| (it.spec.name.as_str(), it.created_at)),
                team.as_ref().map(|it| (it.spec.name.as_str(), it.created_at)),
            );
            return;
        }
        if let Some(run) = run {
            record.set_run(&run.chain.iter().map(|child| run_key(child)).collect::<Vec<_>>());
        }
        (record.key, record.user) = (Some(key.id.get()), key.spec.owner.user.as_ref().map(Text::from));
        record.team = team.as_ref().map(|it| Text::from(&it.spec.name));
        record.organisation = organisation.as_ref().map(|it| Text::from(&it.spec.name));
        let markup =
            team.as_ref().and_then(|it| it.spec.markup).or_else(|| organisation.as_ref()?.spec.markup);
        record.markup_ppm = markup.map(|it| it.of_money(NanoUsd::new(MILLION)).get().saturating_sub(MILLION));
        record.tenants = TenantTimes {
            organisation_created_at_ms: organisation.map(|it| it.created_at.millis()),
            team_created_at_ms: team.map(|it| it.created_at.millis()),
            user_created_at_ms: user.map(|it| it.created_at.millis()),
        };
        // A refused request may name any tag, and totals are kept by tag.
        let claimed = attribution.iter().flat_map(|claim| claim.tags.iter());
        let allowed = claimed.filter(|tag| key.spec.request_tags.contains(tag));
        record.tags = key.spec.tags.iter().chain(allowed).map(Text::from).collect();
        record.tags.sort_unstable();
        record.tags.dedup();
        if let Some(EndUser::Is(id)) = attribution.map(|claim| claim.end_user) {
            record.end_user = Some(Text::Shared(id.shared()));
        }
    }
}

/// Returns `mcp:SERVER/TOOL`, as budgets name it.
fn tool_name(server: Option<&Name>, notes: &McpNotes) -> Option<Text> {
    let tool = notes.tool.as_ref().filter(|_| !notes.is_tool_doubtful)?;
    Some(Text::copy(&[server?.as_str(), "/", tool].concat()))
}

const fn charge(ReceiptLine { budget, window, amount, is_assumed }: ReceiptLine) -> BudgetCharge {
    BudgetCharge {
        budget: budget.get(),
        window_start_ms: window.start().millis(),
        amount: amount.get(),
        assumed: is_assumed,
    }
}

/// Returns the start of the record of a job that this exchange opens.
pub(crate) fn job_record(node: &NodeContext, exchange: &Exchange) -> RequestRecord {
    let mut copy = exchange.clone();
    (copy.receipt, copy.trace, copy.bodies_id, copy.charged) = (None, None, None, Charged::NOTHING);
    copy.attempts.clear();
    let record = FinishedRequest::take(node, &mut copy, 0, None, None).into_record();
    RequestRecord { ended_at: LogTime::default(), duration_us: 0, stream: false, ..record }
}

/// Returns the provider's own id for a response, unless the gateway has made it up.
fn response_id(id: &str, request_id: &str) -> Option<Text> {
    let is_made_up = id.strip_prefix("chatcmpl-") == Some(request_id);
    let unsealed = (id.starts_with("resp_") || id.starts_with("msg_"))
        .then(|| StoredObjectRef::provider_id_in(id))
        .flatten();
    short_text(unsealed.as_deref().unwrap_or(id)).filter(|_| !is_made_up)
}

/// Copies a provider's text, unless it is empty or too long for a record.
fn short_text(text: &str) -> Option<Text> {
    (1..=PROVIDER_TEXT_BYTES_MAX).contains(&text.len()).then(|| Text::copy(text))
}

const fn operation(kind: Kind) -> &'static str {
    match kind {
        Kind::Inference(Operation::Chat) => "chat",
        Kind::Inference(operation) => operation.path(),
        Kind::TokenCount => "count_tokens",
        Kind::Realtime => "realtime",
        Kind::Direct => "direct",
        Kind::Mcp => "mcp",
        Kind::Local => "other",
    }
}

const fn api(api: ClientApi) -> &'static str {
    match api {
        ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => "openai",
        ClientApi::Responses => "responses",
        ClientApi::Anthropic => "anthropic",
        ClientApi::Gemini => "gemini",
    }
}

fn span_id(id: u64) -> Text {
    Text::copy(&format!("{id:016x}"))
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
