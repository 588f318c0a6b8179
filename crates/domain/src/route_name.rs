//! Deserialises the fields that name routes, by the rule of [`Name::parse_route`].

use crate::{Name, NameError};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use std::collections::{BTreeSet, VecDeque};

/// The name of a route. Unlike other names, it may have spaces, brackets and characters beyond ASCII.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub struct RouteName(pub Name);

impl RouteName {
    /// Reads one route's name or several, for `#[serde(deserialize_with)]`.
    ///
    /// # Errors
    /// A name is invalid.
    pub fn deserialize_field<'de, D: Deserializer<'de>, T: RouteNames>(input: D) -> Result<T, D::Error> {
        T::Written::deserialize(input).map(T::from_written)
    }
}

impl TryFrom<String> for RouteName {
    type Error = NameError;

    fn try_from(text: String) -> Result<Self, NameError> {
        Name::parse_route(&text).map(Self)
    }
}

/// The type of a field that names routes.
pub trait RouteNames {
    /// The same shape with [`RouteName`] in place of [`Name`].
    type Written: DeserializeOwned;

    /// Unwraps the names.
    fn from_written(written: Self::Written) -> Self;
}

impl RouteNames for Name {
    type Written = RouteName;

    fn from_written(written: RouteName) -> Self {
        written.0
    }
}

impl<T: RouteNames> RouteNames for Option<T> {
    type Written = Option<T::Written>;

    fn from_written(written: Self::Written) -> Self {
        written.map(T::from_written)
    }
}

macro_rules! collections {
    ($($collection:ident),+) => {$(
        impl RouteNames for $collection<Name> {
            type Written = Vec<RouteName>;

            fn from_written(written: Self::Written) -> Self {
                written.into_iter().map(Name::from_written).collect()
            }
        }
    )+};
}

collections!(BTreeSet, Vec, VecDeque);
