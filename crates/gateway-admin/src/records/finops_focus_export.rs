//! A spend report as FOCUS 1.2, the FinOps Foundation's format for billing data, with the provider columns of 1.3.

use super::csv_text;
use super::local_calendar::period_of;
use super::spend_table::{Row, Table};
use quorate_domain::{NanoUsd, Period};
use quorate_records::{Field, format_time};
use serde_json::{Map, Value, json};

/// The fields of each row. Tags are left out, because a request would be charged once for each.
pub(super) const GROUP_BY: [Field; 8] = [
    Field::Provider,
    Field::Model,
    Field::Operation,
    Field::Route,
    Field::Organisation,
    Field::Team,
    Field::User,
    Field::Key,
];

/// Writes the rows that have a charge. The table groups by [`GROUP_BY`], and `account` is the cluster's id.
pub(super) fn write(table: &Table, account: &str) -> Vec<u8> {
    let header =
        columns(table, &table.empty_row(), account).into_iter().map(|(name, _)| name.to_owned()).collect();
    let charged = table.rows.iter().filter(|row| row.sums.amounts.usage.is_charged());
    csv_text::write(
        header,
        charged.map(|row| columns(table, row, account).into_iter().map(|(_, value)| value).collect()),
    )
}

fn columns(table: &Table, row: &Row, account: &str) -> Vec<(&'static str, Value)> {
    let (Table { query, calendar, .. }, Row { sums: row, key_label, .. }) = (table, row);
    let [provider, model, operation, route, organisation, team, user, key] =
        std::array::from_fn(|at| row.values[at].as_deref());
    let (usage, start) = (row.amounts.usage, row.start.unwrap_or_default());
    let end = calendar.window(query.interval.map_or(Period::Day, period_of), start).to.min(query.range.to);
    let month = calendar.window(Period::Month, start);
    let (cost, tokens) = (json!(decimal(usage.cost_nano_usd)), json!(format!("{}.0", usage.total_tokens)));
    let owners = [("organisation", organisation), ("team", team), ("user", user), ("key", key)];
    let tags: Map<_, _> =
        owners.into_iter().filter_map(|(name, value)| Some((name.to_owned(), json!(value?)))).collect();
    let (service, operation) = (model.or(provider).unwrap_or_default(), operation.unwrap_or_default());
    vec![
        ("BilledCost", cost.clone()),
        ("BillingAccountId", json!(account)),
        ("BillingAccountName", json!("Quorate")),
        ("BillingCurrency", json!("USD")),
        ("BillingPeriodEnd", json!(format_time(month.to))),
        ("BillingPeriodStart", json!(format_time(month.from))),
        ("ChargeCategory", json!("Usage")),
        ("ChargeClass", Value::Null),
        ("ChargeDescription", json!(format!("{operation} with {service}"))),
        ("ChargeFrequency", json!("Usage-Based")),
        ("ChargePeriodEnd", json!(format_time(end))),
        ("ChargePeriodStart", json!(format_time(start.max(query.range.from)))),
        ("ConsumedQuantity", tokens.clone()),
        ("ConsumedUnit", json!("Tokens")),
        ("ContractedCost", cost.clone()),
        ("EffectiveCost", cost.clone()),
        ("HostProviderName", json!(provider)),
        ("InvoiceIssuerName", json!(provider)),
        ("ListCost", cost),
        ("PricingQuantity", tokens),
        ("PricingUnit", json!("Tokens")),
        ("ProviderName", json!(provider)),
        ("PublisherName", json!(provider)),
        ("ServiceCategory", json!("AI and Machine Learning")),
        ("ServiceName", json!(service)),
        ("ServiceProviderName", json!(provider)),
        ("ServiceSubcategory", json!("Generative AI")),
        ("SubAccountId", json!(team)),
        ("SubAccountName", json!(team)),
        ("Tags", if tags.is_empty() { Value::Null } else { Value::Object(tags) }),
        ("x_AssumedCost", json!(decimal(usage.assumed_nano_usd))),
        ("x_CachedInputTokens", json!(usage.tokens.cached_input_tokens)),
        ("x_ChargedCost", json!(decimal(row.amounts.charge_nano_usd()))),
        ("x_InputTokens", json!(usage.tokens.input_tokens)),
        ("x_Key", json!(key)),
        ("x_Model", json!(model)),
        ("x_Operation", json!(operation)),
        ("x_Organisation", json!(organisation)),
        ("x_OutputTokens", json!(usage.tokens.output_tokens)),
        ("x_Requests", json!(row.amounts.requests)),
        ("x_Route", json!(route)),
        ("x_Team", json!(team)),
        ("x_User", json!(user)),
        ("x_KeyLabel", json!(key_label)),
    ]
}

/// Always has a decimal point, so that a reader which guesses types sees a decimal.
fn decimal(nanos: u64) -> String {
    let dollars = NanoUsd::new(nanos).to_string();
    if dollars.contains('.') { dollars } else { dollars + ".0" }
}
