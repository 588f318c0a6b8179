//! Why a learned route chose a request's target.

use quorate_domain::Name;

/// The part of a record that only requests to learned routes have.
#[derive(Clone)]
pub(crate) struct RoutingNotes {
    pub(crate) reason: RoutingReason,
    pub(crate) choice: Name,
    pub(crate) version: Option<u32>,
}

/// The value of a record's `routing_reason`. `docs/learned-routing.md` explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoutingReason {
    Predicted,
    Pacing,
    Conversation,
    NoEvidence,
    Retreat,
    NotText,
    Unfamiliar,
    NoSaving,
    Control,
    Fallback,
    Shadow,
}

impl RoutingReason {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Predicted => "predicted",
            Self::Pacing => "pacing",
            Self::Conversation => "conversation",
            Self::NoEvidence => "no_evidence",
            Self::Retreat => "retreat",
            Self::NotText => "not_text",
            Self::Unfamiliar => "unfamiliar",
            Self::NoSaving => "no_saving",
            Self::Control => "control",
            Self::Fallback => "fallback",
            Self::Shadow => "shadow",
        }
    }
}
