//! OpenAI's Responses API over a WebSocket: turns an event into a request, and its stream into events.

mod client_event;
mod history;
mod turn_events;

pub use client_event::{SocketEvent, SocketRequest};
pub use history::History;
pub use turn_events::{TurnEvents, socket_error};

#[cfg(test)]
mod tests;
