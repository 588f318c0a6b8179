//! The columns of records and of spend totals.

use super::column::{Cell, Column, ColumnKind, ColumnShape, Nesting, Row, Stored, item};
use super::parquet_file::encode_parquet;
use super::spool_encoding::{INDEX_MAX, put_cell};
use crate::record::RequestRecord;
use crate::spend::{ChargeRow, SpendRow};
use std::io;
use std::sync::LazyLock;

macro_rules! column {
    ($tag:literal, $name:literal, $kind:ident, $($field:ident).+) => {
        Column {
            tag: $tag,
            shape: ColumnShape { name: $name, kind: ColumnKind::$kind, nesting: Nesting::None },
            encode: |row, out| put_cell(out, $tag, 0, row.$($field).+.to_cell()),
            get: |row, _| row.$($field).+.to_cell(),
            set: |row, _, cell| row.$($field).+ = Stored::from_cell(cell),
        }
    };
}

macro_rules! nested {
    ($tag:literal, $nesting:ident($list_name:literal), $name:literal, $kind:ident, $($list:ident).+[]$(.$field:ident)*) => {
        Column {
            tag: $tag,
            shape: ColumnShape { name: $name, kind: ColumnKind::$kind, nesting: Nesting::$nesting($list_name) },
            encode: |row, out| {
                for (index, item) in row.$($list).+.iter().enumerate().take(INDEX_MAX) {
                    put_cell(out, $tag, index, item$(.$field)*.to_cell());
                }
            },
            get: |row, index| row.$($list).+[index]$(.$field)*.to_cell(),
            set: |row, index, cell| {
                let item = item(&mut row.$($list).+, index);
                (*item)$(.$field)* = Stored::from_cell(cell);
            },
        }
    };
}

macro_rules! table {
    ($row:ty: $($column:expr,)+) => {
        impl Row for $row {
            fn columns() -> &'static [Column<Self>] {
                static COLUMNS: &[Column<$row>] = &[$($column),+];
                COLUMNS
            }

            // A loop over the table would make an indirect call for each column.
            fn encode_from(&self, first: usize, out: &mut Vec<u8>) {
                let mut indices = 0..;
                $(
                    let column: Column<$row> = $column;
                    if indices.next() >= Some(first) {
                        (column.encode)(self, out);
                    }
                )+
            }
        }
    };
}

table!(
    RequestRecord:
    column!(1, "node", Integer, node),
    column!(2, "sequence", Integer, sequence),
    column!(3, "ended_at", Time, ended_at),
    column!(4, "kind", Label, kind),
    column!(5, "request_id", Id, request_id),
    column!(6, "operation", Label, operation),
    column!(7, "api", Label, api),
    column!(8, "stream", Flag, stream),
    column!(9, "status", Integer, status),
    column!(10, "error", Label, error),
    column!(11, "duration_us", Integer, duration_us),
    column!(12, "first_token_us", Integer, first_token_us),
    column!(13, "key", Integer, key),
    column!(14, "user", Label, user),
    column!(15, "team", Label, team),
    column!(16, "organisation", Label, organisation),
    column!(17, "end_user", Label, end_user),
    column!(18, "session", Label, session),
    column!(19, "route", Label, route),
    column!(20, "provider", Label, provider),
    column!(21, "model", Label, model),
    column!(22, "trace_id", Id, trace_id),
    column!(23, "span_id", Id, span_id),
    column!(24, "parent_span_id", Id, parent_span_id),
    column!(25, "bodies_id", Integer, bodies_id),
    column!(26, "score", Float, score),
    column!(27, "input_tokens", Integer, usage.tokens.input_tokens),
    column!(28, "cached_input_tokens", Integer, usage.tokens.cached_input_tokens),
    column!(29, "cache_write_tokens", Integer, usage.tokens.cache_write_tokens),
    column!(30, "audio_input_tokens", Integer, usage.tokens.audio_input_tokens),
    column!(31, "image_input_tokens", Integer, usage.tokens.image_input_tokens),
    column!(32, "output_tokens", Integer, usage.tokens.output_tokens),
    column!(33, "reasoning_tokens", Integer, usage.tokens.reasoning_tokens),
    column!(34, "audio_output_tokens", Integer, usage.tokens.audio_output_tokens),
    column!(35, "image_output_tokens", Integer, usage.tokens.image_output_tokens),
    column!(36, "total_tokens", Integer, usage.total_tokens),
    column!(37, "assumed_tokens", Integer, usage.assumed_tokens),
    column!(38, "cost_nano_usd", Integer, usage.cost_nano_usd),
    column!(39, "assumed_nano_usd", Integer, usage.assumed_nano_usd),
    nested!(40, List("tags"), "element", Label, tags[]),
    nested!(41, Map("properties"), "key", Label, properties[].name),
    nested!(42, Map("properties"), "value", Label, properties[].value),
    nested!(43, Structs("attempts"), "provider", Label, attempts[].provider),
    nested!(44, Structs("attempts"), "vendor", Label, attempts[].vendor),
    nested!(45, Structs("attempts"), "route", Label, attempts[].route),
    nested!(46, Structs("attempts"), "model", Label, attempts[].model),
    nested!(47, Structs("attempts"), "upstream_model", Label, attempts[].upstream_model),
    nested!(48, Structs("attempts"), "price_revision", Integer, attempts[].price_revision),
    nested!(49, Structs("attempts"), "status", Integer, attempts[].status),
    nested!(50, Structs("attempts"), "error", Label, attempts[].error),
    nested!(51, Structs("attempts"), "start_us", Integer, attempts[].start_us),
    nested!(52, Structs("attempts"), "duration_us", Integer, attempts[].duration_us),
    nested!(53, Structs("attempts"), "span_id", Id, attempts[].span_id),
    nested!(54, Structs("attempts"), "input_tokens", Integer, attempts[].usage.tokens.input_tokens),
    nested!(55, Structs("attempts"), "cached_input_tokens", Integer, attempts[].usage.tokens.cached_input_tokens),
    nested!(56, Structs("attempts"), "cache_write_tokens", Integer, attempts[].usage.tokens.cache_write_tokens),
    nested!(57, Structs("attempts"), "audio_input_tokens", Integer, attempts[].usage.tokens.audio_input_tokens),
    nested!(58, Structs("attempts"), "image_input_tokens", Integer, attempts[].usage.tokens.image_input_tokens),
    nested!(59, Structs("attempts"), "output_tokens", Integer, attempts[].usage.tokens.output_tokens),
    nested!(60, Structs("attempts"), "reasoning_tokens", Integer, attempts[].usage.tokens.reasoning_tokens),
    nested!(61, Structs("attempts"), "audio_output_tokens", Integer, attempts[].usage.tokens.audio_output_tokens),
    nested!(62, Structs("attempts"), "image_output_tokens", Integer, attempts[].usage.tokens.image_output_tokens),
    nested!(63, Structs("attempts"), "total_tokens", Integer, attempts[].usage.total_tokens),
    nested!(64, Structs("attempts"), "assumed_tokens", Integer, attempts[].usage.assumed_tokens),
    nested!(65, Structs("attempts"), "cost_nano_usd", Integer, attempts[].usage.cost_nano_usd),
    nested!(66, Structs("attempts"), "assumed_nano_usd", Integer, attempts[].usage.assumed_nano_usd),
    nested!(67, Structs("charges"), "budget", Integer, charges[].budget),
    nested!(68, Structs("charges"), "window_start_ms", Integer, charges[].window_start_ms),
    nested!(69, Structs("charges"), "amount", Integer, charges[].amount),
    nested!(70, Structs("charges"), "assumed", Flag, charges[].assumed),
    column!(71, "cache", Label, cache),
    column!(72, "cache_check", Label, cache_check),
    column!(73, "saved_nano_usd", Integer, saved_nano_usd),
    column!(74, "prompt", Label, prompt),
    column!(75, "prompt_version", Integer, prompt_version),
    nested!(76, Structs("guardrails"), "name", Label, guardrails[].name),
    nested!(77, Structs("guardrails"), "stage", Label, guardrails[].stage),
    nested!(78, Structs("guardrails"), "result", Label, guardrails[].result),
    nested!(79, Structs("guardrails"), "found", Label, guardrails[].found),
    column!(80, "organisation_created_at_ms", Integer, tenants.organisation_created_at_ms),
    column!(81, "team_created_at_ms", Integer, tenants.team_created_at_ms),
    column!(82, "user_created_at_ms", Integer, tenants.user_created_at_ms),
    column!(83, "response_id", Id, response_id),
    column!(84, "credential", Integer, credential),
    column!(85, "job", Id, job),
    column!(86, "markup_ppm", Integer, markup_ppm),
    column!(87, "response_model", Label, response_model),
    column!(88, "finish_reasons", Label, finish_reasons),
    column!(89, "failure_summary", Label, failure.summary),
    column!(90, "provider_code", Label, failure.provider_code),
    column!(91, "provider_message_id", Integer, failure.provider_message_id),
    column!(92, "refused_model", Label, failure.refused_model),
    column!(93, "limit_budget", Integer, failure.limit_budget),
    column!(94, "limit_subject", Label, failure.limit_subject),
    column!(95, "limit_text", Label, failure.limit_text),
    column!(96, "limit_resets_at_ms", Integer, failure.limit_resets_at_ms),
    nested!(97, List("attempt_provider_codes"), "element", Label, attempt_provider_codes[]),
    column!(98, "cache_cost_nano_usd", Integer, cache_cost_nano_usd),
    column!(99, "routing_reason", Label, routing_reason),
    column!(100, "routing_choice", Label, routing_choice),
    column!(101, "routing_version", Integer, routing_version),
);

table!(
    ChargeRow:
    column!(1, "budget", Integer, budget),
    column!(2, "window_start_ms", Integer, window_start_ms),
    column!(3, "reported", Integer, reported),
    column!(4, "assumed", Integer, assumed),
);

table!(
    SpendRow:
    column!(1, "start", Time, start),
    column!(2, "key", Integer, key.key),
    column!(3, "user", Label, key.user),
    column!(4, "team", Label, key.team),
    column!(5, "organisation", Label, key.organisation),
    column!(6, "operation", Label, key.operation),
    column!(7, "route", Label, key.route),
    column!(8, "provider", Label, key.provider),
    column!(9, "model", Label, key.model),
    column!(10, "requests", Integer, amounts.requests),
    column!(11, "errors", Integer, amounts.errors),
    column!(12, "input_tokens", Integer, amounts.usage.tokens.input_tokens),
    column!(13, "cached_input_tokens", Integer, amounts.usage.tokens.cached_input_tokens),
    column!(14, "cache_write_tokens", Integer, amounts.usage.tokens.cache_write_tokens),
    column!(15, "audio_input_tokens", Integer, amounts.usage.tokens.audio_input_tokens),
    column!(16, "image_input_tokens", Integer, amounts.usage.tokens.image_input_tokens),
    column!(17, "output_tokens", Integer, amounts.usage.tokens.output_tokens),
    column!(18, "reasoning_tokens", Integer, amounts.usage.tokens.reasoning_tokens),
    column!(19, "audio_output_tokens", Integer, amounts.usage.tokens.audio_output_tokens),
    column!(20, "image_output_tokens", Integer, amounts.usage.tokens.image_output_tokens),
    column!(21, "total_tokens", Integer, amounts.usage.total_tokens),
    column!(22, "assumed_tokens", Integer, amounts.usage.assumed_tokens),
    column!(23, "cost_nano_usd", Integer, amounts.usage.cost_nano_usd),
    column!(24, "assumed_nano_usd", Integer, amounts.usage.assumed_nano_usd),
    nested!(25, List("tags"), "element", Label, key.tags[]),
    column!(26, "cache_hits", Integer, amounts.cache_hits),
    column!(27, "saved_nano_usd", Integer, amounts.saved_nano_usd),
    column!(28, "organisation_created_at_ms", Integer, key.tenants.organisation_created_at_ms),
    column!(29, "team_created_at_ms", Integer, key.tenants.team_created_at_ms),
    column!(30, "user_created_at_ms", Integer, key.tenants.user_created_at_ms),
    column!(31, "markup_nano_usd", Integer, amounts.markup_nano_usd),
    column!(32, "minute", Integer, key.minute),
    column!(33, "cache_cost_nano_usd", Integer, amounts.cache_cost_nano_usd),
);

/// Returns the columns of a record file in order, each with whether it ever holds a null.
#[must_use]
pub fn record_schema() -> Vec<(ColumnShape, bool)> {
    let is_optional = |column: &Column<RequestRecord>| {
        let mut record = RequestRecord::default();
        (column.set)(&mut record, 0, Cell::Null);
        (column.get)(&record, 0) == Cell::Null
    };
    RequestRecord::columns().iter().map(|column| (column.shape, is_optional(column))).collect()
}

/// Encodes records as a Parquet file.
///
/// # Errors
/// The encoder failed.
pub fn to_parquet(records: &[RequestRecord]) -> io::Result<Vec<u8>> {
    encode_parquet(&records.iter().collect::<Vec<_>>())
}

/// Returns the columns of a spend file that hold sums.
pub(crate) fn amount_columns() -> &'static [&'static Column<SpendRow>] {
    static COLUMNS: LazyLock<Vec<&Column<SpendRow>>> = LazyLock::new(|| {
        SpendRow::columns().iter().filter(|column| is_amount(column.shape.field())).collect()
    });
    &COLUMNS
}

fn is_amount(field: &str) -> bool {
    SpendRow::default().amounts.usage.tokens.named().iter().any(|(name, _)| *name == field)
        || matches!(field, "total_tokens" | "assumed_tokens" | "cost_nano_usd" | "assumed_nano_usd")
        || matches!(field, "requests" | "errors" | "markup_nano_usd")
        || matches!(field, "cache_hits" | "saved_nano_usd" | "cache_cost_nano_usd")
}
