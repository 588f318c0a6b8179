//! `quorate provider test`, next to the subcommands that providers share with other objects.

use crate::admin_client::{Client, decode};
use crate::commands::provider::ProviderFields;
use crate::error::CliError;
use crate::output::{Output, printable};
use crate::support::crud_subcommands::Verb;
use clap::Subcommand;
use quorate_domain::Name;
use quorate_gateway_admin::ProviderTest;

#[derive(Subcommand)]
pub(crate) enum ProviderVerb {
    #[command(flatten)]
    Shared(Box<Verb<ProviderFields>>),
    /// Test a provider's address and credentials, and list its models.
    ///
    /// The test costs nothing, and runs on the node that you call. If it fails, the exit code is 7.
    Test {
        /// The provider's name.
        name: Name,
    },
}

impl ProviderVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let name = match self {
            Self::Shared(verb) => return verb.run(client, output).await,
            Self::Test { name } => name,
        };
        let result = client.post("/provider-test", &client.get(&format!("/providers/{name}")).await?).await?;
        let test: ProviderTest = decode(&result)?;
        let message = printable(&test.message);
        if test.ok == Some(false) {
            output.json_only(&result);
            return Err(CliError::NotReady { body: message });
        }
        output.sentence(&message, &result);
        output.rows(&result["models"], &[("MODEL", "/id"), ("CONTEXT", "/context_tokens")]);
        Ok(())
    }
}
