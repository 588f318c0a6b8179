//! Provider definitions, with omitted fields filled in from the vendor's preset.

use super::cloud_address::{AddressError, WrittenAddress};
use quorate_catalog::internal::add_provider_options_to_schema;
use quorate_catalog::{
    Auth, BaseUrl, Credential, CredentialPool, Dialect, Fraction, HeaderName, HealthCheck, MediaHost,
    Multiplier, PassthroughPath, ProviderSpec, ProviderTls, RetryRules, Timeouts, WhenClientLeaves,
};
use quorate_dialect::Vendor;
use quorate_dialect::chat::CostField;
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::collections::BTreeMap;

/// A provider with its vendor's defaults filled in.
#[derive(Deserialize, JsonSchema)]
#[serde(try_from = "ProviderInput")]
#[schemars(with = "ProviderInput")]
pub(crate) struct ResolvedProvider(pub(crate) ProviderSpec);

/// A provider is a service that serves models. See `docs/providers.md`, and `docs/routing.md` for timeouts,
/// retries and health checks.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = add_provider_options_to_schema)]
pub struct ProviderInput {
    /// The name by which models and guardrails refer to the provider.
    name: Name,
    /// A name from `quorate vendors`. The vendor supplies `base_url` and `dialect`. If `dialect` is omitted too,
    /// a hosted vendor with OpenAI's API is recognised by its `base_url`.
    #[serde(default)]
    vendor: Option<Name>,
    /// The provider's API format: `openai`, `anthropic`, `gemini`, `bedrock` or `cohere`. The default is the
    /// vendor's, or `openai` without a vendor.
    #[serde(default)]
    dialect: Option<Dialect>,
    /// The URL of the provider's API. The default is the vendor's. It is required without a vendor, or if the
    /// vendor has no fixed address. For Azure, it may be any endpoint or target URI that the portal shows.
    #[serde(default)]
    #[schemars(with = "Option<BaseUrl>")]
    base_url: Option<WrittenAddress>,
    /// The provider's API key, or a list of up to 32 keys. If a key is a reference, each node resolves it
    /// when it needs the value.
    #[serde(default)]
    #[schemars(with = "Value", extend("type" = ["string", "array", "null"], "items" = { "type": "string" }))]
    credential: Option<CredentialPool>,
    /// The cloud authentication method: `"google"`, `{ aws = { … } }` or `{ entra = { … } }`.
    #[serde(default)]
    auth: Option<Auth>,
    /// Up to 32 headers that are added to every request. Their values may be references.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, String>")]
    headers: BTreeMap<HeaderName, Credential>,
    /// The timeouts for the phases of an attempt.
    #[serde(default)]
    timeouts: Timeouts,
    /// How the gateway treats a stream after its client disconnects. With `{ read_on_ms = N }`, it reads the
    /// stream for at most that long to get its usage, unless closing it costs less. The default is an hour. With
    /// `"cancel"`, it closes the stream at once. See `docs/charging.md#interrupted-requests`.
    #[serde(default)]
    when_client_leaves: WhenClientLeaves,
    /// The HTTP statuses for which this provider needs other retry rules than the usual ones.
    #[serde(default)]
    retry: RetryRules,
    /// Turns on active health checks, which each node sends. `{}` turns them on with the defaults.
    #[serde(default)]
    health_check: Option<HealthCheck>,
    /// Whether to use HTTP/1.1 even if the provider offers HTTP/2.
    #[serde(default)]
    http1_only: bool,
    /// The provider's self-signed certificate or private authorities, and a client certificate. The files must
    /// exist on each node.
    #[serde(default)]
    tls: Option<Box<ProviderTls>>,
    /// The factor by which the prices of all the provider's models are multiplied, such as `"0.8"` for a
    /// discount of 20 %. See `docs/charging.md#discounts-and-mark-ups`.
    #[serde(default)]
    price_factor: Option<Multiplier>,
    /// Whether to send each caller's own key or login to the provider, in place of a `credential`. See
    /// `docs/providers.md#the-callers-own-credential`.
    #[serde(default)]
    forward_credential: bool,
    /// Up to 128 calls that passthrough may make, with their prices. A key with a budget can make only these.
    /// If there are any, the same goes for all keys. See `docs/charging.md#passthrough`.
    #[serde(default)]
    passthrough: Vec<PassthroughPath>,
    /// Up to 64 hosts from which the gateway fetches images and documents for this provider, such as
    /// `cdn.example.com`, `*.example.com` or `*`. Add `:PORT` for a port other than 80 and 443. A host may have a
    /// private address only if it is named in full. Behind an egress proxy, the proxy must enforce that. See
    /// `docs/providers.md#media-by-url`.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    media_hosts: Vec<MediaHost>,
    /// The part of each rate limit and concurrency limit that background requests get when capacity is short, from
    /// `"1%"` to `"90%"`. The default is `"20%"`. See `docs/routing.md#background-keys`.
    #[serde(default)]
    background_share: Option<Fraction>,
}

/// An error in applying a vendor's defaults.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProviderError {
    #[error("missing field `base_url`: provider {0} needs a `base_url` or a `vendor`")]
    MissingUrl(Name),
    #[error(
        "missing field `base_url`: vendor {vendor} needs the URL of your deployment, such as \
         {address}"
    )]
    MissingDeploymentUrl { vendor: &'static str, address: &'static str },
    #[error(
        "unknown vendor {vendor:?}: expected one of {}; for any other provider, omit `vendor` \
         and set `base_url`",
        vendor_names()
    )]
    UnknownVendor { vendor: String },
    #[error("vendor {vendor} uses a different `dialect`: omit either `vendor` or `dialect`")]
    DialectMismatch { vendor: &'static str },
    #[error(transparent)]
    Address(#[from] AddressError),
    #[error("`tls` needs an https `base_url`, and `key_file` needs `certificate_file`")]
    Tls,
    #[error("`price_factor` is a factor of at most 4; write \"0.8\" to take 20 % off")]
    PriceFactor,
    #[error("vendor {vendor} states the cost of each response, with your discount: omit `price_factor`")]
    StatedCost { vendor: &'static str },
}

/// Deserialises a list of providers and fills in their vendors' defaults.
///
/// # Errors
/// Fails if a provider is invalid or names an unknown vendor.
pub fn deserialize_providers<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<ProviderSpec>, D::Error> {
    let resolved = Vec::<ResolvedProvider>::deserialize(deserializer)?;
    Ok(resolved.into_iter().map(|ResolvedProvider(spec)| spec).collect())
}

impl TryFrom<ProviderInput> for ResolvedProvider {
    type Error = ProviderError;

    fn try_from(mut input: ProviderInput) -> Result<Self, ProviderError> {
        let address = input.take_address()?;
        let vendor = input.vendor.as_ref().map(vendor).transpose()?;
        let dialect = vendor.map(dialect);
        if let (Some(vendor), Some(given)) = (vendor, input.dialect)
            && dialect != Some(given)
        {
            return Err(ProviderError::DialectMismatch { vendor: vendor.name });
        }
        let base_url = match address {
            Some(base_url) => base_url,
            None => base_url(&input.name, vendor)?,
        };
        let tls = input.tls.filter(|tls| **tls != ProviderTls::default());
        if tls.as_ref().is_some_and(|tls| {
            base_url.as_str().starts_with("http:")
                || (tls.key_file.is_some() && tls.certificate_file.is_none())
        }) {
            return Err(ProviderError::Tls);
        }
        input.price_factor.map(|factor| check_price_factor(factor, vendor)).transpose()?;
        Ok(Self(ProviderSpec {
            name: input.name,
            vendor: input.vendor,
            dialect: input.dialect.or(dialect).unwrap_or_default(),
            base_url,
            credential: input.credential,
            auth: input.auth,
            headers: input.headers,
            timeouts: input.timeouts,
            when_client_leaves: input.when_client_leaves,
            retry: input.retry,
            health_check: input.health_check,
            http1_only: input.http1_only,
            tls,
            price_factor: input.price_factor,
            forward_credential: input.forward_credential,
            media_hosts: input.media_hosts,
            background_share: input.background_share,
            passthrough: input.passthrough,
        }))
    }
}

impl ProviderInput {
    /// Returns the given base URL, and fills in the vendor that it reveals.
    fn take_address(&mut self) -> Result<Option<BaseUrl>, AddressError> {
        let Some(written) = self.base_url.take() else { return Ok(None) };
        // Passthrough may call any API of an Azure resource, below its bare address.
        let is_literal = !self.passthrough.is_empty() || (self.vendor.is_none() && self.dialect.is_some());
        let (url, revealed) = written.resolve(self.vendor.as_ref().map(Name::as_str), is_literal)?;
        if self.vendor.is_none() && self.dialect.is_none() {
            let vendor = revealed.or_else(|| Some(Vendor::at_address(url.as_str())?.name));
            self.vendor = vendor.and_then(|name| name.parse().ok());
        }
        Ok(Some(url))
    }
}

fn check_price_factor(factor: Multiplier, vendor: Option<&'static Vendor>) -> Result<(), ProviderError> {
    match vendor.map(|vendor| vendor.name).filter(|name| CostField::of_vendor(name).is_some()) {
        // The factor would change the reservation, but not the charge (G1).
        Some(vendor) if factor != Multiplier::ONE => Err(ProviderError::StatedCost { vendor }),
        _ if factor > Multiplier::FACTOR_MAX => Err(ProviderError::PriceFactor),
        _ => Ok(()),
    }
}

fn vendor(name: &Name) -> Result<&'static Vendor, ProviderError> {
    Vendor::named(name.as_str()).ok_or_else(|| ProviderError::UnknownVendor { vendor: name.to_string() })
}

fn vendor_names() -> String {
    Vendor::all().map(|vendor| vendor.name).collect::<Vec<_>>().join(", ")
}

pub(super) const fn dialect(vendor: &'static Vendor) -> Dialect {
    match vendor.dialect {
        quorate_dialect::Dialect::OpenAi => Dialect::OpenAi,
        quorate_dialect::Dialect::Anthropic => Dialect::Anthropic,
        quorate_dialect::Dialect::Gemini => Dialect::Gemini,
        quorate_dialect::Dialect::Bedrock => Dialect::Bedrock,
        quorate_dialect::Dialect::Cohere => Dialect::Cohere,
    }
}

fn base_url(provider: &Name, vendor: Option<&'static Vendor>) -> Result<BaseUrl, ProviderError> {
    let Some(vendor) = vendor else { return Err(ProviderError::MissingUrl(provider.clone())) };
    let missing = || ProviderError::MissingDeploymentUrl { vendor: vendor.name, address: vendor.address };
    Ok(BaseUrl::parse(vendor.base_url().ok_or_else(missing)?)
        .expect("a test reads the addresses of all vendors"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json_response;
    use expect_test::{Expect, expect};
    use serde_json::json;

    fn resolved(input: Value) -> Result<Value, String> {
        let resolved: Result<ResolvedProvider, _> = serde_json::from_value(input);
        resolved
            .map(|ResolvedProvider(spec)| json_response::to_json(&spec))
            .map_err(|error| error.to_string())
    }

    fn check(input: Value, expected: &Expect) {
        expected.assert_eq(&resolved(input).unwrap_err());
    }

    #[test]
    fn a_vendor_supplies_the_defaults() {
        for vendor in Vendor::all() {
            let address = vendor.address.replace(['{', '}'], "");
            let mut input = json!({ "name": "mine", "vendor": vendor.name });
            if vendor.base_url().is_none() {
                input["base_url"] = json!(address);
            }
            let spec = resolved(input).unwrap();
            assert_eq!((&spec["base_url"], &spec["vendor"]), (&json!(address), &json!(vendor.name)));
            assert_eq!(resolved(spec.clone()), Ok(spec), "the output is valid input");
        }
    }

    #[test]
    fn explicit_fields_override_the_vendors_defaults() {
        let spec = resolved(json!({
            "name": "mine", "vendor": "deepseek", "base_url": "http://proxy:1/x",
            "when_client_leaves": { "read_on_ms": 7 },
        }));
        let spec = spec.unwrap();
        assert_eq!(spec["base_url"], "http://proxy:1/x");
        assert_eq!(spec["when_client_leaves"], json!({ "read_on_ms": 7 }));
    }

    #[test]
    fn the_error_for_an_invalid_provider_suggests_a_fix() {
        check(
            json!({ "name": "p" }),
            &expect!["missing field `base_url`: provider p needs a `base_url` or a `vendor`"],
        );
        check(
            json!({ "name": "p", "vendor": "azure" }),
            &expect![
                "missing field `base_url`: vendor azure needs the URL of your deployment, such as https://{resource}.openai.azure.com/openai/v1"
            ],
        );
        check(
            json!({ "name": "p", "vendor": "anthropic", "dialect": "openai" }),
            &expect!["vendor anthropic uses a different `dialect`: omit either `vendor` or `dialect`"],
        );
        let unknown = resolved(json!({ "name": "p", "vendor": "grok" })).unwrap_err();
        assert!(
            unknown.starts_with(r#"unknown vendor "grok": expected one of ai21, anthropic, azure, "#),
            "{unknown}"
        );
    }
}
