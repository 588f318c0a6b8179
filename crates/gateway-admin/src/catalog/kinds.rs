//! The kinds of named objects as rows, for the code that treats all of them alike. Pure.

use crate::catalog::resource::{Resource, read_entry};
use crate::error::AdminError;
use crate::request::body::deserialize;
use quorate_catalog::internal::{ExtraChanges, OptionKind, Spec};
use quorate_catalog::{
    Catalog, Change, Expected, GuardrailSpec, McpServerSpec, ModelSpec, OrganisationSpec, PromptDraft,
    PromptSpec, ProviderSpec, ReceiverSpec, RouteSpec, TeamSpec, UserSpec, Weights,
};
use quorate_domain::Name;
use serde_json::{Value, json};

type Render = fn(&Catalog, &str) -> Option<Value>;
type Read = fn(Value) -> Result<(Change, ExtraChanges), AdminError>;

/// One kind of named object.
pub(crate) struct Kind {
    /// Its name in the id of an object, such as `mcp-server`.
    pub(crate) name: &'static str,
    /// Its table in a file, such as `mcp_servers`.
    pub(crate) table: &'static str,
    pub(crate) options: OptionKind,
    pub(crate) names: fn(&Catalog) -> Vec<Name>,
    /// Renders a stored object as a file would write it, with all fields and options, and with masked secrets.
    pub(crate) entry: Render,
    /// Reads a normalised entry as an unconditional put and its options, without checking it.
    pub(crate) read: Read,
    pub(crate) delete: fn(Name) -> Change,
}

/// All kinds, each after those that it refers to.
pub(crate) static KINDS: &[Kind] = &[
    Kind::of::<ProviderSpec>(),
    Kind::of::<ModelSpec>(),
    Kind::of::<GuardrailSpec>(),
    Kind::of::<RouteSpec>(),
    Kind::new::<PromptSpec>(prompt_entry, read_prompt),
    Kind::of::<McpServerSpec>(),
    Kind::of::<OrganisationSpec>(),
    Kind::of::<TeamSpec>(),
    Kind::of::<UserSpec>(),
    Kind::of::<ReceiverSpec>(),
];

impl Kind {
    const fn of<R: Resource>() -> Self {
        Self::new::<R>(
            |catalog, name| R::table(catalog).get(name).map(|it| it.spec.to_entry(catalog)),
            |entry| read_entry::<R>(entry).map(|(spec, extra)| (R::put(Expected::Any, spec), extra)),
        )
    }

    const fn new<S: Spec>(entry: Render, read: Read) -> Self {
        Self {
            name: S::KIND,
            table: S::TABLE,
            options: S::OPTIONS,
            names: |catalog| S::table(catalog).keys().cloned().collect(),
            entry,
            read,
            delete: |name| S::delete(Expected::Any, name),
        }
    }
}

/// Returns the latest version, with the labels that point to it alone.
fn prompt_entry(catalog: &Catalog, name: &str) -> Option<Value> {
    let spec = &catalog.prompts().get(name)?.spec;
    let (number, version) = spec.versions.last_key_value()?;
    let labels = spec.labels.iter().filter(|(_, label)| label.versions == Weights::from([(*number, 1)]));
    Some(json!({
        "name": spec.name,
        "description": spec.description,
        "messages": version.messages,
        "defaults": version.defaults,
        "model": version.model,
        "labels": labels.map(|(name, _)| name).collect::<Vec<_>>(),
    }))
}

fn read_prompt(entry: Value) -> Result<(Change, ExtraChanges), AdminError> {
    Ok((deserialize::<PromptDraft>(entry)?.into(), ExtraChanges::default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_the_name_that_its_ids_display() {
        for kind in KINDS {
            let deletion = (kind.delete)(Name::parse("x").unwrap());
            assert_eq!(deletion.to_string(), format!("delete {} x", kind.name));
        }
    }
}
