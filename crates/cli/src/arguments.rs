//! The top-level commands and their help. Each command's own arguments are in its file under `commands/`.
//!
//! The doc comments of all clap types are the text of `--help` and of `docs/cli.md`, so write them for users.

use crate::admin_client::Connection;
use crate::commands::agent_login::AgentLoginVerb;
use crate::commands::agent_run::AgentRun;
use crate::commands::alert_receiver::ReceiverVerb;
use crate::commands::alerts_and_soft_budgets::{AlertsVerb, SoftBudgetVerb};
use crate::commands::api_key::KeyVerb;
use crate::commands::apply_and_export_config::ApplyDocument;
use crate::commands::bill::BillVerb;
use crate::commands::budget::{BudgetVerb, Usage};
use crate::commands::cache_purge_and_route_cache_flags::CacheVerb;
use crate::commands::cluster::ClusterVerb;
use crate::commands::completions_and_man::DocsCommand;
use crate::commands::config_check_and_schema::ConfigCommand;
use crate::commands::connect::Connect;
use crate::commands::create_kubernetes_secrets::KubernetesVerb;
use crate::commands::deactivate_and_list_user_accounts::AccountVerb;
use crate::commands::debug_bundle::Debug;
use crate::commands::dev_cluster::Dev;
use crate::commands::doctor::Doctor;
use crate::commands::encryption_at_rest::SecretsVerb;
use crate::commands::erase::Erase;
use crate::commands::generate_starter_config::InitOptions;
use crate::commands::guardrail::GuardrailFields;
use crate::commands::health_probe::Probe;
use crate::commands::import::ImportVerb;
use crate::commands::invitation::InvitationVerb;
use crate::commands::job::JobVerb;
use crate::commands::join_token::TokenVerb;
use crate::commands::list_and_verify_audit_log::AuditVerb;
use crate::commands::login::LoginCommand;
use crate::commands::manage_cluster_members::NodeVerb;
use crate::commands::mcp_server::McpVerb;
use crate::commands::model_prices::PricesVerb;
use crate::commands::model_replacement::ModelVerb;
use crate::commands::offboard_tenant::Offboard;
use crate::commands::org_team_user::{OrganisationFields, TeamFields, UserFields};
use crate::commands::prompt_template::PromptVerb;
use crate::commands::provider_health::Health;
use crate::commands::provider_test::ProviderVerb;
use crate::commands::recover_lost_quorum::RecoverVerb;
use crate::commands::request_records::RequestsVerb;
use crate::commands::rotate_certificate_authority::AuthorityVerb;
use crate::commands::route::RouteVerb;
use crate::commands::save_and_restore_snapshot::SnapshotVerb;
use crate::commands::serve::Serve;
use crate::commands::spend_report::Spend;
use crate::commands::upgrade_status_and_finalize::UpgradeVerb;
use crate::commands::voter_autopilot_settings::AutopilotVerb;
use crate::output::Format;
use crate::support::crud_subcommands::Verb;
use clap::{Parser, Subcommand};
use quorate_node::ExitCode;

const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("QUORATE_COMMIT"), ")");
const EXIT_CODES: &str = "Exit codes:
   0  success
   1  other error
   2  invalid command line
   3  not found
   4  missing or wrong admin key, or no permission
   5  no node is reachable
   6  timeout: the change may have been made, and a drain continues
   7  rejected, also by a plan's checks
   8  conflict: the object exists, or was changed concurrently
   9  done, but unreachable nodes may still accept the key
  10  the cluster is degraded, or `quorate doctor` has a warning
  11  the cluster has no quorum
  12  one more voter failure would lose the quorum
  13  a bill differs from the spend
  14  an import left out a model
  15  `apply --check` found changes
Exit codes of a node (docs/errors/README.md has the fix for each):";

/// Returns the help's list of exit codes, with those of a node taken from [`ExitCode`].
fn exit_codes() -> String {
    let of_nodes = ExitCode::ALL.map(|code| format!("\n  {}  {}", code.number(), code.description()));
    format!("{EXIT_CODES}{}", of_nodes.concat())
}

/// An AI gateway that runs as a cluster, with budgets that are never overspent.
///
/// This binary runs a node, and manages a cluster through the admin API. Values are written as in a
/// configuration file (`docs/configuration.md#values`), except that durations need a unit. NODE stands for a
/// node's name or id.
#[derive(Parser)]
#[command(name = "quorate", version = VERSION, after_help = exit_codes(), max_term_width = 110)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) connection: Connection,

    /// The output format.
    #[arg(long, short, global = true, value_enum, ignore_case = true, default_value_t = Format::Table, help_heading = "Connection and output")]
    pub(crate) output: Format,

    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a node until SIGTERM or Ctrl-C.
    ///
    /// The node drains before it exits. It can also start without a configuration file: see
    /// `docs/install.md#start-without-a-file`.
    Serve(Serve),
    /// Write ./quorate.toml for the vendors whose keys are in the environment.
    Init(InitOptions),
    /// Run a local cluster for development.
    ///
    /// It serves a fake provider, or the objects of your configuration file. Ctrl-C or SIGTERM stops it.
    Dev(Dev),
    /// Run an agent, or any command, with a budget of its own.
    ///
    /// The command gets a child key of your client key, and the gateway's address, in the variables that SDKs and
    /// agents read. When it ends, the key is revoked, the cost goes to standard error, and the exit code is passed
    /// on. See `docs/delegation.md`.
    Run(Box<AgentRun>),
    /// Log Claude Code, Codex or Gemini CLI in, and write its settings.
    ///
    /// The command shows the change and asks first. You then log in by single sign-on, and the agent uses the
    /// gateway's models and tools in your name. See `docs/agent-login.md`.
    Connect(Connect),
    /// Check a machine or a cluster, and suggest fixes.
    ///
    /// The command checks the machine if it is given a configuration file, and the cluster if it is given an
    /// admin key. It changes nothing, and works without a leader.
    ///
    /// It exits with 0 if all checks pass, with 10 for warnings, and with 1 for failures.
    Doctor(Doctor),
    /// Collect diagnostics for a bug report.
    #[command(subcommand)]
    Debug(Debug),
    /// Validate a configuration file, or print its schema.
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Save, inspect or restore a backup of the cluster's state.
    ///
    /// Read `docs/backup.md` first. Only `snapshot save` needs a running node.
    #[command(subcommand)]
    Snapshot(SnapshotVerb),
    /// Recover a cluster that has permanently lost its quorum, or all its admin keys.
    ///
    /// Read `docs/backup.md` first. Except for `admin-key`, these commands work on the data directories of
    /// stopped nodes.
    #[command(subcommand)]
    Recover(RecoverVerb),
    /// Prepare a cluster on Kubernetes.
    ///
    /// The Helm chart runs this. See `cluster/helm/quorate/README.md`.
    #[command(subcommand)]
    Kubernetes(KubernetesVerb),
    #[command(flatten)]
    Remote(Box<RemoteCommand>),
    #[command(flatten)]
    DocsCommand(DocsCommand),
}

/// The commands that run with a client of the admin API.
#[derive(Subcommand)]
pub(crate) enum RemoteCommand {
    /// Call a node's liveness, readiness or cluster probe.
    ///
    /// The command needs no key. It exits with 0 if the probe passes, with 7 if it fails, and with 5 if no
    /// node responds.
    Probe(Probe),
    /// Found, join, inspect or restart a cluster.
    ///
    /// `docs/cluster.md` shows these commands in use.
    #[command(subcommand)]
    Cluster(ClusterVerb),
    /// List, drain, remove or replace nodes.
    ///
    /// `docs/cluster.md` shows these commands in use.
    #[command(subcommand)]
    Node(NodeVerb),
    /// Configure the autopilot, which promotes and replaces voters.
    #[command(subcommand)]
    Autopilot(AutopilotVerb),
    /// Manage join tokens for new nodes.
    #[command(subcommand)]
    Token(TokenVerb),
    /// Show or rotate the certificate authority for TLS between nodes.
    #[command(subcommand)]
    Authority(AuthorityVerb),
    /// Check or finalize an upgrade.
    #[command(subcommand)]
    Upgrade(UpgradeVerb),
    /// Manage providers: their addresses, credentials and timeouts.
    ///
    /// Most options correspond to keys of the configuration file. See `docs/providers.md`.
    #[command(subcommand)]
    Provider(ProviderVerb),
    /// List the known vendors, for `provider create --vendor`.
    Vendors,
    /// Manage models: their prices and token limits.
    ///
    /// `model show` also lists the source of each price. Most options correspond to keys of the configuration
    /// file. See `docs/models.md`.
    #[command(subcommand)]
    Model(ModelVerb),
    /// Update prices and limits from the model catalogue.
    #[command(subcommand)]
    Prices(PricesVerb),
    /// Manage routes, which are the model names that clients request.
    ///
    /// A route has targets and fallbacks. Most options correspond to keys of the configuration file. See
    /// `docs/routing.md`.
    #[command(subcommand)]
    Route(RouteVerb),
    /// Purge the response cache.
    ///
    /// `route set --cache-ttl` turns the cache on. See `docs/cache.md`.
    #[command(subcommand)]
    Cache(CacheVerb),
    /// Manage guardrails, which screen requests and responses.
    ///
    /// A guardrail can be deleted only if it is attached to nothing. See `docs/guardrails.md`.
    #[command(subcommand, alias = "guardrails")]
    Guardrail(Verb<GuardrailFields>),
    /// Manage prompt templates: their versions and labels.
    ///
    /// See `docs/prompts.md`.
    #[command(subcommand, alias = "prompts")]
    Prompt(PromptVerb),
    /// Manage MCP servers, and review their tools.
    ///
    /// A key needs `--mcp` on itself, its team or its organisation to use a server. See `docs/mcp.md`.
    #[command(subcommand)]
    Mcp(McpVerb),
    /// Manage organisations.
    #[command(subcommand, aliases = ["organisation", "organization"])]
    Org(Verb<OrganisationFields>),
    /// Manage teams.
    #[command(subcommand)]
    Team(Verb<TeamFields>),
    /// Manage users.
    #[command(subcommand)]
    User(Verb<UserFields>),
    /// Invite people to a team, with links that work once.
    #[command(subcommand)]
    Invitation(InvitationVerb),
    /// List the accounts of single sign-on, or deactivate a user.
    #[command(subcommand)]
    Account(AccountVerb),
    /// List and end the logins of agents.
    #[command(subcommand)]
    AgentLogin(AgentLoginVerb),
    /// Remove a user, a team or an organisation, with its keys and budgets.
    ///
    /// The command prints its plan and asks before it acts. See `docs/tenants.md#offboard`.
    Offboard(Offboard),
    /// Erase a user's or an end user's name and content from all nodes.
    ///
    /// The command prints its plan and asks before it acts. It exits with 6 if a node is not done yet. See
    /// `docs/erasure.md`.
    Erase(Erase),
    #[command(flatten)]
    Login(LoginCommand),
    /// Encrypt stored credentials, or rotate their key.
    ///
    /// See `docs/security.md#encrypt-stored-credentials`.
    #[command(subcommand)]
    Secrets(SecretsVerb),
    /// Manage virtual keys and admin keys.
    ///
    /// See `docs/budgets.md`.
    #[command(subcommand)]
    Key(KeyVerb),
    /// Manage budgets, rate limits and concurrency limits.
    ///
    /// See `docs/budgets.md`.
    #[command(subcommand)]
    Budget(BudgetVerb),
    /// List, cancel or resolve the batches and background responses that hold budget.
    ///
    /// See `docs/jobs.md`.
    #[command(subcommand, alias = "jobs")]
    Job(JobVerb),
    /// Manage soft budgets, which fire alerts and never reject a request.
    #[command(subcommand)]
    SoftBudget(SoftBudgetVerb),
    /// List alerts, or send a test alert.
    ///
    /// See `docs/alerts.md`.
    #[command(subcommand, alias = "alert")]
    Alerts(AlertsVerb),
    /// Manage the receivers of alerts: webhooks, Slack and email.
    ///
    /// See `docs/alerts.md`.
    #[command(subcommand, alias = "receivers")]
    Receiver(ReceiverVerb),
    /// Show how much of each budget is used.
    ///
    /// To count all requests, with or without budgets, use `quorate spend`.
    Usage(Usage),
    /// Report spend by model, team, key or day, with or without budgets.
    ///
    /// The command reads the request records of all nodes, and warns if a node is missing from the result.
    /// See `docs/records.md`.
    Spend(Spend),
    /// Compare the spend with the vendors' bills.
    ///
    /// See `docs/bills.md`.
    #[command(subcommand, alias = "bills")]
    Bill(BillVerb),
    /// List, show or follow the records of requests.
    ///
    /// These commands read the records of all nodes, and warn if a node is missing from the result. See
    /// `docs/records.md`.
    #[command(subcommand)]
    Requests(RequestsVerb),
    /// Show the state, errors and latency of models or providers.
    ///
    /// The figures cover the calls of all nodes in the last five minutes. To check the cluster itself, use
    /// `quorate doctor`.
    Health(Health),
    /// List or verify the audit log of admin changes.
    ///
    /// See `docs/audit.md`.
    #[command(subcommand)]
    Audit(AuditVerb),
    /// Create or update the objects, keys and budgets that a file lists.
    ///
    /// See `docs/apply.md`.
    Apply(ApplyDocument),
    /// Print the cluster's objects, keys and budgets as a file for `apply`.
    Export,
    /// Import people from a spreadsheet, or settings and keys from LiteLLM.
    ///
    /// See `docs/people.md` and `docs/litellm.md`.
    #[command(subcommand)]
    Import(ImportVerb),
}

impl RemoteCommand {
    /// Returns whether the command works before a cluster has made its first admin key.
    pub(crate) const fn needs_no_key(&self) -> bool {
        matches!(
            self,
            Self::Probe(_)
                | Self::Cluster(ClusterVerb::Init(_) | ClusterVerb::Join { .. })
                | Self::Secrets(SecretsVerb::GenerateKey)
                | Self::Import(ImportVerb::Litellm { .. })
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_contradicts_itself_nowhere() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn the_commands_of_the_guide_are_understood() {
        for line in [
            "serve --config node.toml",
            "dev --nodes 3 --data-dir d --ready-file f",
            "probe readyz --server http://10.0.0.1:8081",
            "probe readyz/admin",
            "cluster init",
            "cluster join --join-token-file token",
            "serve --config node.toml --join-token-file token",
            "token create --ttl 30m --uses 4",
            "token delete 0123456789abcdef",
            "authority rotate -m yearly",
            "authority rotate --certificate ca.pem --key ca-key.pem -m company",
            "upgrade finalize --dry-run",
            "cluster status -o json",
            "cluster status --watch",
            "cluster events",
            "cluster transfer-leader --to gw-2",
            "cluster rolling-restart --hook ./restart.sh --yes",
            "cluster rolling-restart --hook ./restart.sh --from gw-2",
            "node list",
            "node show gw-2",
            "node watch gw-2",
            "node drain gw-3 --deadline 10m --yes",
            "node drain --self --yes --deadline 9m",
            "node undrain gw-3",
            "node remove gw-3 --dry-run",
            "node replace gw-4 --by-anyone --yes",
            "node replace gw-4 --undo",
            "node promote gw-4 --instead-of gw-2",
            "node demote gw-4",
            "node confirm-off 4",
            "autopilot show",
            "autopilot set --target 7 --stable 10s",
            "autopilot pause",
            "provider create openai --base-url https://api.openai.com/v1 --credential ${env:OPENAI_API_KEY}",
            "provider set openai --when-client-leaves cancel",
            "provider set openai --when-client-leaves 30s",
            "model create openai/gpt-4o --provider openai --input-price 2.5 --output-price 10 --context-tokens 128000",
            "model set openai/gpt-4o --tokenizer o200k_base",
            "route create gpt-4o --target openai/gpt-4o --target azure/gpt-4o=3 --strategy weighted",
            "route set gpt-4o --target openai/gpt-4o",
            "org create acme",
            "team create search --organisation acme",
            "user delete ann@acme.org",
            "key create --team search --budget 5M/day --budget $12.50 --expires 90d",
            "key rotate 17 --overlap 48h",
            "key revoke 17 -m leaked",
            "key mint",
            "budget create team:search $100/month",
            "budget explain key:17",
            "budget set 4 10M",
            "budget set 4 --auto-resolve as-spent=24h",
            "budget create team:search 100k --reserve estimate",
            "budget set 4 --reserve bound",
            "budget resolve 4 --session 17 --spent 1200 -m bill",
            "budget resolve 4 --all-as-spent -m bill",
            "cluster expire 17 -m burnt",
            "usage --subject org:acme",
            "spend --group-by model,team --from 7d --interval day --property feature=search",
            "requests list --status 5xx -n 5",
            "requests show req_1 --bodies --stale",
            "requests tail --team search --failed -o json",
            "apply objects.toml",
            "config validate node.toml",
            "snapshot save all.snapshot --stale",
            "snapshot inspect all.snapshot -o json",
            "snapshot restore all.snapshot --data-dir d --name gw-1 --peer-address 10.0.0.1:7000",
            "recover plan --data-dir a --data-dir b --out plan.json --yes",
            "recover apply plan.json --data-dir a",
            "recover verify --data-dir a",
            "doctor",
            "debug bundle --out b.tar.gz --log node.log --log-lines 500 --config node.toml",
            "doctor --config node.toml -o json",
        ] {
            let words = std::iter::once("quorate").chain(line.split(' '));
            assert!(Arguments::try_parse_from(words).is_ok(), "{line}");
        }
    }
}
