//! The interface to the node's delivery of alerts.

use futures_util::future::BoxFuture;
use quorate_catalog::{ReceiverKind, ReceiverSpec};
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A node's connections to alert receivers. No error holds a secret.
pub trait AlertSender: Send + Sync + 'static {
    /// Returns the `[[alerts.receivers]]` of the node's file.
    fn file_receivers(&self) -> Vec<FileReceiver>;

    /// Checks a receiver's addresses, without connecting. An error begins with the field.
    fn check<'a>(&'a self, receiver: &'a ReceiverSpec) -> BoxFuture<'a, Result<(), String>>;

    /// Sends an alert once to a receiver, or else to all that belong to no team.
    fn test<'a>(
        &'a self,
        receiver: Option<&'a ReceiverSpec>,
        alert: &'a Value,
    ) -> BoxFuture<'a, Vec<TestDelivery>>;
}

/// A receiver that only the node's file can change.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct FileReceiver {
    /// Its name.
    pub name: Name,
    /// Its kind.
    pub kind: ReceiverKind,
}

/// The result of sending a test alert to one receiver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TestDelivery {
    /// The receiver's name.
    pub receiver: Name,
    /// The receiver's kind.
    pub kind: ReceiverKind,
    /// Whether the server accepted the alert, for all recipients.
    pub delivered: bool,
    /// What happened, for people.
    pub detail: String,
}
