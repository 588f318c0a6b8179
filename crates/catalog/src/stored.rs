//! The stored format of specs (docs/adr/0047-growing-formats.md).
//!
//! Log entries, peer frames, snapshots and backups are positional: a new field would shift every byte after
//! it. So in a format that is not human-readable, a [`ModelSpec`](crate::ModelSpec),
//! [`ProviderSpec`](crate::ProviderSpec), [`RouteSpec`](crate::RouteSpec), [`KeySpec`](crate::KeySpec),
//! [`TeamSpec`](crate::TeamSpec), [`UserSpec`](crate::UserSpec) or
//! [`OrganisationSpec`](crate::OrganisationSpec) serialises itself in one of two ways:
//!
//! - If the frozen layout of level 1 (**V1**) represents the spec exactly, the spec uses that layout.
//! - Otherwise it writes an empty string in place of its first field, and then its JSON. No V1 value starts
//!   with an empty string. This form needs level 3.
//!
//! # Adding a field
//!
//! The released specs and the types inside them gain no more fields or variants, because that would break
//! Rust programs. A new field is an option beside its spec (docs/CONTRIBUTING.md#add-a-catalogue-field).
//! Never change a `…V1` type.
//!
//! Declare the field with `#[serde(default, skip_serializing_if = "…")]`. The default must keep the meaning
//! that the object had without the field. Skipping it leaves the JSON of older entries unchanged, and with it
//! the applied-log digest.
//!
//! Two rules apply to the code around a new field:
//!
//! - `check()` may reject only values that use the field. Otherwise replaying an old log gives other
//!   outcomes.
//! - Code that fills the field in automatically must not do so below the field's cluster level. Otherwise
//!   a configuration that worked before an upgrade is rejected until `upgrade finalize`.
//!   `without_later_fields()` strips the fields that V1 lacks.
//!
//! # Adding a command or a table
//!
//! [`Change`](crate::Change) and [`Command`](crate::Command) are released too, so a new command is a field
//! of `ExtraChanges` (docs/CONTRIBUTING.md#add-a-command). Mark a payload that may grow
//! with `#[serde(with = "crate::stored::json")]`. A new field of [`Catalog`](crate::Catalog) is
//! `#[serde(skip)]`, and the state machine of `quorate_consensus` stores it as a snapshot section of its own.

mod key_v1;
mod model_v1;
mod provider_v1;
mod route_v1;
mod tenant_v1;

pub use crate::cluster_level_constants::{LEVEL_JSON, LEVEL_TENANCY};

use serde::de::{self, DeserializeOwned, SeqAccess, Visitor};
use serde::{Deserializer, Serialize, Serializer};
use std::fmt;
use std::marker::PhantomData;

/// The V1 layout of a spec.
trait Layout: Serialize + DeserializeOwned + PartialEq {
    /// The first field as plain text, so that it can hold the marker.
    type First: Serialize + DeserializeOwned + PartialEq + Clone;
    /// The other fields.
    type Rest: Serialize + DeserializeOwned + Clone;

    /// Returns the value of the first field that signals that JSON follows.
    fn marker() -> Self::First;

    /// Returns the fields that V1 has, or `None` if one of them holds an enum variant that V1 lacks.
    fn to_v1(&self) -> Option<(Self::First, Self::Rest)>;

    /// Creates the spec with every later field at its default. Returns `None` if the first field is invalid.
    fn from_v1(first: Self::First, rest: Self::Rest) -> Option<Self>;

    /// Returns whether the spec uses a field of [`LEVEL_TENANCY`].
    fn needs_tenancy(&self) -> bool {
        false
    }

    /// Returns the V1 form if it represents the spec exactly.
    fn exact_v1(&self) -> Option<(Self::First, Self::Rest)> {
        let (first, rest) = self.to_v1()?;
        (Self::from_v1(first.clone(), rest.clone())? == *self).then_some((first, rest))
    }
}

fn write<T: Layout, S: Serializer>(spec: &T, out: S) -> Result<S::Ok, S::Error> {
    match spec.exact_v1() {
        Some(v1) => v1.serialize(out),
        None => (T::marker(), json::text(spec)?).serialize(out),
    }
}

fn read<'de, T: Layout, D: Deserializer<'de>>(input: D) -> Result<T, D::Error> {
    input.deserialize_tuple(2, Reader(PhantomData))
}

struct Reader<T>(PhantomData<T>);

impl<'de, T: Layout> Visitor<'de> for Reader<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a stored spec")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<T, A::Error> {
        let cut_off = || de::Error::custom("a stored spec is truncated");
        let first: T::First = parts.next_element()?.ok_or_else(cut_off)?;
        if first == T::marker() {
            let text: String = parts.next_element()?.ok_or_else(cut_off)?;
            return serde_json::from_str(&text).map_err(de::Error::custom);
        }
        let rest = parts.next_element()?.ok_or_else(cut_off)?;
        T::from_v1(first, rest).ok_or_else(|| de::Error::custom("a stored spec has an invalid name or label"))
    }
}

/// A module for `#[serde(with)]` that stores a value as JSON text in positional formats, so that its type can
/// gain fields.
pub mod json {
    use serde::de::DeserializeOwned;
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

    /// Writes the value.
    ///
    /// # Errors
    /// The value has no JSON form, or the output fails.
    pub fn serialize<T, S>(value: &T, out: S) -> Result<S::Ok, S::Error>
    where
        T: Serialize + DeserializeOwned + PartialEq,
        S: Serializer,
    {
        if out.is_human_readable() { value.serialize(out) } else { text(value)?.serialize(out) }
    }

    /// Reads the value.
    ///
    /// # Errors
    /// The input is not the JSON of such a value.
    pub fn deserialize<'de, T: DeserializeOwned, D: Deserializer<'de>>(input: D) -> Result<T, D::Error> {
        if input.is_human_readable() {
            return T::deserialize(input);
        }
        serde_json::from_str(&String::deserialize(input)?).map_err(de::Error::custom)
    }

    pub(super) fn text<T, E>(value: &T) -> Result<String, E>
    where
        T: Serialize + DeserializeOwned + PartialEq,
        E: ser::Error,
    {
        let text = serde_json::to_string(value).map_err(E::custom)?;
        debug_assert!(
            serde_json::from_str::<T>(&text).is_ok_and(|read| read == *value),
            "a {} must come back from its JSON unchanged, or replicas would differ",
            std::any::type_name::<T>()
        );
        Ok(text)
    }
}

/// Implements serde for a spec whose derive has `#[serde(remote = "Self")]`. That attribute turns the derived
/// code into inherent functions, which handle human-readable formats.
macro_rules! stored_spec {
    ($spec:ty) => {
        impl serde::Serialize for $spec {
            fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
                if out.is_human_readable() { Self::serialize(self, out) } else { super::write(self, out) }
            }
        }

        impl<'de> serde::Deserialize<'de> for $spec {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                if input.is_human_readable() { Self::deserialize(input) } else { super::read(input) }
            }
        }

        impl $spec {
            /// Returns the lowest cluster level at which the spec can be stored.
            #[must_use]
            pub fn level(&self) -> u32 {
                match self.exact_v1() {
                    _ if self.needs_tenancy() => super::LEVEL_TENANCY,
                    Some(_) => 1,
                    None => super::LEVEL_JSON,
                }
            }

            /// Returns a copy in which every field that V1 lacks has its default. Returns `None` if the spec
            /// uses an enum variant that V1 lacks.
            #[must_use]
            pub fn without_later_fields(&self) -> Option<Self> {
                let (first, rest) = self.to_v1()?;
                Self::from_v1(first, rest)
            }
        }
    };
}
use stored_spec;

/// Declares the variants that an enum has in V1, in their stored order.
macro_rules! frozen_enum {
    ($frozen:ident = $current:ident { $($variant:ident),+ }) => {
        #[derive(Clone, Copy, serde::Serialize, serde::Deserialize)]
        enum $frozen {
            $($variant),+
        }

        impl $frozen {
            fn of(value: $current) -> Option<Self> {
                [$(Self::$variant),+].into_iter().find(|frozen| $current::from(*frozen) == value)
            }
        }

        impl From<$frozen> for $current {
            fn from(frozen: $frozen) -> Self {
                match frozen {
                    $($frozen::$variant => Self::$variant),+
                }
            }
        }
    };
}
use frozen_enum;
