//! Generic access to the table of each kind of object, so that writing, deleting and undoing are implemented
//! once.

use crate::versioned_object::Table;
use crate::{
    ApiKey, Catalog, GuardrailSpec, McpServerSpec, ModelSpec, Object, ObjectId, OrganisationSpec, Owner,
    PromptSpec, ProviderSpec, ReceiverSpec, Rejection, RouteSpec, TeamSpec, UserSpec,
};
use quorate_domain::{KeyId, Name, Subject};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The settings of one kind of named object.
pub(crate) trait Spec: Clone + PartialEq {
    fn name(&self) -> &Name;
    fn id(name: Name) -> ObjectId;
    fn table(catalog: &Catalog) -> &Table<Self>;
    fn table_mut(catalog: &mut Catalog) -> &mut Table<Self>;
    fn undo_record(name: Name, object: Option<Arc<Object<Self>>>) -> UndoRecord;

    /// Checks the rules that depend only on the object itself.
    fn check(&self) -> Result<(), Rejection> {
        Ok(())
    }

    /// Prepares the spec for storage, which may take values from the previous version.
    fn merge_previous(self, _before: Option<&Self>) -> Result<Self, Rejection> {
        Ok(self)
    }

    /// Returns whether the object keeps the creation time of its previous version.
    fn continues(&self, _before: &Self) -> bool {
        true
    }

    /// For a tenant, returns its subject and the parent tenants that it names.
    fn as_tenant(&self) -> Option<(Subject, Owner)> {
        None
    }
}

/// The version of an object before a command changed it. A rollback restores it.
pub(crate) enum UndoRecord {
    Provider(Name, Option<Arc<Object<ProviderSpec>>>),
    Model(Name, Option<Arc<Object<ModelSpec>>>),
    Route(Name, Option<Arc<Object<RouteSpec>>>),
    Organisation(Name, Option<Arc<Object<OrganisationSpec>>>),
    Team(Name, Option<Arc<Object<TeamSpec>>>),
    User(Name, Option<Arc<Object<UserSpec>>>),
    Key(KeyId, Option<Arc<ApiKey>>),
    Guardrail(Name, Option<Arc<Object<GuardrailSpec>>>),
    Prompt(Name, Option<Arc<Object<PromptSpec>>>),
    Receiver(Name, Option<Arc<Object<ReceiverSpec>>>),
    McpServer(Name, Option<Arc<Object<McpServerSpec>>>),
}

impl UndoRecord {
    /// Returns the object's id.
    pub(crate) fn id(&self) -> ObjectId {
        match self {
            Self::Provider(name, _) => ObjectId::Provider(name.clone()),
            Self::Model(name, _) => ObjectId::Model(name.clone()),
            Self::Route(name, _) => ObjectId::Route(name.clone()),
            Self::Organisation(name, _) => ObjectId::Organisation(name.clone()),
            Self::Team(name, _) => ObjectId::Team(name.clone()),
            Self::User(name, _) => ObjectId::User(name.clone()),
            Self::Key(id, _) => ObjectId::Key(*id),
            Self::Guardrail(name, _) => ObjectId::Guardrail(name.clone()),
            Self::Receiver(name, _) => ObjectId::Receiver(name.clone()),
            Self::McpServer(name, _) => ObjectId::McpServer(name.clone()),
            Self::Prompt(name, _) => ObjectId::Prompt(name.clone()),
        }
    }

    /// Restores the object, or removes it if it did not exist.
    pub(crate) fn restore(self, catalog: &mut Catalog) {
        match self {
            Self::Provider(name, object) => restore_entry(&mut catalog.providers, name, object),
            Self::Model(name, object) => restore_entry(&mut catalog.models, name, object),
            Self::Route(name, object) => restore_entry(&mut catalog.routes, name, object),
            Self::Organisation(name, object) => restore_entry(&mut catalog.organisations, name, object),
            Self::Team(name, object) => restore_entry(&mut catalog.teams, name, object),
            Self::User(name, object) => restore_entry(&mut catalog.users, name, object),
            Self::Key(id, key) => drop(catalog.keys.put(id, key)),
            Self::Guardrail(name, object) => restore_entry(&mut catalog.content.guardrails, name, object),
            Self::Receiver(name, object) => restore_entry(&mut catalog.receivers, name, object),
            Self::McpServer(name, object) => restore_entry(&mut catalog.mcp.servers, name, object),
            Self::Prompt(name, object) => restore_entry(&mut catalog.content.prompts, name, object),
        }
    }
}

fn restore_entry<K: Ord, V>(table: &mut BTreeMap<K, V>, key: K, value: Option<V>) {
    match value {
        Some(value) => table.insert(key, value),
        None => table.remove(&key),
    };
}

/// Implements [`Spec`] for one kind of object. Further arguments override the trait's default methods.
macro_rules! spec {
    ($spec:ty, $variant:ident, $($table:ident).+ $(, $own:item)*) => {
        impl Spec for $spec {
            fn name(&self) -> &Name {
                &self.name
            }

            fn id(name: Name) -> ObjectId {
                ObjectId::$variant(name)
            }

            fn table(catalog: &Catalog) -> &Table<Self> {
                &catalog.$($table).+
            }

            fn table_mut(catalog: &mut Catalog) -> &mut Table<Self> {
                &mut catalog.$($table).+
            }

            fn undo_record(name: Name, object: Option<Arc<Object<Self>>>) -> UndoRecord {
                UndoRecord::$variant(name, object)
            }

            $($own)*
        }
    };
}

spec!(
    ProviderSpec,
    Provider,
    providers,
    fn check(&self) -> Result<(), Rejection> {
        self.check()
    },
    fn merge_previous(self, before: Option<&Self>) -> Result<Self, Rejection> {
        self.unmasked(before)
    }
);
spec!(
    ModelSpec,
    Model,
    models,
    fn check(&self) -> Result<(), Rejection> {
        self.check()
    }
);
spec!(
    RouteSpec,
    Route,
    routes,
    fn check(&self) -> Result<(), Rejection> {
        self.check()
    }
);

/// Implements [`Spec`] for a tenant. The last argument is the function that returns its parent tenants.
macro_rules! tenant {
    ($spec:ty, $variant:ident, $table:ident, $parents:expr) => {
        spec!(
            $spec,
            $variant,
            $table,
            fn merge_previous(self, _before: Option<&Self>) -> Result<Self, Rejection> {
                Ok(Self { disabled_by: self.disabled_by.filter(|_| self.disabled), ..self })
            },
            fn as_tenant(&self) -> Option<(Subject, Owner)> {
                Some((Subject::$variant(self.name.clone()), $parents(self)))
            }
        );
    };
}

tenant!(OrganisationSpec, Organisation, organisations, |_| Owner::default());
tenant!(TeamSpec, Team, teams, |team: &TeamSpec| Owner {
    organisation: team.organisation.clone(),
    ..Owner::default()
});
tenant!(UserSpec, User, users, UserSpec::parents);
spec!(
    GuardrailSpec,
    Guardrail,
    content.guardrails,
    fn check(&self) -> Result<(), Rejection> {
        self.check().map_err(|problem| Rejection::Invalid { object: Self::id(self.name.clone()), problem })
    }
);
spec!(PromptSpec, Prompt, content.prompts);
spec!(
    ReceiverSpec,
    Receiver,
    receivers,
    fn merge_previous(self, before: Option<&Self>) -> Result<Self, Rejection> {
        let object = Self::id(self.name.clone());
        let merged = self.check().and_then(|()| self.unmasked(before));
        merged.map_err(|problem| Rejection::Invalid { object, problem })
    },
    fn continues(&self, before: &Self) -> bool {
        // A receiver hears of no alert from before its creation, which may be an earlier team's.
        self.team == before.team
    }
);
spec!(
    McpServerSpec,
    McpServer,
    mcp.servers,
    fn merge_previous(self, before: Option<&Self>) -> Result<Self, Rejection> {
        let object = Self::id(self.name.clone());
        self.check()
            .and_then(|()| self.unmasked(before))
            .map_err(|problem| Rejection::Invalid { object, problem })
    }
);
