//! The table of the kinds of named objects, and the generic access to objects and changes that follows from it.
//!
//! A kind is one row at the end of this file, and its [`Rules`].

use super::kind_rules::Rules;
use crate::command::extra_changes::ExtraChanges;
use crate::versioned_object::Table;
use crate::{
    AccessChange, ApiKey, Catalog, Change, Credential, Expected, GuardrailSpec, McpEdit, McpServerSpec,
    ModelSpec, NewKey, Object, ObjectId, OrganisationSpec, PromptSpec, ProviderSpec, ReceiverSpec, RouteSpec,
    TeamSpec, UserSpec,
};
use quorate_domain::{KeyId, Name, Revision};
use serde_json::Value;
use std::sync::Arc;

/// The settings of one kind of named object.
pub trait Spec: Rules {
    /// The kind's name, as [`ObjectId`] displays it.
    const KIND: &'static str;
    /// The name of the kind's table in a configuration file.
    const TABLE: &'static str;

    /// Returns the object's name.
    fn name(&self) -> &Name;
    /// Returns the id of the object with this name.
    fn id(name: Name) -> ObjectId;
    /// Returns all objects of the kind.
    fn table(catalog: &Catalog) -> &Table<Self>;
    /// Returns the change that deletes an object.
    fn delete(expected: Expected, name: Name) -> Change;

    /// Adds an object's options to its rendering. Those in `extra` replace the stored ones.
    fn add_options(name: &Name, catalog: &Catalog, extra: &ExtraChanges, object: Value) -> Value {
        if Self::OPTIONS.is_of_object() {
            let id = Self::id(name.clone());
            return extra.services.get(&id).unwrap_or(&catalog.options_of_object(&id)).added_to(object);
        }
        let Some(subject) = Self::SUBJECT.map(|of| of(name.clone())) else { return object };
        extra.options.get(&subject).unwrap_or(&catalog.options_of(&subject)).added_to(object)
    }
}

/// A kind whose objects are written whole. A prompt is edited instead.
pub trait Put: Spec {
    /// Returns the change that writes an object.
    fn put(expected: Expected, spec: Self) -> Change;
}

/// The access to a kind's table that only a transaction has.
pub(crate) trait Stored: Spec {
    fn table_mut(catalog: &mut Catalog) -> &mut Table<Self>;
    fn undo_record(name: Name, object: Option<Arc<Object<Self>>>) -> UndoRecord;
}

impl Catalog {
    /// Returns the changes that write each object with credentials as it is. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn credential_rewrites(&self) -> Vec<Change> {
        self.credential_holders().map(|(change, _)| change).collect()
    }

    /// Returns the number of credentials whose values the objects hold. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn stored_credential_count(&self) -> usize {
        self.credential_holders().map(|(_, count)| count).sum()
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the table of kinds covers the other changes")]
impl Change {
    /// Returns the named object or the key that the change writes or deletes. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn object(&self) -> Option<ObjectId> {
        match self {
            Self::CreateKey(NewKey { id, .. })
            | Self::UpdateKey { id, .. }
            | Self::RotateKey { id, .. }
            | Self::RevokeKey { id, .. }
            | Self::Access(AccessChange::SetDisabled { id, .. }) => Some(ObjectId::Key(*id)),
            Self::EditPrompt { name, .. } => Some(ObjectId::Prompt(name.clone())),
            _ => self.named_action().map(|(_, object)| object),
        }
    }

    /// Returns the objects that the written settings refer to. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn references(&self) -> Vec<ObjectId> {
        match self {
            Self::CreateKey(NewKey { spec, .. }) | Self::UpdateKey { spec, .. } => {
                spec.references().collect()
            }
            _ => self.named_references(),
        }
    }

    /// Returns the precondition of a change that replaces or deletes settings, and the one that the catalogue's
    /// version of its object meets. It is unstable.
    #[doc(hidden)]
    pub fn preconditions(&mut self, catalog: &Catalog) -> Option<(&mut Expected, Expected)> {
        let current = catalog.revision_of(&self.object()?).map_or(Expected::Absent, Expected::Revision);
        match self {
            Self::UpdateKey { expected, .. }
            | Self::EditPrompt { expected, .. }
            | Self::Access(AccessChange::SetDisabled { expected, .. }) => Some((expected, current)),
            other => Some((other.named_precondition()?, current)),
        }
    }
}

fn credential_holders_in<S: Spec>(
    catalog: &Catalog,
    put: fn(Expected, S) -> Change,
) -> impl Iterator<Item = (Change, usize)> {
    S::table(catalog).values().filter_map(move |it| {
        let count = it.spec.credentials().filter(|credential| credential.is_in_catalog()).count();
        (count > 0).then(|| (put(Expected::Revision(it.revision), it.spec.clone()), count))
    })
}

fn objects_in<S: Spec>(catalog: &Catalog) -> impl Iterator<Item = (ObjectId, ObjectId, Revision)> {
    S::table(catalog)
        .iter()
        .map(|(name, it)| (S::id(name.clone()), S::id(it.spec.name().clone()), it.revision))
}

fn restore_entry<S: Stored>(catalog: &mut Catalog, name: Name, object: Option<Arc<Object<S>>>) {
    match object {
        Some(object) => S::table_mut(catalog).insert(name, object),
        None => S::table_mut(catalog).remove(&name),
    };
}

/// Takes one row for each kind: its variant of [`ObjectId`] and its spec, its name, its table in a file and in
/// the [`Catalog`], and its variants of [`Change`].
macro_rules! kinds {
    ($($variant:ident($spec:ty): $kind:literal, $table:literal, $($field:ident).+, $delete:ident $(, $put:ident)?;)+) => {
        $(
            impl Spec for $spec {
                const KIND: &'static str = $kind;
                const TABLE: &'static str = $table;

                fn name(&self) -> &Name {
                    &self.name
                }

                fn id(name: Name) -> ObjectId {
                    ObjectId::$variant(name)
                }

                fn table(catalog: &Catalog) -> &Table<Self> {
                    &catalog.$($field).+
                }

                fn delete(expected: Expected, name: Name) -> Change {
                    Change::$delete { expected, name }
                }
            }

            $(impl Put for $spec {
                fn put(expected: Expected, spec: Self) -> Change {
                    Change::$put { expected, spec }
                }
            })?

            impl Stored for $spec {
                fn table_mut(catalog: &mut Catalog) -> &mut Table<Self> {
                    &mut catalog.$($field).+
                }

                fn undo_record(name: Name, object: Option<Arc<Object<Self>>>) -> UndoRecord {
                    UndoRecord::$variant(name, object)
                }
            }
        )+

        /// The version of an object before a command changed it. A rollback restores it.
        pub(crate) enum UndoRecord {
            $($variant(Name, Option<Arc<Object<$spec>>>),)+
            Key(KeyId, Option<Arc<ApiKey>>),
        }

        impl UndoRecord {
            /// Returns the object's id.
            pub(crate) fn id(&self) -> ObjectId {
                match self {
                    $(Self::$variant(name, _) => ObjectId::$variant(name.clone()),)+
                    Self::Key(id, _) => ObjectId::Key(*id),
                }
            }

            /// Restores the object, or removes it if it did not exist.
            pub(crate) fn restore(self, catalog: &mut Catalog) {
                match self {
                    $(Self::$variant(name, object) => restore_entry(catalog, name, object),)+
                    Self::Key(id, key) => drop(catalog.keys.put(id, key)),
                }
            }
        }

        impl Catalog {
            pub(crate) fn exists(&self, id: &ObjectId) -> bool {
                match id {
                    $(ObjectId::$variant(_))|+ | ObjectId::Key(_) => self.revision_of(id).is_some(),
                    ObjectId::Group(id) => self.access.groups.contains_key(id),
                    ObjectId::Login(id) => self.access.logins.contains_key(id),
                }
            }

            /// Returns the revision of a named object or a key.
            pub(crate) fn revision_of(&self, id: &ObjectId) -> Option<Revision> {
                match id {
                    $(ObjectId::$variant(name) => <$spec>::table(self).get(name).map(|it| it.revision),)+
                    ObjectId::Key(id) => self.keys.get(id).map(|it| it.revision),
                    ObjectId::Group(_) | ObjectId::Login(_) => None,
                }
            }

            /// Returns the references of a named object or a key.
            pub(super) fn references_of(&self, id: &ObjectId) -> Option<Vec<ObjectId>> {
                Some(match id {
                    $(ObjectId::$variant(name) => Rules::references(&<$spec>::table(self).get(name)?.spec).collect(),)+
                    ObjectId::Key(id) => self.key_references(self.keys.get(id)?).collect(),
                    ObjectId::Group(_) | ObjectId::Login(_) => return None,
                })
            }

            /// Returns the id under which each key and named object is stored, its own id, and its revision.
            pub(super) fn objects(&self) -> impl Iterator<Item = (ObjectId, ObjectId, Revision)> {
                let keys = self.keys.iter().map(|(id, it)| (ObjectId::Key(*id), ObjectId::Key(it.id), it.revision));
                keys$(.chain(objects_in::<$spec>(self)))+
            }

            /// Returns a put of each object that holds the values of credentials, and their number.
            fn credential_holders(&self) -> impl Iterator<Item = (Change, usize)> {
                std::iter::empty()
                    $($(.chain(credential_holders_in(self, |expected, spec| Change::$put { expected, spec })))?)+
            }
        }

        impl Change {
            /// Returns the verb and the object, if the change puts or deletes a named object.
            pub(crate) fn named_action(&self) -> Option<(&'static str, ObjectId)> {
                $($(if let Self::$put { spec, .. } = self {
                    return Some(("put", ObjectId::$variant(spec.name.clone())));
                })?)+
                $(if let Self::$delete { name, .. } = self {
                    return Some(("delete", ObjectId::$variant(name.clone())));
                })+
                None
            }

            /// Returns the cluster level that such a change needs.
            pub(crate) fn named_level(&self) -> Option<u32> {
                $($(if let Self::$put { spec, .. } = self {
                    return Some(Rules::level(spec));
                })?)+
                $(if let Self::$delete { .. } = self {
                    return Some(<$spec>::LEVEL);
                })+
                None
            }

            /// Returns the precondition of such a change.
            fn named_precondition(&mut self) -> Option<&mut Expected> {
                let ($(Self::$delete { expected, .. } $(| Self::$put { expected, .. })?)|+) = self else {
                    return None;
                };
                Some(expected)
            }

            /// Returns the references of the named object that the change puts.
            fn named_references(&self) -> Vec<ObjectId> {
                $($(if let Self::$put { spec, .. } = self {
                    return Rules::references(spec).collect();
                })?)+
                Vec::new()
            }

            /// Returns the credentials that the change writes.
            pub(crate) fn credentials_mut(&mut self) -> Vec<&mut Credential> {
                match self {
                    $($(Self::$put { spec, .. } => Rules::credentials_mut(spec).collect(),)?)+
                    Self::EditMcpServer { edit: McpEdit::SetDataKey { data_key, .. }, .. } => vec![data_key],
                    $(Self::$delete { .. })|+
                    | Self::CreateKey(_)
                    | Self::UpdateKey { .. }
                    | Self::RotateKey { .. }
                    | Self::RevokeKey { .. }
                    | Self::EditPrompt { .. }
                    | Self::EditMcpServer { .. }
                    | Self::EditLearning { .. }
                    | Self::PurgeCache { .. }
                    | Self::Access(_) => Vec::new(),
                }
            }
        }
    };
}

kinds! {
    Provider(ProviderSpec): "provider", "providers", providers, DeleteProvider, PutProvider;
    Model(ModelSpec): "model", "models", models, DeleteModel, PutModel;
    Route(RouteSpec): "route", "routes", routes, DeleteRoute, PutRoute;
    Organisation(OrganisationSpec): "organisation", "organisations", organisations, DeleteOrganisation, PutOrganisation;
    Team(TeamSpec): "team", "teams", teams, DeleteTeam, PutTeam;
    User(UserSpec): "user", "users", users, DeleteUser, PutUser;
    Guardrail(GuardrailSpec): "guardrail", "guardrails", content.guardrails, DeleteGuardrail, PutGuardrail;
    Prompt(PromptSpec): "prompt", "prompts", content.prompts, DeletePrompt;
    Receiver(ReceiverSpec): "receiver", "receivers", receivers, DeleteReceiver, PutReceiver;
    McpServer(McpServerSpec): "mcp-server", "mcp_servers", mcp.servers, DeleteMcpServer, PutMcpServer;
}
