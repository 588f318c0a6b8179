//! Inserts records into a ClickHouse table over HTTP, and runs the admin API's queries on it.

mod sql;

use crate::http_client::{HttpClient, HttpError};
use crate::sink::{Batching, Failure, Payload, Sink};
use quorate_domain::{LogTime, Secret, Span};
use quorate_records::{
    Amounts, BoxFuture, ExternalStore, RecordQuery, ReportRow, RequestRecord, SpendQuery, SpendReport, Text,
    to_parquet,
};
use reqwest::header::{HeaderMap, HeaderValue};
use reqwest::{Method, StatusCode, Url};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use sql::Statement;
use std::io;
use std::sync::OnceLock;

const RESULT_BYTES_MAX: usize = 256 << 20;
const SETTINGS: [(&str, &str); 5] = [
    // Keeps `attempts` one column.
    ("flatten_nested", "0"),
    // Otherwise an error can arrive after the status 200.
    ("wait_end_of_query", "1"),
    ("output_format_json_quote_64bit_integers", "0"),
    ("output_format_json_named_tuples_as_objects", "1"),
    // Lets a result's field have the name of the column that it is computed from.
    ("prefer_column_name_to_alias", "1"),
];

/// A table on a ClickHouse server. It is created if it is missing, and gets the columns that it lacks.
#[derive(Clone, Debug)]
pub struct ClickHouse {
    url: Secret<Url>,
    headers: Secret<HeaderMap>,
    table: String,
    for_queries: HttpClient,
    has_all_columns: OnceLock<()>,
}

/// A row of [`sql::describe`].
#[derive(Deserialize)]
struct ColumnRow {
    name: String,
}

/// A row of [`sql::report`].
#[derive(Deserialize)]
struct GroupRow {
    group_start: Option<LogTime>,
    group_values: Vec<Option<Text>>,
    #[serde(flatten)]
    amounts: Amounts,
}

impl ClickHouse {
    /// Describes a table, named `TABLE` or `DATABASE.TABLE`.
    ///
    /// # Errors
    /// A setting is invalid. The error holds its name and the reason.
    pub fn new(
        url: Url,
        table: &str,
        user: Option<&str>,
        password: Option<&str>,
    ) -> Result<Self, (&'static str, &'static str)> {
        let is_identifier =
            |name: &str| !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_');
        if !table.splitn(2, '.').all(is_identifier) {
            return Err(("table", "must be TABLE or DATABASE.TABLE, in letters, digits and underscores"));
        }
        // ClickHouse rejects a password without a user.
        let user = user.or_else(|| password.map(|_| "default"));
        let mut headers = HeaderMap::new();
        for (setting, header, value) in
            [("user", "x-clickhouse-user", user), ("password", "x-clickhouse-key", password)]
        {
            if let Some(value) = value {
                headers.insert(
                    header,
                    HeaderValue::from_bytes(value.as_bytes())
                        .map_err(|_| (setting, "has a control character"))?,
                );
            }
        }
        let table = table.split('.').map(|name| format!("`{name}`")).collect::<Vec<_>>().join(".");
        Ok(Self {
            url: Secret::new(url),
            headers: Secret::new(headers),
            table,
            for_queries: HttpClient::default(),
            has_all_columns: OnceLock::new(),
        })
    }

    /// Runs a statement. With `data`, the statement is in the URL and the data in the body.
    async fn execute(
        &self,
        http: &HttpClient,
        statement: Statement,
        data: Option<Vec<u8>>,
    ) -> Result<Vec<u8>, HttpError> {
        let mut url = self.url.expose().clone();
        url.query_pairs_mut().extend_pairs(SETTINGS).extend_pairs(statement.parameters);
        if data.is_some() {
            url.query_pairs_mut().append_pair("query", &statement.text);
        }
        let body = data.unwrap_or_else(|| statement.text.into_bytes());
        http.send((Method::POST, url), self.headers.expose().clone(), body, RESULT_BYTES_MAX).await
    }

    /// Without this, an insert would silently drop the fields that the table lacks, and a query would fail.
    async fn add_missing_columns(&self, http: &HttpClient) -> Result<(), HttpError> {
        if self.has_all_columns.get().is_some() {
            return Ok(());
        }
        let described = match self.execute(http, sql::describe(&self.table), None).await {
            Err(HttpError::Status { status: StatusCode::NOT_FOUND, .. }) => return Ok(()),
            described => described?,
        };
        let rows = serde_json::Deserializer::from_slice(&described).into_iter::<ColumnRow>();
        let existing: Vec<_> = rows.map_while(Result::ok).map(|row| row.name).collect();
        if let Some(statement) = sql::add_columns(&self.table, &existing) {
            self.execute(http, statement, None).await?;
        }
        self.has_all_columns.get_or_init(|| ());
        Ok(())
    }

    async fn select<T: DeserializeOwned>(&self, statement: Statement) -> Result<Vec<T>, String> {
        self.add_missing_columns(&self.for_queries).await.map_err(describe)?;
        let body = self.execute(&self.for_queries, statement, None).await.map_err(describe)?;
        if body.len() >= RESULT_BYTES_MAX {
            return Err("the result is too large".to_owned());
        }
        let rows: Result<_, _> = serde_json::Deserializer::from_slice(&body).into_iter().collect();
        rows.map_err(|error| format!("the result is unreadable: {error}"))
    }
}

fn describe(error: HttpError) -> String {
    error.describe(error_line)
}

fn error_line(body: &str) -> Option<&str> {
    body.lines().next().filter(|line| line.starts_with("Code: "))
}

impl Sink for ClickHouse {
    fn batching(&self) -> Batching {
        // ClickHouse recommends about one insert a second.
        Batching {
            records_max: 16_384,
            bytes_max: usize::MAX,
            linger: Span::from_millis(1_000),
            backfills: true,
        }
    }

    fn encode(&self, records: &[RequestRecord]) -> io::Result<Vec<u8>> {
        to_parquet(records)
    }

    fn send<'a>(
        &'a self,
        http: &'a HttpClient,
        payload: Payload,
        _: LogTime,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let unavailable = |error| Failure::of(error, &[], error_line);
            self.add_missing_columns(http).await.map_err(unavailable)?;
            let insert = |data| self.execute(http, sql::insert(&self.table), Some(data));
            let inserted = match insert(payload.body.clone()).await {
                // The table is created only now, so that a user without that right can use one made beforehand.
                Err(HttpError::Status { status: StatusCode::NOT_FOUND, .. }) => {
                    self.execute(http, sql::create_table(&self.table), None).await.map_err(unavailable)?;
                    insert(payload.body).await
                }
                inserted => inserted,
            };
            inserted.map(drop).map_err(|error| Failure::of(error, &[400], error_line))
        })
    }
}

impl ExternalStore for ClickHouse {
    fn search<'a>(&'a self, query: &'a RecordQuery) -> BoxFuture<'a, Result<Vec<RequestRecord>, String>> {
        Box::pin(self.select(sql::search(&self.table, query)))
    }

    fn report<'a>(&'a self, query: &'a SpendQuery) -> BoxFuture<'a, Result<SpendReport, String>> {
        Box::pin(async move {
            let whole = query.only_total();
            let select = |query| self.select::<GroupRow>(sql::report(&self.table, query));
            let (totals, rows) = tokio::try_join!(select(&whole), select(query))?;
            let mut report = SpendReport::default();
            totals.iter().for_each(|row| report.total.add(&row.amounts));
            for GroupRow { group_start: start, group_values: values, amounts } in rows {
                report.add_row(ReportRow { start, values, amounts });
            }
            Ok(report)
        })
    }
}
