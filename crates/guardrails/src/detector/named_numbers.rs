//! The kinds of number that are recognised more readily after their name, or in a column with that title.

use super::context::is_named;
use super::national_ids::NationalId;
use super::phone_names::is_named_abroad;
use super::scan::{Decided, Input};
use super::{account_numbers, phone_numbers};

pub(super) const CARD: &str = "CARD";
pub(super) const PHONE: &str = "PHONE";

#[derive(Clone, Copy)]
pub(super) enum NamedNumber {
    Card,
    Phone,
    Id(&'static NationalId),
}

impl NamedNumber {
    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Card => CARD,
            Self::Phone => PHONE,
            Self::Id(id) => id.label,
        }
    }

    pub(super) const fn names(self) -> &'static [&'static str] {
        match self {
            Self::Card => account_numbers::CARD_NAMES,
            Self::Phone => phone_numbers::NAMES,
            Self::Id(id) => id.names,
        }
    }

    /// Returns whether the text before a position names this kind.
    pub(super) fn is_named(self, input: Input<'_>, at: usize) -> bool {
        is_named(input, at, self.names()) || (matches!(self, Self::Phone) && is_named_abroad(input, at))
    }

    /// Returns words of which a column's title must have one. Few and rare ones keep the search fast.
    pub(super) fn title_stems(self) -> Vec<&'static str> {
        match self {
            Self::Card => vec!["card"],
            Self::Phone => vec!["phone", "mobile", "tel", "cell", "fax", "msisdn", "whatsapp"],
            Self::Id(id) => id.names.iter().filter_map(|name| name.split(' ').next()).collect(),
        }
    }

    /// Returns the end of the number that starts here.
    #[inline]
    pub(super) fn read(
        self,
        input: Input<'_>,
        at: usize,
        is_named: impl Fn() -> bool,
    ) -> Decided<Option<usize>> {
        match self {
            Self::Card => account_numbers::card(input, at, is_named),
            Self::Phone => phone_numbers::phone(input, at, is_named),
            Self::Id(id) => id.read(input, at, is_named),
        }
    }
}
