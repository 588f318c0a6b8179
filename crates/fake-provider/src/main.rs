//! `quorate-fake-provider [--listen ADDRESS] [--behaviour JSON] [--strict] [--ready-file FILE]`: the provider
//! as a process.
//!
//! Prints `{"url": "http://…"}` once it serves, and writes the same to the file.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command-line tool talks on its standard streams"
)]

use quorate_fake_provider::{Behaviour, FakeProvider};
use std::error::Error;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const USAGE: &str =
    "usage: quorate-fake-provider [--listen ADDRESS] [--behaviour JSON] [--strict] [--ready-file FILE]";

/// The parsed command line.
struct Arguments {
    listen: SocketAddr,
    behaviour: Behaviour,
    ready_file: Option<PathBuf>,
}

impl Arguments {
    fn parse(mut args: impl Iterator<Item = String>) -> Result<Self, Box<dyn Error>> {
        let listen = SocketAddr::from(([127, 0, 0, 1], 0));
        let mut arguments = Self { listen, behaviour: Behaviour::default(), ready_file: None };
        let mut is_strict = false;
        while let Some(option) = args.next() {
            if option == "--help" {
                return Err(USAGE.into());
            }
            if option == "--strict" {
                is_strict = true;
                continue;
            }
            let value = args.next().ok_or_else(|| format!("{option} needs a value"))?;
            match option.as_str() {
                "--listen" => arguments.listen = value.parse()?,
                "--behaviour" => arguments.behaviour = serde_json::from_str(&value)?,
                "--ready-file" => arguments.ready_file = Some(value.into()),
                _ => return Err(format!("unknown option {option}").into()),
            }
        }
        arguments.behaviour.strict |= is_strict;
        Ok(arguments)
    }
}

// One thread wakes fewer cores, and so disturbs the measurement of the gateway less.
#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run() -> Result<(), Box<dyn Error>> {
    let arguments = Arguments::parse(std::env::args().skip(1))?;
    let (address, provider) = FakeProvider::bind(arguments.listen, arguments.behaviour).await?;
    let ready = format!("{{\"url\": \"http://{address}\"}}");
    println!("{ready}");
    if let Some(file) = arguments.ready_file {
        write_atomically(&file, &ready)?;
    }
    provider.await;
    Ok(())
}

/// Writes through a rename, so that a process that waits for the file never reads half of it.
fn write_atomically(file: &Path, text: &str) -> std::io::Result<()> {
    let scratch = file.with_extension("writing");
    fs::write(&scratch, text)?;
    fs::rename(scratch, file)
}
