//! Providers as people write them: what they leave out is as their vendor has it.

use super::caller::Reader;
use super::view;
use axum::response::IntoResponse;
use quorate_catalog::{
    Auth, BaseUrl, Credential, CredentialPool, Dialect, HeaderName, HealthCheck, ProviderSpec, RetryRules,
    Timeouts, WhenClientLeaves,
};
use quorate_dialect::Vendor;
use quorate_domain::Name;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A provider with all that was not said of it.
#[derive(Deserialize)]
#[serde(try_from = "Written")]
pub(super) struct Completed(pub(super) ProviderSpec);

/// A provider as it is written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    name: Name,
    #[serde(default)]
    vendor: Option<Name>,
    #[serde(default)]
    dialect: Option<Dialect>,
    #[serde(default)]
    base_url: Option<BaseUrl>,
    #[serde(default)]
    credential: Option<CredentialPool>,
    #[serde(default)]
    auth: Option<Auth>,
    #[serde(default)]
    headers: BTreeMap<HeaderName, Credential>,
    #[serde(default)]
    timeouts: Timeouts,
    #[serde(default)]
    when_client_leaves: WhenClientLeaves,
    #[serde(default)]
    retry: RetryRules,
    #[serde(default)]
    health_check: Option<HealthCheck>,
    #[serde(default)]
    http1_only: bool,
}

/// Why a provider cannot be completed.
#[derive(Debug, thiserror::Error)]
enum Incomplete {
    #[error("missing field `base_url`: where {0} is reached, unless its `vendor` says so")]
    NoAddress(Name),
    #[error("missing field `base_url`: {vendor} is reached at an address of your own, such as {address}")]
    OwnAddress { vendor: &'static str, address: &'static str },
    #[error("there is no vendor {vendor:?}: known are {}; of others, say the `base_url`", known())]
    UnknownVendor { vendor: String },
    #[error("vendor {vendor} speaks another `dialect` than the one that is given: leave out one of the two")]
    OtherDialect { vendor: &'static str },
}

/// Reads a list of providers as people write them.
///
/// # Errors
/// One is none, or names a vendor that nobody knows.
pub fn providers<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<ProviderSpec>, D::Error> {
    let completed = Vec::<Completed>::deserialize(deserializer)?;
    Ok(completed.into_iter().map(|Completed(spec)| spec).collect())
}

impl TryFrom<Written> for Completed {
    type Error = Incomplete;

    fn try_from(written: Written) -> Result<Self, Incomplete> {
        let vendor = written.vendor.as_ref().map(vendor).transpose()?;
        let dialect = vendor.map(dialect);
        if let (Some(vendor), Some(given)) = (vendor, written.dialect)
            && dialect != Some(given)
        {
            return Err(Incomplete::OtherDialect { vendor: vendor.name });
        }
        let base_url = match written.base_url {
            Some(base_url) => base_url,
            None => base_url(&written.name, vendor)?,
        };
        Ok(Self(ProviderSpec {
            name: written.name,
            vendor: written.vendor,
            dialect: written.dialect.or(dialect).unwrap_or_default(),
            base_url,
            credential: written.credential,
            auth: written.auth,
            headers: written.headers,
            timeouts: written.timeouts,
            when_client_leaves: written.when_client_leaves,
            retry: written.retry,
            health_check: written.health_check,
            http1_only: written.http1_only,
        }))
    }
}

fn vendor(name: &Name) -> Result<&'static Vendor, Incomplete> {
    Vendor::named(name.as_str()).ok_or_else(|| Incomplete::UnknownVendor { vendor: name.to_string() })
}

fn known() -> String {
    Vendor::all().map(|vendor| vendor.name).collect::<Vec<_>>().join(", ")
}

const fn dialect(vendor: &'static Vendor) -> Dialect {
    match vendor.dialect {
        quorate_dialect::Dialect::OpenAi => Dialect::OpenAi,
        quorate_dialect::Dialect::Anthropic => Dialect::Anthropic,
        quorate_dialect::Dialect::Gemini => Dialect::Gemini,
        quorate_dialect::Dialect::Bedrock => Dialect::Bedrock,
        quorate_dialect::Dialect::Cohere => Dialect::Cohere,
    }
}

fn base_url(provider: &Name, vendor: Option<&'static Vendor>) -> Result<BaseUrl, Incomplete> {
    let Some(vendor) = vendor else { return Err(Incomplete::NoAddress(provider.clone())) };
    let own = || Incomplete::OwnAddress { vendor: vendor.name, address: vendor.address };
    Ok(BaseUrl::parse(vendor.base_url().ok_or_else(own)?).expect("a test reads the addresses of all vendors"))
}

/// All vendors that a provider can name.
pub(super) async fn vendors(_: Reader) -> impl IntoResponse {
    view::listed(&Vendor::all().map(shown).collect::<Vec<_>>())
}

fn shown(vendor: &'static Vendor) -> Value {
    json!({
        "name": vendor.name,
        "dialect": dialect(vendor),
        "base_url": vendor.address,
        "remark": vendor.remark,
        "page": vendor.page,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::{Expect, expect};

    fn completed(written: Value) -> Result<Value, String> {
        let completed: Result<Completed, _> = serde_json::from_value(written);
        completed.map(|Completed(spec)| view::plain(&spec)).map_err(|error| error.to_string())
    }

    fn check(written: Value, expected: &Expect) {
        expected.assert_eq(&completed(written).unwrap_err());
    }

    #[test]
    fn the_name_of_a_vendor_is_enough() {
        for vendor in Vendor::all() {
            let address = vendor.address.replace(['{', '}'], "");
            let mut written = json!({ "name": "mine", "vendor": vendor.name });
            if vendor.base_url().is_none() {
                written["base_url"] = json!(address);
            }
            let spec = completed(written).unwrap();
            assert_eq!((&spec["base_url"], &spec["vendor"]), (&json!(address), &json!(vendor.name)));
            assert_eq!(completed(spec.clone()), Ok(spec), "what is shown can be written back");
        }
    }

    #[test]
    fn what_the_operator_says_wins() {
        let spec = completed(json!({
            "name": "mine", "vendor": "deepseek", "base_url": "http://proxy:1/x",
            "when_client_leaves": { "read_on_ms": 7 },
        }));
        let spec = spec.unwrap();
        assert_eq!(spec["base_url"], "http://proxy:1/x");
        assert_eq!(spec["when_client_leaves"], json!({ "read_on_ms": 7 }));
    }

    #[test]
    fn what_cannot_be_completed_says_what_to_write() {
        check(
            json!({ "name": "p" }),
            &expect!["missing field `base_url`: where p is reached, unless its `vendor` says so"],
        );
        check(
            json!({ "name": "p", "vendor": "azure" }),
            &expect![
                "missing field `base_url`: azure is reached at an address of your own, such as https://{resource}.openai.azure.com/openai/v1"
            ],
        );
        check(
            json!({ "name": "p", "vendor": "anthropic", "dialect": "openai" }),
            &expect![
                "vendor anthropic speaks another `dialect` than the one that is given: leave out one of the two"
            ],
        );
        let unknown = completed(json!({ "name": "p", "vendor": "grok" })).unwrap_err();
        assert!(
            unknown.starts_with(r#"there is no vendor "grok": known are ai21, anthropic, azure, "#),
            "{unknown}"
        );
    }
}
