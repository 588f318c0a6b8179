//! The flags with which routes and models set and remove request parameters.

use super::crud_subcommands::{FieldMap, listed, name_and_value};
use clap::Args;
use serde_json::Value;

#[derive(Args)]
pub(crate) struct ParameterFlags {
    /// A parameter for requests that do not set it, such as temperature=0.2.
    ///
    /// The value is JSON or plain text, and `-` removes it. This option can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parameter, help_heading = "Parameters")]
    default_parameter: Vec<(String, Value)>,
    /// A parameter that replaces the request's own, written in the same way.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parameter, help_heading = "Parameters")]
    force_parameter: Vec<(String, Value)>,
    /// A parameter to remove from every request.
    ///
    /// This option can be repeated. The given names replace the list, and `-` clears it.
    #[arg(long, value_name = "NAME", help_heading = "Parameters")]
    drop_parameter: Vec<String>,
    /// A parameter to remove if the model lacks it, or `*` for all options of the output.
    ///
    /// This option can be repeated. The given names replace the list, and `-` clears it.
    #[arg(long, value_name = "NAME", help_heading = "Parameters")]
    drop_unsupported: Vec<String>,
}

impl ParameterFlags {
    pub(crate) fn given(&self) -> FieldMap {
        let values = |given: &[(String, Value)]| {
            given.iter().fold(FieldMap::default(), |map, (name, value)| map.with(name, Some(value.clone())))
        };
        FieldMap::default()
            .nested("default", values(&self.default_parameter))
            .nested("forced", values(&self.force_parameter))
            .with("drop", listed(&self.drop_parameter))
            .with("drop_unsupported", listed(&self.drop_unsupported))
    }
}

fn parameter(text: &str) -> Result<(String, Value), String> {
    let (name, value) = name_and_value(text)?;
    match serde_json::from_str(&value) {
        Err(error) if value.trim_start().starts_with(['{', '[']) => {
            Err(format!("the value is not JSON: {error}"))
        }
        parsed => Ok((name, parsed.unwrap_or(Value::String(value)))),
    }
}
