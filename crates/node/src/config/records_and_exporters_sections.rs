//! The `[records]` and `[[exporters]]` tables of the configuration file, and their checked form.

use crate::config::collect_all_problems::Problems;
use crate::config::secret_reference::{environment, resolve};
use quorate_consensus::MachineLimits;
use quorate_domain::{Name, Secret, Span};
use quorate_export::{
    ClickHouse, HeaderMap, HeaderName, HeaderValue, Otlp, S3, S3WithRole, Target, Url, Webhook,
};
use quorate_upstream::{AwsRole, S3Identity, S3Signer};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

const DAY_MS: u64 = 86_400_000;
const S3_FLUSH_MS: u64 = 300_000;

/// The limits of this node's request records (`docs/records.md#storage`). At a limit, the oldest files are
/// deleted.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RecordsTable {
    /// With `false`, the node records nothing, answers no queries and has no metrics by model
    /// (`docs/metrics.md#models-and-teams`). Exporters need `true`.
    enabled: bool,
    /// How many days records are kept. The minimum is 1.
    retention_days: u64,
    /// The disk space for records. The default is 10 GiB.
    bytes_max: u64,
    /// How many days the bodies of requests and responses (`docs/records.md#bodies`) are kept. The minimum is
    /// 1.
    body_retention_days: u64,
    /// The disk space for bodies. The default is 1 GiB.
    body_bytes_max: u64,
    /// How many days the daily spend totals are kept. The minimum is 1.
    spend_retention_days: u64,
    /// How long a drain (`docs/cluster.md#drain-a-node`) waits for records to reach another node and the
    /// exporters.
    handover_ms: u64,
    /// The most label combinations of the metrics by model. Further combinations are counted as `_other`.
    metric_label_sets_max: usize,
    /// Whether the metrics by model also have the key's id as a label.
    metrics_by_key: bool,
}

impl Default for RecordsTable {
    fn default() -> Self {
        let store = quorate_records::Settings::default();
        Self {
            enabled: true,
            retention_days: store.retention.millis() / DAY_MS,
            bytes_max: store.bytes_max,
            body_retention_days: store.body_retention.millis() / DAY_MS,
            body_bytes_max: store.body_bytes_max,
            spend_retention_days: store.spend_retention.millis() / DAY_MS,
            handover_ms: 30_000,
            metric_label_sets_max: store.label_sets_max,
            metrics_by_key: store.labels_keys,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Kind {
    ClickHouse,
    S3,
    Webhook,
    Otlp,
}

/// An exporter sends request records to an external system. See `docs/exporters.md`. A key that belongs to
/// another kind of exporter is an error. The URL, the user, the credentials and header values may each
/// contain one reference, as in `"Bearer ${env:TOKEN}"`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExporterTable {
    /// A unique name without a slash. The exporter's position is saved under it.
    name: Name,
    /// The kind of destination: `clickhouse`, `s3`, `webhook` or `otlp`. Only one exporter can be `otlp`.
    kind: Kind,
    /// The destination's URL, which starts with `http://` or `https://`.
    url: Secret<String>,
    /// For `clickhouse`: the table, as `TABLE` or `DATABASE.TABLE`. The default is `"quorate_requests"`.
    table: Option<String>,
    /// For `clickhouse`: the account's user name.
    user: Option<Secret<String>>,
    /// For `clickhouse`: the account's password.
    password: Option<Secret<String>>,
    /// For `s3`: the region for request signatures. The default is `"us-east-1"`.
    region: Option<String>,
    /// For `s3`: the id of a fixed access key. Without one, the exporter finds keys as a provider does.
    access_key_id: Option<Secret<String>>,
    /// For `s3`: the secret of that key.
    secret_access_key: Option<Secret<String>>,
    /// For `s3` without `access_key_id`: `ID:SECRET`, `ID:SECRET:SESSION` or `profile:NAME`. The default is the
    /// node's own AWS identity.
    credential: Option<Secret<String>>,
    /// For `s3` without `access_key_id`: the ARN of a role to assume.
    role: Option<String>,
    /// For `s3`: the external id that the role requires.
    external_id: Option<String>,
    /// For `s3`: how long records wait for an object to fill. The default is 300000.
    flush_ms: Option<u64>,
    /// Required for `webhook`: the key that signs each request.
    secret: Option<Secret<String>>,
    /// For `otlp`: headers to send with every request. There are none by default.
    headers: Option<BTreeMap<String, Secret<String>>>,
    /// For `otlp`: the `service.name` of the spans. The default is `"quorate"`.
    service_name: Option<String>,
    /// For `otlp`: the percentage of the requests without a `traceparent` header that start a trace. The
    /// default is 100.
    sample_percent: Option<f64>,
}

/// The checked settings of a node's records.
#[derive(Clone, Debug)]
pub struct RecordSettings {
    pub(crate) store: quorate_records::Settings,
    /// How long a drain waits for records to be handed over and exported.
    pub(crate) handover: Duration,
    pub(crate) exporters: Vec<(Name, Target)>,
    /// The share of new traces that is sampled, or `None` without an OTLP exporter.
    pub(crate) sampled_share: Option<f64>,
}

/// The name of an invalid field of an exporter or a receiver, and the error message.
pub(crate) type InvalidField = (&'static str, String);

impl RecordSettings {
    /// Checks the tables. Returns `None` if records are turned off.
    pub(crate) fn check(
        table: &RecordsTable,
        exporters: &[ExporterTable],
        machine: &MachineLimits,
        problems: &mut Problems,
    ) -> Option<Self> {
        let mut days = |field, days: u64| {
            if days == 0 {
                problems.add(&format!("records.{field}"), "must be at least 1");
            }
            Span::from_millis(days.saturating_mul(DAY_MS))
        };
        let store = quorate_records::Settings {
            retention: days("retention_days", table.retention_days),
            bytes_max: table.bytes_max,
            body_retention: days("body_retention_days", table.body_retention_days),
            body_bytes_max: table.body_bytes_max,
            spend_retention: days("spend_retention_days", table.spend_retention_days),
            // Records stop before the disk reaches its first warning.
            free_bytes_min: machine.headroom_bytes,
            free_percent_min: 100_u8.saturating_sub(machine.warn_percent),
            label_sets_max: table.metric_label_sets_max,
            labels_keys: table.metrics_by_key,
        };
        let mut targets = Vec::new();
        for (index, exporter) in exporters.iter().enumerate() {
            let (name, earlier) = (&exporter.name, &exporters[..index]);
            let checked = if earlier.iter().any(|other| other.name == *name) {
                Err(("name", "is used twice".to_owned()))
            } else if exporter.kind == Kind::Otlp && earlier.iter().any(|other| other.kind == Kind::Otlp) {
                Err(("kind", "only one exporter can be otlp: let a collector forward to several".to_owned()))
            } else {
                exporter.target()
            };
            match checked {
                Ok(target) => targets.push((name.clone(), target)),
                Err((field, problem)) => problems.add(&format!("exporters.{name}.{field}"), problem),
            }
        }
        if !table.enabled && !exporters.is_empty() {
            problems.add("exporters", "need records.enabled = true");
        }
        let otlp = exporters.iter().find(|exporter| exporter.kind == Kind::Otlp);
        let sampled_share = otlp.map(|otlp| otlp.sample_percent.unwrap_or(100.0) / 100.0);
        let handover = Duration::from_millis(table.handover_ms);
        table.enabled.then_some(Self { store, handover, exporters: targets, sampled_share })
    }
}

impl ExporterTable {
    fn target(&self) -> Result<Target, InvalidField> {
        self.check_fields()?;
        let url = http_url(&self.url)?;
        Ok(match self.kind {
            Kind::ClickHouse => {
                let (user, password) =
                    (optional("user", self.user.as_ref())?, optional("password", self.password.as_ref())?);
                let table = self.table.as_deref().unwrap_or("quorate_requests");
                let target = ClickHouse::new(url, table, user.as_deref(), password.as_deref());
                Target::ClickHouse(target.map_err(|(field, problem)| (field, problem.to_owned()))?)
            }
            Kind::S3 => self.s3(url)?,
            Kind::Webhook => {
                let target = Webhook::new(url, &required("secret", self.secret.as_ref())?);
                Target::Webhook(target.map_err(|problem| ("secret", problem.to_owned()))?)
            }
            Kind::Otlp => Target::Otlp(self.otlp(url)?),
        })
    }

    /// Rejects the fields that the exporter's kind would ignore.
    fn check_fields(&self) -> Result<(), InvalidField> {
        let given = [
            (Kind::ClickHouse, "table", self.table.is_some()),
            (Kind::ClickHouse, "user", self.user.is_some()),
            (Kind::ClickHouse, "password", self.password.is_some()),
            (Kind::S3, "region", self.region.is_some()),
            (Kind::S3, "access_key_id", self.access_key_id.is_some()),
            (Kind::S3, "secret_access_key", self.secret_access_key.is_some()),
            (Kind::S3, "credential", self.credential.is_some()),
            (Kind::S3, "role", self.role.is_some()),
            (Kind::S3, "external_id", self.external_id.is_some()),
            (Kind::S3, "flush_ms", self.flush_ms.is_some()),
            (Kind::Webhook, "secret", self.secret.is_some()),
            (Kind::Otlp, "headers", self.headers.is_some()),
            (Kind::Otlp, "service_name", self.service_name.is_some()),
            (Kind::Otlp, "sample_percent", self.sample_percent.is_some()),
        ];
        if let Some((kind, field, _)) =
            given.into_iter().find(|(kind, _, is_given)| *is_given && *kind != self.kind)
        {
            return Err((field, format!("is only for the kind {}", format!("{kind:?}").to_lowercase())));
        }
        // The name is also that of the cursor's file.
        if self.name.as_str().contains('/') { Err(("name", "must have no slash".to_owned())) } else { Ok(()) }
    }

    fn s3(&self, url: Url) -> Result<Target, InvalidField> {
        if url.path().contains('%') || url.query().is_some() {
            return Err(("url", "must have no query, and no spaces or escapes in its prefix".to_owned()));
        }
        if self.external_id.is_some() && self.role.is_none() {
            return Err(("external_id", "needs a role".to_owned()));
        }
        let region = self.region.clone().unwrap_or_else(|| "us-east-1".to_owned());
        let linger = Span::from_millis(self.flush_ms.unwrap_or(S3_FLUSH_MS));
        if self.access_key_id.is_none() && self.secret_access_key.is_none() {
            let role = self.role.clone().map(|arn| AwsRole { arn, external_id: self.external_id.clone() });
            let credential = optional("credential", self.credential.as_ref())?.map(Secret::new);
            let identity = S3Identity { region, role, credential };
            return Ok(Target::S3WithRole(S3WithRole {
                url,
                identity,
                environment: |name| environment(name).ok(),
                linger,
            }));
        }
        if self.role.is_some() || self.credential.is_some() {
            return Err((
                "access_key_id",
                "excludes role and credential: write credential = \"ID:SECRET\"".to_owned(),
            ));
        }
        let key_id = required("access_key_id", self.access_key_id.as_ref())?;
        let secret = Secret::new(required("secret_access_key", self.secret_access_key.as_ref())?);
        Ok(Target::S3(S3 { url, signer: S3Signer::new(region, key_id, secret), linger }))
    }

    fn otlp(&self, url: Url) -> Result<Otlp, InvalidField> {
        if self.sample_percent.is_some_and(|percent| !(0.0..=100.0).contains(&percent)) {
            return Err(("sample_percent", "must be from 0 to 100".to_owned()));
        }
        let mut headers = HeaderMap::new();
        for (name, text) in self.headers.iter().flatten() {
            let header = HeaderName::try_from(name)
                .ok()
                .zip(HeaderValue::from_bytes(value("headers", text)?.as_bytes()).ok());
            let (name, text) =
                header.ok_or_else(|| ("headers", format!("{name:?} is not a valid header")))?;
            headers.insert(name, text);
        }
        let service_name = self.service_name.clone().unwrap_or_else(|| "quorate".to_owned());
        Ok(Otlp { url: Secret::new(url), headers: Secret::new(headers), service_name })
    }
}

/// Returns a text with its one `${env:NAME}` or `${file:PATH}` replaced, as in `Bearer ${env:TOKEN}`.
fn value(field: &'static str, text: &Secret<String>) -> Result<String, InvalidField> {
    let text = text.expose();
    let Some(start) = text.find("${") else { return Ok(text.clone()) };
    let end = text[start..].find('}').map_or(text.len(), |at| start + at + 1);
    let resolved = resolve(&text[start..end]).map_err(|error| (field, error.to_string()))?;
    Ok([&text[..start], resolved.expose(), &text[end..]].concat())
}

pub(crate) fn http_url(text: &Secret<String>) -> Result<Url, InvalidField> {
    let url =
        Url::parse(value("url", text)?.trim()).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.ok_or(("url", "must be an http:// or https:// URL".to_owned()))
}

fn optional(field: &'static str, text: Option<&Secret<String>>) -> Result<Option<String>, InvalidField> {
    text.map(|text| value(field, text)).transpose()
}

pub(crate) fn required(field: &'static str, text: Option<&Secret<String>>) -> Result<String, InvalidField> {
    optional(field, text)?.ok_or_else(|| (field, "is missing".to_owned()))
}
