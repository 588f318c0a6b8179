//! Validates a configuration and converts it to a node's settings. All problems are reported together.

use crate::config::bills_section::BillSettings;
use crate::config::cluster_section::{self, ClusterSettings, dialled_address};
use crate::config::collect_all_problems::Problems;
use crate::config::file_format::{self, ApplySettings, Config, DEFAULT_ELECTION_MS};
use crate::config::memory_and_connection_limits::Capacity;
use crate::tally_file::require_tmpfs;
use crate::{AlertSettings, InitialState, RecordSettings, SecuritySettings, environment, logging};
use quorate_catalog::BaseUrl;
use quorate_catalog::internal::ListedOptions;
use quorate_consensus::MachineLimits;
use quorate_domain::{Name, Span, Tokens};
use quorate_gateway::server::{CorsOrigins, Forwarding};
use quorate_gateway::{IdempotencyLimits, JobLimits, RealtimeLimits};
use quorate_lease::RevocationBound;
use quorate_membership::Levels;
use quorate_upstream::{Egress, PrivateAddresses};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The clocks of healthy machines differ by less, and a slow network allows no more exact measurement.
const CLOCK_SKEW_MIN_MS: u64 = 500;
/// A new leader is elected within three times `election_ms`, and the last lease renewal may be a quarter of
/// the bound old by then. With a smaller factor, every election would end every lease.
const ELECTIONS_PER_BOUND_MIN: u64 = 5;

/// A stored response is replicated through the log, and must fit into an entry together with other commands.
const RESPONSE_BYTES_MAX: usize = 512 * 1024;
/// A shorter retention could end before the client repeats its request.
const RETENTION_MIN_MS: u64 = 1_000;

/// The validated settings of a node.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The node's name.
    pub name: Option<Name>,
    /// The node's failure domain.
    pub zone: Option<Name>,
    /// The format levels that the node supports. They are the binary's, unless a test imitates an older
    /// release.
    pub levels: Levels,
    /// The data directory.
    pub data_dir: PathBuf,
    /// The tmpfs directory of the wallet's tally file.
    pub runtime_dir: PathBuf,
    /// The address of the client port.
    pub client_listen: SocketAddr,
    /// The configured URL at which clients reach the gateway.
    pub client_url: Option<BaseUrl>,
    /// The address of the admin port.
    pub admin_listen: SocketAddr,
    /// The admin address that the node advertises.
    pub admin_address: String,
    /// How long running requests may take to finish at shutdown.
    pub drain: Duration,
    /// How long a draining node is unready before it rejects requests.
    pub unready: Duration,
    /// Whether providers may be in private networks.
    pub private_providers: PrivateAddresses,
    /// The origins whose web pages may call the client port.
    pub cors_origins: CorsOrigins,
    /// The browser origins that may call `/mcp`.
    pub mcp_origins: CorsOrigins,
    /// The scopes that MCP clients request.
    pub mcp_scopes: Vec<String>,
    /// Whether the client port also has LiteLLM's management API and cost headers.
    pub litellm_api: bool,
    /// The rules for trusting headers that proxies add.
    pub forwarding: Forwarding,
    /// The proxy for outgoing requests.
    pub egress: Egress,
    /// The settings for finding peers and running Raft.
    pub cluster: ClusterSettings,
    /// The limits on disk usage and clock skew.
    pub machine: MachineLimits,
    /// The size of the ballast file, in bytes.
    pub reserve_bytes: u64,
    /// The log filter.
    pub log_level: String,
    /// The largest request body, in bytes.
    pub body_bytes_max: usize,
    /// The memory and connections that clients may use.
    pub capacity: Capacity,
    /// How long a request may queue for budget that other requests hold.
    pub budget_wait: Duration,
    /// How long a request of a background key may wait for a provider's capacity.
    pub background_wait: Duration,
    /// The lowest output limit to which a request is reduced when a budget is nearly spent.
    pub output_tokens_min: Tokens,
    /// The idle time after which a stream gets a keep-alive, or `None` for never.
    pub keep_alive: Option<Duration>,
    /// The timeout of a request with all its attempts, or `None` for no timeout.
    pub request_time: Option<Duration>,
    /// The most attempts of a request for one route.
    pub attempts_max: u8,
    /// The age after which a request is no longer retried, or `None` for no limit.
    pub retry_within: Option<Duration>,
    /// The timeouts of a realtime session.
    pub realtime: RealtimeLimits,
    /// The timing of batches and background responses.
    pub jobs: JobLimits,
    /// How long a partitioned node may still accept a revoked key.
    pub revocation_bound: RevocationBound,
    /// The limits on stored results of requests with an `Idempotency-Key`.
    pub idempotency: IdempotencyLimits,
    /// Whether responses get headers with the provider, the cost and the remaining budget.
    pub answer_details: bool,
    /// The settings of request records, or `None` if records are turned off.
    pub records: Option<RecordSettings>,
    /// The settings of alerts, or `None` if alerts are turned off.
    pub alerts: Option<AlertSettings>,
    /// The vendors' bills that are compared with the spend.
    pub bills: Vec<BillSettings>,
    /// The settings of this node's share of the response cache.
    pub cache: quorate_cache::Settings,
    /// TLS, single sign-on, encryption at rest and the bootstrap secret.
    pub security: SecuritySettings,
    /// The objects, keys and budgets that the configuration file declares.
    pub beginning: InitialState,
    /// The file of objects that is applied whenever it changes.
    pub apply: Option<ApplySettings>,
}

impl Settings {
    /// Validates a configuration.
    ///
    /// # Errors
    /// Every problem, each with its path.
    pub fn check(config: Config) -> Result<Self, Vec<String>> {
        Self::check_with(config, ListedOptions::default())
    }

    /// Validates a configuration whose objects have these options.
    pub(crate) fn check_with(config: Config, options: ListedOptions) -> Result<Self, Vec<String>> {
        let mut problems = Problems::default();
        let cluster = cluster_section::check(&config, &mut problems);
        check_ports_and_sizes(&config, &mut problems);
        let revocation_bound = problems.take("limits.revocation_bound_ms", revocation_bound(&config));
        let idempotency = idempotency(&config.limits, &mut problems);
        problems.take("node.data_dir", directory(&config.node.data_dir));
        problems.take("log.level", logging::check(&config.log.level));
        if let Some(own) = &config.node.admin_address {
            problems.take("node.admin_address", dialled_address(own));
        }
        let machine = machine(&config, &mut problems);
        let egress = config.egress.as_ref().and_then(|it| problems.take("egress.proxy", it.check()));
        let egress = egress.unwrap_or_default();
        let settings = Self {
            name: config.node.name.clone(),
            levels: problems.take("QUORATE_LEVELS", levels()).unwrap_or(Levels::OURS),
            zone: config.node.zone.clone(),
            admin_address: admin_address(&config, &cluster),
            data_dir: config.node.data_dir.clone(),
            runtime_dir: runtime_dir(config.node.runtime_dir.as_deref(), &mut problems),
            client_listen: config.node.client_listen,
            client_url: config.node.client_url.clone(),
            admin_listen: config.node.admin_listen,
            drain: Duration::from_millis(config.node.drain_ms),
            unready: Duration::from_millis(config.node.unready_ms),
            answer_details: config.node.answer_details,
            private_providers: match config.node.private_providers {
                true => PrivateAddresses::Allowed,
                false => PrivateAddresses::Refused,
            },
            mcp_origins: origins("mcp.origins", &config.mcp.origins, &mut problems),
            mcp_scopes: config.mcp.scopes.clone(),
            cors_origins: origins("node.cors_origins", &config.node.cors_origins, &mut problems),
            cluster,
            records: RecordSettings::check(&config.records, &config.exporters, &machine, &mut problems),
            alerts: AlertSettings::check(&config.alerts, &mut problems),
            bills: BillSettings::check(&config.bills, config.alerts.enabled, &mut problems),
            cache: config.cache.check(&mut problems),
            security: SecuritySettings::check(&config, &egress, &mut problems),
            egress,
            litellm_api: config.node.litellm_api,
            forwarding: forwarding(&config.node, &mut problems),
            machine,
            reserve_bytes: config.disk.reserve_bytes,
            log_level: config.log.level.clone(),
            body_bytes_max: config.limits.body_bytes_max,
            capacity: Capacity::check(&config.limits, &mut problems),
            budget_wait: Duration::from_millis(config.limits.budget_wait_ms),
            background_wait: Duration::from_millis(config.limits.background_wait_ms),
            output_tokens_min: Tokens::new(config.limits.output_tokens_min),
            keep_alive: nonzero_duration(config.limits.keep_alive_ms),
            request_time: nonzero_duration(config.limits.request_ms),
            attempts_max: config.limits.attempts_max.get(),
            retry_within: nonzero_duration(config.limits.retry_within_ms),
            jobs: JobLimits {
                poll: Duration::from_millis(config.limits.job_poll_ms),
                deadline: Span::from_millis(config.limits.job_deadline_ms),
            },
            realtime: RealtimeLimits {
                idle: Duration::from_millis(config.limits.realtime_idle_ms),
                total: Duration::from_millis(config.limits.realtime_total_ms),
            },
            revocation_bound: revocation_bound.unwrap_or(RevocationBound::DEFAULT),
            idempotency,
            apply: config.apply.clone(),
            beginning: InitialState::read(config, options, &mut problems),
        };
        if problems.0.is_empty() { Ok(settings) } else { Err(problems.0) }
    }
}

fn origins(path: &str, listed: &[String], problems: &mut Problems) -> CorsOrigins {
    problems.take(path, CorsOrigins::parse(listed)).unwrap_or(CorsOrigins::Any)
}

/// Returns the configured runtime directory, which must be usable, or else the default.
fn runtime_dir(configured: Option<&Path>, problems: &mut Problems) -> PathBuf {
    let Some(dir) = configured else {
        // systemd separates several directories with colons.
        let of_service = environment("RUNTIME_DIRECTORY").ok();
        return of_service.as_deref().and_then(|all| all.split(':').next()).unwrap_or("/dev/shm").into();
    };
    problems
        .take("node.runtime_dir", require_tmpfs(dir).map_err(|error| format!("{}: {error}", dir.display())));
    dir.to_owned()
}

fn forwarding(node: &file_format::Node, problems: &mut Problems) -> Forwarding {
    let forwarding = Forwarding::new(node.trusted_proxies.clone(), node.end_user_header.as_deref());
    problems.take("node.end_user_header", forwarding).unwrap_or_default()
}

fn check_ports_and_sizes(config: &Config, problems: &mut Problems) {
    if config.node.client_listen == config.node.admin_listen && config.node.client_listen.port() != 0 {
        problems.add("node.admin_listen", "is the same address as node.client_listen");
    }
    if config.limits.body_bytes_max == 0 {
        problems.add("limits.body_bytes_max", "must be more than zero");
    }
    if config.limits.job_poll_ms < 50 {
        problems.add("limits.job_poll_ms", "must be at least 50");
    }
    if config.limits.job_deadline_ms < 1_000 {
        problems.add("limits.job_deadline_ms", "must be at least 1000");
    }
}

/// Converts milliseconds to a duration, where 0 means none.
fn nonzero_duration(millis: u64) -> Option<Duration> {
    (millis > 0).then_some(Duration::from_millis(millis))
}

fn revocation_bound(config: &Config) -> Result<RevocationBound, String> {
    let bound = RevocationBound::new(Span::from_millis(config.limits.revocation_bound_ms));
    let (min, max) = (RevocationBound::MIN.millis(), RevocationBound::MAX.millis());
    let outside = || {
        format!(
            "must be between {min} and {max}: busy nodes could lose a shorter lease, and a revocation waits \
             up to this long"
        )
    };
    let bound = bound.ok_or_else(outside)?;
    let election_ms = config.cluster.as_ref().map_or(DEFAULT_ELECTION_MS, |cluster| cluster.election_ms);
    if bound.span().millis() < election_ms.saturating_mul(ELECTIONS_PER_BOUND_MIN) {
        return Err("must be at least five times cluster.election_ms, or every election would stop requests"
            .to_owned());
    }
    Ok(bound)
}

fn idempotency(declared: &file_format::Limits, problems: &mut Problems) -> IdempotencyLimits {
    if declared.idempotency_kept_ms < RETENTION_MIN_MS {
        problems.add("limits.idempotency_kept_ms", format_args!("must be at least {RETENTION_MIN_MS}"));
    }
    if declared.idempotent_response_bytes_max > RESPONSE_BYTES_MAX {
        problems.add(
            "limits.idempotent_response_bytes_max",
            format_args!(
                "must be at most {RESPONSE_BYTES_MAX}: stored responses are replicated through the Raft log"
            ),
        );
    }
    if declared.idempotency_records_max == 0 {
        problems.add("limits.idempotency_records_max", "must be more than zero");
    }
    IdempotencyLimits {
        kept: Span::from_millis(declared.idempotency_kept_ms),
        wait: Duration::from_millis(declared.idempotency_wait_ms),
        response_bytes_max: declared.idempotent_response_bytes_max,
        bytes_max: declared.idempotency_bytes_max,
        records_max: declared.idempotency_records_max,
    }
}

fn machine(config: &Config, problems: &mut Problems) -> MachineLimits {
    let file_format::Disk { warn_percent, scarce_percent, read_only_percent, headroom_bytes, .. } =
        config.disk;
    if !(0 < warn_percent && warn_percent < scarce_percent && scarce_percent < read_only_percent)
        || read_only_percent > 100
    {
        problems.add(
            "disk",
            "warn_percent, scarce_percent and read_only_percent must rise in this order, from 1 to at most \
             100",
        );
    }
    let skew_ms = config.cluster.as_ref().map(|cluster| cluster.clock_skew_max_ms);
    if skew_ms.is_some_and(|ms| ms < CLOCK_SKEW_MIN_MS) {
        problems.add("cluster.clock_skew_max_ms", format_args!("must be at least {CLOCK_SKEW_MIN_MS}"));
    }
    let clock_skew_max = skew_ms.map_or(MachineLimits::DEFAULT.clock_skew_max, Span::from_millis);
    MachineLimits { warn_percent, scarce_percent, read_only_percent, headroom_bytes, clock_skew_max }
}

/// The variable with which upgrade tests imitate an older binary. Its value is a range such as `1-1`.
const LEVELS: &str = "QUORATE_LEVELS";

fn levels() -> Result<Levels, String> {
    let Ok(text) = environment(LEVELS) else { return Ok(Levels::OURS) };
    let read = text
        .split_once('-')
        .and_then(|(min, max)| Some(Levels { min: min.parse().ok()?, max: max.parse().ok()? }));
    let ours = Levels::OURS;
    read.filter(|read| ours.min <= read.min && read.min <= read.max && read.max <= ours.max)
        .ok_or_else(|| format!("{text:?} is not a range within this binary's format levels, {ours}"))
}

/// Returns the admin address to advertise. By default it is `admin_listen`, with a wildcard host replaced by
/// the host that peers dial.
fn admin_address(config: &Config, cluster: &ClusterSettings) -> String {
    let listen = config.node.admin_listen;
    let host = cluster.peer_address.as_deref().and_then(|own| own.rsplit_once(':')).map(|(host, _)| host);
    match (&config.node.admin_address, host) {
        (Some(configured), _) => configured.clone(),
        (None, Some(host)) if listen.ip().is_unspecified() => format!("{host}:{}", listen.port()),
        (None, _) => listen.to_string(),
    }
}

/// Checks that a directory exists or could be created. Permissions are checked only when it is used.
fn directory(path: &Path) -> Result<(), String> {
    let found = path.ancestors().find_map(|ancestor| ancestor.metadata().ok().map(|found| (ancestor, found)));
    match found {
        _ if path.as_os_str().is_empty() => Err("is empty".to_owned()),
        Some((ancestor, found)) if !found.is_dir() => {
            Err(format!("{} is not a directory", ancestor.display()))
        }
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::{Expect, expect};
    use quorate_catalog::ApiKeyText;
    use serde::Deserialize as _;
    use std::collections::BTreeSet;
    use toml::Value;

    fn check(text: &str, expected: &Expect) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.toml");
        std::fs::write(&path, text).unwrap();
        let found = match Settings::load(&path) {
            Ok(settings) => format!("{:?}", settings.cluster.first_start),
            Err(error) => error.problems.join("\n"),
        };
        expected.assert_eq(&found);
    }

    #[test]
    fn an_empty_file_gives_a_single_node_cluster() {
        check("", &expect!["Found"]);
    }

    #[test]
    fn the_released_loader_rejects_a_mode_that_it_would_lose() {
        let expected = expect![
            "options of objects cannot be kept in `Settings`; use `ConfigFile::settings_and_options` and `quorate_node::internal::serve_with_options`, or set them through the admin API"
        ];
        check("bounds.mode = 'estimate'", &expected);
        check("teams = [{ name = 'a', bounds.mode = 'strict' }]", &expected);
    }

    /// Returns the manual's examples, with each secret replaced by a reference to the file `secret`.
    fn examples(secret: &Path) -> Vec<String> {
        let document = include_str!("../../../../docs/configuration.md");
        let blocks = document.split("```toml\n").skip(1).filter_map(|rest| rest.split("```").next());
        let reference = format!("${{file:{}}}", secret.display());
        // A node reads these references when it starts, and those of providers only when it calls them.
        let is_read = |before: &str| {
            ["secret", "password", "access_key_id", "authorization"].iter().any(|it| before.contains(it))
        };
        let known = |line: &str| match line.split_once("${").filter(|(before, _)| is_read(before)) {
            Some((before, rest)) => {
                format!("{before}{reference}{}\n", rest.split_once('}').map_or("", |(_, after)| after))
            }
            None => format!("{line}\n"),
        };
        blocks.map(|block| block.lines().map(known).collect()).collect()
    }

    #[test]
    fn the_examples_of_the_document_can_be_used() {
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("secret");
        std::fs::write(&secret, ApiKeyText::mint(ApiKeyText::id_from_random(1), &[7; 32]).expose()).unwrap();
        // The second example needs certificates, so tests/manual validates it.
        let [far_apart, node, _security, objects] = examples(&secret).try_into().unwrap();
        for text in [node.clone(), objects.clone(), format!("{node}\n{objects}"), far_apart] {
            let file = dir.path().join("node.toml");
            std::fs::write(&file, &text).unwrap();
            assert_eq!(
                crate::ConfigFile::read(&file).unwrap().settings_and_options().map(|_| ()),
                Ok(()),
                "{text}"
            );
        }
    }

    fn table(field: &str, value: Value) -> Value {
        Value::Table(toml::Table::from_iter([(field.to_owned(), value)]))
    }

    /// Returns the fields of the table that `embed` puts in a configuration. They are taken from the error
    /// for an unknown field.
    fn fields_at(embed: &dyn Fn(Value) -> Value) -> Vec<String> {
        let error = Config::deserialize(embed(table("unknown", Value::Boolean(true)))).unwrap_err();
        let listed =
            error.message().split_once("unknown field `unknown`, expected ").map_or("", |(_, listed)| listed);
        listed.split('`').skip(1).step_by(2).map(str::to_owned).collect()
    }

    /// Collects the path of every field that a file may have, such as `models.price.input`.
    ///
    /// The fields of tagged enums, such as `auto_resolve`, are left out, because serde lists them only once
    /// it has the tag.
    fn accepted(path: &str, embed: &dyn Fn(Value) -> Value, found: &mut BTreeSet<String>) {
        for field in fields_at(embed) {
            let path = format!("{path}.{field}");
            let as_table = |inner| embed(table(&field, inner));
            // Serde also reads a table from a list, whose first item is then its first field.
            if fields_at(&as_table).is_empty() {
                accepted(&path, &|inner| as_table(Value::Array(vec![inner])), found);
            } else {
                accepted(&path, &as_table, found);
            }
            found.insert(path);
        }
    }

    fn written(path: &str, value: &Value, found: &mut BTreeSet<String>) {
        match value {
            Value::Table(fields) => {
                for (field, value) in fields {
                    let path = format!("{path}.{field}");
                    written(&path, value, found);
                    found.insert(path);
                }
            }
            Value::Array(items) => items.iter().for_each(|item| written(path, item, found)),
            Value::String(_)
            | Value::Integer(_)
            | Value::Float(_)
            | Value::Boolean(_)
            | Value::Datetime(_) => {}
        }
    }

    #[test]
    fn every_field_is_in_the_document() {
        let (mut fields, mut examples_have) = (BTreeSet::new(), BTreeSet::new());
        accepted("", &|inner| inner, &mut fields);
        for example in examples(Path::new("/secret")) {
            written("", &Value::Table(example.parse().unwrap()), &mut examples_have);
        }
        for path in [".log.level", ".providers.timeouts.idle_ms", ".routes.targets.weight", ".budgets.unit"] {
            assert!(fields.contains(path), "{path} is not found: {fields:?}");
        }
        assert!(fields.remove(".keys.id"), "it is for `quorate apply` only");
        for tenants in ["organisations", "teams", "users"] {
            assert!(fields.remove(&format!(".{tenants}.disabled_by")), "only an export writes it");
        }
        let missing: Vec<_> = fields.difference(&examples_have).collect();
        assert!(missing.is_empty(), "the examples of docs/configuration.md lack {missing:?}");
    }

    #[test]
    fn every_problem_is_found_before_the_first_is_reported() {
        check(
            r#"
            [node]
            client_listen = "127.0.0.1:1"
            admin_listen = "127.0.0.1:1"
            [cluster]
            peer_listen = "0.0.0.0:7000"
            heartbeat_ms = 200
            election_ms = 300
            [[keys]]
            label = "a"
            secret = "${env:NO_SUCH_VARIABLE_AT_ALL}"
            [[budgets]]
            subject = "group:x"
            unit = "usd"
            limit = 5
            "#,
            &expect![[r#"
                line 4: node.admin_listen: is the same address as node.client_listen
                line 5: cluster.peer_address: is needed, because other nodes cannot reach this one at 0.0.0.0 or ::
                line 8: cluster.election_ms: must be at least three times cluster.heartbeat_ms
                line 11: keys[0].secret: environment variable NO_SUCH_VARIABLE_AT_ALL is not set
                line 12: budgets[0]: subject: "group:x" is not a subject: write key:ID, key:ID/model:ROUTE, user:NAME, team:NAME, org:NAME, tag:NAME, end-user:ORG/ID, end-user:ORG/ID/model:ROUTE, end-user:ORG/*, provider:NAME, model:NAME, mcp:SERVER, mcp:SERVER/TOOL, credential:PROVIDER/NUMBER, learning:ROUTE or cluster; for each user or key, write user:*, key:*, team:NAME/user:* or org:NAME/key:*"#]],
        );
    }

    #[test]
    fn an_election_must_fit_into_the_revocation_bound_several_times() {
        check("[limits]\nrevocation_bound_ms = 1500", &expect!["Found"]);
        check(
            "[limits]\nrevocation_bound_ms = 1499",
            &expect![
                "line 2: limits.revocation_bound_ms: must be at least five times cluster.election_ms, or every election would stop requests"
            ],
        );
        check(
            "[limits]\nrevocation_bound_ms = 20001",
            &expect![
                "line 2: limits.revocation_bound_ms: must be between 500 and 20000: busy nodes could lose a shorter lease, and a revocation waits up to this long"
            ],
        );
    }

    #[test]
    fn the_idempotency_limits_are_checked() {
        check(
            r"
            [limits]
            idempotency_kept_ms = 999
            idempotent_response_bytes_max = 524289
            idempotency_records_max = 0
            ",
            &expect![[r#"
                line 3: limits.idempotency_kept_ms: must be at least 1000
                line 4: limits.idempotent_response_bytes_max: must be at most 524288: stored responses are replicated through the Raft log
                line 5: limits.idempotency_records_max: must be more than zero"#]],
        );
    }

    #[test]
    fn addresses_the_log_and_the_data_directory_are_checked_before_the_node_starts() {
        check(
            r#"
            [node]
            data_dir = "/dev/null/data"
            admin_address = "no port"
            [log]
            level = "info,="
            [cluster]
            peer_listen = "127.0.0.1:7000"
            peer_address = "0.0.0.0:7000"
            certificate_ms = 9999
            "#,
            &expect![[r#"
                line 3: node.data_dir: /dev/null is not a directory
                line 4: node.admin_address: "no port" is not HOST:PORT
                line 6: log.level: "info,=" is not a valid log filter: invalid filter directive
                line 9: cluster.peer_address: other nodes cannot reach this one at 0.0.0.0
                line 10: cluster.certificate_ms: must be at least 10000"#]],
        );
    }

    #[test]
    fn objects_that_the_cluster_would_reject_are_errors_in_the_file() {
        check(
            r#"
            organisations = [{ name = "acme" }, { name = "acme" }]
            teams = [{ name = "search", organisation = "acme" }, { name = "lost", organisation = "nobody" }]
            providers = [{ name = "p", base_url = "http://127.0.0.1:1" }]
            [[models]]
            name = "m"
            provider = "p"
            upstream_model = "m"
            price = { input = "1", output = "1" }
            context_tokens = 0
            output_tokens_max = 0
            [[routes]]
            name = "r"
            targets = [{ model = "gone" }]
            [[budgets]]
            subject = "org:gone"
            unit = "tokens"
            limit = 5
            [[budgets]]
            subject = "team:search"
            unit = "usd"
            window = "day"
            limit = "12.50"
            [[budgets]]
            subject = "team:search"
            unit = "usd"
            window = "day"
            limit = "13"
            "#,
            &expect![[r#"
                line 2: organisations[1]: organisation acme is defined twice
                line 3: teams[1]: team lost refers to organisation nobody, which does not exist
                line 5: models[0]: model m needs context_tokens above zero and not below output_tokens_max
                line 12: routes[0]: route r refers to model gone, which does not exist
                line 15: budgets[0]: org:gone does not exist, so the budget would limit nothing
                line 24: budgets[2]: team:search has a budget of this unit and window already"#]],
        );
    }

    #[test]
    fn a_budget_has_the_same_fields_as_in_the_admin_api() {
        let budget = |fields: &str| {
            format!("organisations = [{{ name = \"a\" }}]\n[[budgets]]\nsubject = \"org:a\"\n{fields}")
        };
        check(&budget("unit = \"requests\"\nlimit = 5"), &expect!["Found"]);
        check(&budget("unit = \"usd\"\nwindow = \"month\"\nlimit = \"0.50\""), &expect!["Found"]);
        let in_zone = |fields: &str| budget(&format!("unit = \"tokens\"\nlimit = 5\n{fields}"));
        check(
            &in_zone("window = \"week\"\ntime_zone = \"Europe/Berlin\"\nweek_starts = \"sunday\""),
            &expect!["Found"],
        );
        check(
            &in_zone("time_zone = \"Europe/Berlin\""),
            &expect!["line 2: budgets[0]: time_zone: not allowed for a lifetime budget, which has no window"],
        );
        check(
            &in_zone("window = \"week\"\nweek_starts = \"dimanche\""),
            &expect![[
                r#"line 7: budgets[0].week_starts: "dimanche" is not one of monday, tuesday, wednesday, thursday, friday, saturday, sunday"#
            ]],
        );
        check(
            &budget("unit = \"usd\"\nlimit = 5\nperiod = \"day\""),
            &expect!["line 6: budgets[0].period: unknown field `period`; did you mean `window`?"],
        );
        check(
            &budget("unit = \"tokens\"\nlimit = 5\nwindow = \"fortnight\""),
            &expect![[
                r#"line 6: budgets[0].window: "fortnight" is not one of lifetime, minute, hour, day, week, month, quarter, year"#
            ]],
        );
    }

    #[test]
    fn an_unknown_field_is_reported_by_its_path_without_quoting_the_line() {
        check(
            "[node]\nclient_lissten = \"127.0.0.1:1\"\n",
            &expect![
                "line 2: node.client_lissten: unknown field `client_lissten`; did you mean `client_listen`?"
            ],
        );
    }
}
