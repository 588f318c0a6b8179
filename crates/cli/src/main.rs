//! The `quorate` command, which runs a node (`serve`) or a local cluster (`dev`), and manages a cluster.
//!
//! A command's result goes to standard output, and all other messages go to standard error.

mod admin_client;
mod arguments;
mod commands;
mod error;
mod output;
mod support;

use admin_client::Client;
use arguments::{Arguments, Command, Question};
use clap::{CommandFactory, Parser};
use error::CliError;
use output::Output;
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match run(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::tell(&error.told());
            ExitCode::from(error.exit_code())
        }
    }
}

fn run(arguments: Arguments) -> Result<(), CliError> {
    let Arguments { connection, output, command } = arguments;
    let output = Output::new(output);
    match command {
        Command::Serve(serve) => serve.run(&output),
        Command::Init(starter) => starter.init(),
        Command::ShellFiles(files) => files.run(Arguments::command()),
        Command::Config(config) => config.run(&output),
        Command::Recover(recover) => recover.run(&output),
        Command::Snapshot(snapshot) => on_one_thread(snapshot.run(connection, &output)),
        Command::Dev(dev) => on_one_thread(dev.run()),
        Command::Doctor(doctor) => on_one_thread(doctor.run(connection, &output)),
        Command::Debug(debug) => on_one_thread(debug.run(connection)),
        Command::Ask(question) => on_one_thread(ask(*question, &Client::new(connection)?, &output)),
    }
}

async fn ask(question: Question, client: &Client, output: &Output) -> Result<(), CliError> {
    match question {
        Question::Probe(probe) => probe.run(client, output).await,
        Question::Cluster(verb) => verb.run(client, output).await,
        Question::Node(verb) => verb.run(client, output).await,
        Question::Autopilot(verb) => verb.run(client, output).await,
        Question::Token(verb) => verb.run(client, output).await,
        Question::Authority(verb) => verb.run(client, output).await,
        Question::Upgrade(verb) => verb.run(client, output).await,
        Question::Provider(verb) => verb.run(client, output).await,
        Question::Vendors => commands::provider::vendors(client, output).await,
        Question::Model(verb) => verb.run(client, output).await,
        Question::Prices(verb) => verb.run(client, output).await,
        Question::Route(verb) => verb.run(client, output).await,
        Question::Cache(verb) => verb.run(client, output).await,
        Question::Guardrail(verb) => verb.run(client, output).await,
        Question::Prompt(verb) => verb.run(client, output).await,
        Question::Org(verb) => verb.run(client, output).await,
        Question::Team(verb) => verb.run(client, output).await,
        Question::User(verb) => verb.run(client, output).await,
        Question::Account(verb) => verb.run(client, output).await,
        Question::Offboard(offboard) => offboard.run(client, output).await,
        Question::Secrets(verb) => verb.run(client, output).await,
        Question::Login(command) => command.run(client, output).await,
        Question::Key(verb) => verb.run(client, output).await,
        Question::Budget(verb) => verb.run(client, output).await,
        Question::Usage(usage) => usage.run(client, output).await,
        Question::Requests(verb) => verb.run(client, output).await,
        Question::Spend(spend) => spend.run(client, output).await,
        Question::SoftBudget(verb) => verb.run(client, output).await,
        Question::Alerts(verb) => verb.run(client, output).await,
        Question::Audit(verb) => verb.run(client, output).await,
        Question::Export => commands::apply_and_export::export(client, output).await,
        Question::Import(verb) => verb.run(client, output).await,
        Question::Apply(apply) => apply.run(client, output).await,
    }
}

fn on_one_thread(work: impl Future<Output = Result<(), CliError>>) -> Result<(), CliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|cause| CliError::Io { what: "start a runtime".to_owned(), cause })?.block_on(work)
}
