//! The V1 layouts of organisations, teams and users. A later field takes its default from `named`.

use super::{Layout, stored_spec};
use crate::{OrganisationSpec, TeamSpec, Text, UserSpec};
use quorate_domain::Name;

/// Declares a layout by the fields that follow the name, in their stored order, and any own fields of level 4.
macro_rules! tenant_layout {
    ($spec:ty { $($field:ident: $type:ty),+ } $(, $level_4_field:ident)*) => {
        stored_spec!($spec);

        impl Layout for $spec {
            type First = String;
            type Rest = ($($type,)+);

            fn marker() -> String {
                String::new()
            }

            fn to_v1(&self) -> Option<(String, Self::Rest)> {
                Some((self.name.as_str().to_owned(), ($(self.$field.clone(),)+)))
            }

            fn from_v1(name: String, ($($field,)+): Self::Rest) -> Option<Self> {
                Some(Self { $($field,)+ ..Self::named(Name::parse(&name).ok()?) })
            }

            fn needs_tenancy(&self) -> bool {
                self.has_tenancy_fields() $(|| self.$level_4_field.is_some())*
            }
        }
    };
}

tenant_layout!(OrganisationSpec { description: Option<Text> }, markup, mcp);
tenant_layout!(TeamSpec { organisation: Option<Name>, description: Option<Text> }, markup, mcp);
tenant_layout!(UserSpec { organisation: Option<Name>, team: Option<Name>, description: Option<Text> });
