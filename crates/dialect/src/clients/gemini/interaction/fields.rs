//! Reads an object of an interaction field by field, so that no field escapes the view.

use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::InvalidRequest;
use std::borrow::Cow;

/// No object of this API has more fields.
const FIELDS_MAX: usize = 64;

/// The fields of an object that have not been taken yet, except those that are `null`.
pub(super) struct Fields<'a>(Vec<(Cow<'a, str>, Node<'a>)>);

impl<'a> Fields<'a> {
    /// Reads an object, which errors call `field`.
    ///
    /// # Errors
    /// It is no object, or the provider might read it differently. Google also accepts names in camel case.
    pub(super) fn of(object: Node<'a>, field: &'static str) -> Result<Self, InvalidRequest> {
        let mut all: Vec<_> = object.fields().take(FIELDS_MAX + 1).collect();
        let is_in_snake_case = all.iter().all(|(name, _)| !name.contains(char::is_uppercase));
        if !object.is_object() || all.len() > FIELDS_MAX || !is_in_snake_case {
            let expected = "an object of the Interactions API, with its fields' names in snake case";
            return Err(InvalidRequest::WrongType { field, expected });
        }
        if (1..all.len()).any(|at| all[..at].iter().any(|(name, _)| *name == all[at].0)) {
            return Err(InvalidRequest::WrongType { field, expected: "an object that has each field once" });
        }
        all.retain(|(_, value)| !value.is_null());
        Ok(Self(all))
    }

    pub(super) fn take(&mut self, name: &str) -> Option<Node<'a>> {
        let position = self.0.iter().position(|(key, _)| key == name)?;
        Some(self.0.remove(position).1)
    }

    /// Takes a string.
    ///
    /// # Errors
    /// The field has another type.
    pub(super) fn text(&mut self, field: &'static str) -> Result<Option<Cow<'a, str>>, InvalidRequest> {
        let wrong = InvalidRequest::WrongType { field, expected: "a string" };
        self.take(field).map(|value| value.text().ok_or(wrong)).transpose()
    }

    /// Takes a boolean.
    ///
    /// # Errors
    /// The field has another type.
    pub(super) fn flag(&mut self, field: &'static str) -> Result<Option<bool>, InvalidRequest> {
        let wrong = InvalidRequest::WrongType { field, expected: "true or false" };
        self.take(field).map(|value| value.raw().parse().map_err(|_| wrong)).transpose()
    }

    /// Moves a field into an object of the view, under the name that it has there.
    pub(super) fn move_to(&mut self, name: &str, (object, in_view): (&mut Json<'a>, &'static str)) {
        self.take(name).into_iter().for_each(|value| object.set(in_view, Json::of_node(value)));
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the fields that are left, as an object.
    pub(super) fn into_object(self) -> Json<'a> {
        let mut object = Json::literal("{}");
        self.0.into_iter().for_each(|(name, value)| object.set(name, Json::of_node(value)));
        object
    }
}
