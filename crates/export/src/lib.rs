//! Delivers request records to ClickHouse, S3, webhooks and OpenTelemetry collectors, and alerts to
//! webhooks, Slack and mail servers.
//!
//! An [`Exporter`] reads its node's store after a durable cursor, and moves the cursor once its target has accepted
//! a batch. So delivery is at least once, and an unreachable target costs the memory of one batch. Records that the
//! target refuses are set aside and offered again later, so that they do not hold up the others.

mod alert_receiver;
mod batch_size;
mod clickhouse;
mod delivery;
mod email;
mod exporter;
mod http_client;
mod otlp;
mod public_address;
mod s3;
mod sink;
mod webhook;

pub use alert_receiver::AlertReceiver;
pub use clickhouse::ClickHouse;
pub use email::{Email, MailServer, MailTls};
pub use exporter::{Exporter, Target};
pub use otlp::Otlp;
pub use reqwest::Url;
pub use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
pub use s3::{S3, S3WithRole};
pub use webhook::Webhook;
