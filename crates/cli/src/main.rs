//! The `quorate` command, which runs a node (`serve`) or a local cluster (`dev`), and manages a cluster.
//!
//! A command's result goes to standard output, and all other messages go to standard error.

mod admin_client;
mod allocator;
mod arguments;
mod commands;
mod error;
mod flag_advice;
mod grouped_help;
mod output;
mod read_input_file;
mod support;

use admin_client::Client;
use arguments::{Arguments, Command, RemoteCommand};
use clap::{CommandFactory, FromArgMatches};
use commands::api_key::{KeyVerb, mint};
use error::CliError;
use output::Output;
use std::process::ExitCode;

fn main() -> ExitCode {
    if let Err(error) = commands::agent_run::codex::follow_link() {
        output::tell(&error.to_text());
        return ExitCode::from(error.exit_code());
    }
    let matches = grouped_help::with_groups(Arguments::command()).get_matches();
    let arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    match run(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(CliError::Exited(code)) => ExitCode::from(code),
        Err(error) => {
            let error = flag_advice::with_flags(error, Arguments::command(), &matches);
            output::tell(&error.to_text());
            ExitCode::from(error.exit_code())
        }
    }
}

fn run(arguments: Arguments) -> Result<(), CliError> {
    let Arguments { mut connection, output, command } = arguments;
    let output = Output::new(output);
    match command {
        Command::Serve(serve) => {
            allocator::purge_in_background()
                .map_err(|cause| CliError::Io { what: "start a thread".to_owned(), cause })?;
            serve.run(&output)
        }
        Command::Init(options) => options.init(),
        Command::DocsCommand(files) => files.run(Arguments::command()),
        Command::Config(config) => config.run(&output),
        Command::Recover(recover) => on_one_thread(recover.run(connection.reason.as_deref(), &output)),
        Command::Kubernetes(verb) => on_one_thread(verb.run()),
        Command::Snapshot(snapshot) => on_one_thread(snapshot.run(connection, &output)),
        Command::Dev(dev) => on_one_thread(dev.run()),
        Command::Run(run) => on_one_thread(run.run(&connection, &output)),
        Command::Connect(connect) => on_one_thread(connect.run(&connection, &output)),
        Command::Doctor(doctor) => on_one_thread(doctor.run(connection, &output)),
        Command::Debug(debug) => on_one_thread(debug.run(connection)),
        Command::Remote(command) if matches!(*command, RemoteCommand::Key(KeyVerb::Mint)) => mint(&output),
        Command::Remote(command) => {
            // The token's file may not exist before the cluster does.
            connection.token_file.take_if(|path| command.needs_no_key() && !path.exists());
            on_one_thread(run_remote(*command, &Client::new(connection)?, &output))
        }
    }
}

async fn run_remote(command: RemoteCommand, client: &Client, output: &Output) -> Result<(), CliError> {
    match command {
        RemoteCommand::Probe(probe) => probe.run(client, output).await,
        RemoteCommand::Cluster(verb) => verb.run(client, output).await,
        RemoteCommand::Node(verb) => verb.run(client, output).await,
        RemoteCommand::Autopilot(verb) => verb.run(client, output).await,
        RemoteCommand::Invitation(verb) => verb.run(client, output).await,
        RemoteCommand::AgentLogin(verb) => verb.run(client, output).await,
        RemoteCommand::Token(verb) => verb.run(client, output).await,
        RemoteCommand::Authority(verb) => verb.run(client, output).await,
        RemoteCommand::Upgrade(verb) => verb.run(client, output).await,
        RemoteCommand::Provider(verb) => verb.run(client, output).await,
        RemoteCommand::Vendors => commands::provider::vendors(client, output).await,
        RemoteCommand::Model(verb) => verb.run(client, output).await,
        RemoteCommand::Prices(verb) => verb.run(client, output).await,
        RemoteCommand::Route(verb) => verb.run(client, output).await,
        RemoteCommand::Cache(verb) => verb.run(client, output).await,
        RemoteCommand::Mcp(verb) => verb.run(client, output).await,
        RemoteCommand::Guardrail(verb) => verb.run(client, output).await,
        RemoteCommand::Prompt(verb) => verb.run(client, output).await,
        RemoteCommand::Org(verb) => verb.run(client, output).await,
        RemoteCommand::Team(verb) => verb.run(client, output).await,
        RemoteCommand::User(verb) => verb.run(client, output).await,
        RemoteCommand::Account(verb) => verb.run(client, output).await,
        RemoteCommand::Offboard(offboard) => offboard.run(client, output).await,
        RemoteCommand::Erase(erase) => erase.run(client, output).await,
        RemoteCommand::Secrets(verb) => verb.run(client, output).await,
        RemoteCommand::Login(command) => command.run(client, output).await,
        RemoteCommand::Key(verb) => verb.run(client, output).await,
        RemoteCommand::Budget(verb) => verb.run(client, output).await,
        RemoteCommand::Usage(usage) => usage.run(client, output).await,
        RemoteCommand::Requests(verb) => verb.run(client, output).await,
        RemoteCommand::Health(health) => health.run(client, output).await,
        RemoteCommand::Spend(spend) => spend.run(client, output).await,
        RemoteCommand::Bill(verb) => verb.run(client, output).await,
        RemoteCommand::SoftBudget(verb) => verb.run(client, output).await,
        RemoteCommand::Job(verb) => verb.run(client, output).await,
        RemoteCommand::Alerts(verb) => verb.run(client, output).await,
        RemoteCommand::Receiver(verb) => verb.run(client, output).await,
        RemoteCommand::Audit(verb) => verb.run(client, output).await,
        RemoteCommand::Export => commands::apply_and_export_config::export(client, output).await,
        RemoteCommand::Import(verb) => verb.run(client, output).await,
        RemoteCommand::Apply(apply) => apply.run(client, output).await,
    }
}

fn on_one_thread(work: impl Future<Output = Result<(), CliError>>) -> Result<(), CliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|cause| CliError::Io { what: "start a runtime".to_owned(), cause })?.block_on(work)
}
