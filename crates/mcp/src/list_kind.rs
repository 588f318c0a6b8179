//! The lists of tools, prompts, resources and resource templates.

use crate::ItemKind;

/// One of the protocol's four lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListKind {
    pub(crate) method: &'static str,
    /// The result's field with the entries.
    pub(crate) field: &'static str,
    /// The field that identifies an entry.
    pub(crate) key: &'static str,
    pub(crate) item: ItemKind,
}

impl ListKind {
    /// The list of tools.
    pub const TOOLS: Self = Self { method: "tools/list", field: "tools", key: "name", item: ItemKind::Tool };
    pub(crate) const ALL: [Self; 4] = [
        Self::TOOLS,
        Self { method: "prompts/list", field: "prompts", key: "name", item: ItemKind::Prompt },
        Self { method: "resources/list", field: "resources", key: "uri", item: ItemKind::Resource },
        Self {
            method: "resources/templates/list",
            field: "resourceTemplates",
            key: "uriTemplate",
            item: ItemKind::Resource,
        },
    ];

    /// Returns the list that a method asks for.
    #[must_use]
    pub fn of(method: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.method == method)
    }
}
