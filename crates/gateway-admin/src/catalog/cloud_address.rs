//! Turns the addresses that the clouds' portals show into base URLs. It changes only forms that cannot serve a
//! model as they are.

use quorate_catalog::{BaseUrl, BaseUrlError};
use serde::Deserialize;

/// The ends of the hosts of Azure's AI resources, in the public and the national clouds.
const AZURE_HOSTS: [&str; 9] = [
    ".openai.azure.com",
    ".cognitiveservices.azure.com",
    ".services.ai.azure.com",
    ".api.cognitive.microsoft.com",
    ".openai.azure.us",
    ".cognitiveservices.azure.us",
    ".services.ai.azure.us",
    ".openai.azure.cn",
    ".cognitiveservices.azure.cn",
];
const VERTEX_SUFFIX: &str = "-aiplatform.googleapis.com";

/// A base URL as it was written. It may have been a target URI of Azure, which ends with an API version.
#[derive(Deserialize)]
#[serde(try_from = "String")]
pub(super) struct WrittenAddress {
    url: BaseUrl,
    has_version: bool,
}

/// A base URL, with the vendor whose API it leads to if the written address needed a change.
pub(super) type Resolved = (BaseUrl, Option<&'static str>);

/// The error for an address of Azure that does not suit the provider.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AddressError {
    #[error(
        "`base_url` cannot have an api-version: for Azure, write `vendor = \"azure\"` and \
         https://RESOURCE.openai.azure.com/openai/v1"
    )]
    Version,
    #[error("`base_url` is Azure's address for Claude: write `vendor = \"anthropic\"` with it")]
    Claude,
}

impl TryFrom<String> for WrittenAddress {
    type Error = BaseUrlError;

    fn try_from(text: String) -> Result<Self, BaseUrlError> {
        let versioned = text.split_once("?api-version=").filter(|(_, version)| !version.contains('&'));
        let url = BaseUrl::parse(versioned.map_or(text.as_str(), |(url, _)| url))?;
        Ok(Self { url, has_version: versioned.is_some() })
    }
}

impl WrittenAddress {
    /// Returns the base URL for a provider of this vendor. `is_literal` keeps Azure's bare addresses.
    pub(super) fn resolve(self, vendor: Option<&str>, is_literal: bool) -> Result<Resolved, AddressError> {
        let (scheme, rest) = self.url.as_str().split_once("://").unwrap_or_default();
        let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let name = host.trim_end_matches(":443").to_ascii_lowercase();
        let is_azure = AZURE_HOSTS.iter().any(|end| name.ends_with(end)) && !is_literal;
        let (host, path, vendor) = match name.strip_suffix(VERTEX_SUFFIX) {
            Some(location @ ("global" | "us" | "eu")) if !self.has_version => {
                (vertex_host(location), path.to_owned(), None)
            }
            _ if !is_azure && !self.has_version => return Ok((self.url, None)),
            _ => match azure_api(path, vendor, self.has_version)? {
                Some((path, vendor)) => (host.to_owned(), path, Some(vendor)),
                None if self.has_version => return Err(AddressError::Version),
                None => return Ok((self.url, None)),
            },
        };
        Ok((BaseUrl::parse(&format!("{scheme}://{host}{path}")).unwrap_or(self.url), vendor))
    }
}

/// Returns the path and the vendor of the API that an address of Azure stands for, unless it needs no change.
fn azure_api(
    path: &str,
    vendor: Option<&str>,
    has_version: bool,
) -> Result<Option<(String, &'static str)>, AddressError> {
    // Deployments belong to the resource, so a project's name is not needed.
    let is_resource =
        path.is_empty() || path.strip_prefix("/api/projects/").is_some_and(|project| !project.contains('/'));
    let is_claude = path == "/anthropic" || path.starts_with("/anthropic/");
    let (vendor, api) = match vendor {
        Some("azure" | "azure-deployments") if is_claude => return Err(AddressError::Claude),
        Some("anthropic") if path == "/anthropic/v1" && !has_version => return Ok(None),
        None | Some("anthropic") if is_claude || (is_resource && vendor.is_some()) => {
            return Ok(Some(("/anthropic/v1".to_owned(), "anthropic")));
        }
        Some("azure-deployments") => ("azure-deployments", "/openai"),
        None if path == "/openai" && !has_version => return Ok(None),
        None | Some("azure") => ("azure", "/openai/v1"),
        Some(_) => return Ok(None),
    };
    let with_slash = format!("{path}/");
    let root = match with_slash.split_once("/openai/") {
        Some((_, "v1/")) if !has_version => None,
        Some((root, _)) => Some(root),
        None => (is_resource || (has_version && with_slash.starts_with("/models/"))).then_some(""),
    };
    Ok(root.map(|root| (format!("{root}{api}"), vendor)))
}

/// Returns the host of a location of Vertex AI: `global`, a multi-region such as `eu`, or a region.
#[must_use]
pub fn vertex_host(location: &str) -> String {
    match location {
        "global" => "aiplatform.googleapis.com".to_owned(),
        region if region.contains('-') => format!("{region}{VERTEX_SUFFIX}"),
        multi_region => format!("aiplatform.{multi_region}.rep.googleapis.com"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESOURCE: &str = "https://acme.services.ai.azure.com";

    fn resolve(text: &str, vendor: Option<&str>) -> Result<(String, Option<&'static str>), AddressError> {
        let resolved = WrittenAddress::try_from(text.to_owned()).unwrap().resolve(vendor, false);
        resolved.map(|(url, vendor)| (url.to_string(), vendor))
    }

    #[test]
    fn each_address_of_the_portal_leads_to_the_v1_api() {
        for path in [
            "/",
            "/api/projects/first",
            "/openai/deployments/gpt-4o",
            "/openai/deployments/gpt-4o/chat/completions?api-version=2025-01-01-preview",
            "/openai/responses?api-version=2025-04-01-preview",
            "/models/chat/completions?api-version=2024-05-01-preview",
        ] {
            for vendor in [None, Some("azure")] {
                let expected = (format!("{RESOURCE}/openai/v1"), Some("azure"));
                assert_eq!(resolve(&format!("{RESOURCE}{path}"), vendor), Ok(expected), "{path}");
            }
        }
    }

    #[test]
    fn an_address_that_works_is_kept() {
        for (url, vendor) in [
            (format!("{RESOURCE}/openai/v1"), Some("azure")),
            (format!("{RESOURCE}/api/projects/first/openai/v1"), None),
            (format!("{RESOURCE}/models"), None),
            (format!("{RESOURCE}/anthropic/v1"), Some("anthropic")),
            ("https://relay.example".to_owned(), Some("azure")),
            ("https://us-east5-aiplatform.googleapis.com/v1".to_owned(), Some("vertex")),
        ] {
            assert_eq!(resolve(&url, vendor), Ok((url.clone(), None)));
        }
    }

    #[test]
    fn an_address_of_another_api_is_explained() {
        assert_eq!(resolve(&format!("{RESOURCE}/anthropic/v1"), Some("azure")), Err(AddressError::Claude));
        assert_eq!(resolve("https://a.example/v1?api-version=1", Some("groq")), Err(AddressError::Version));
    }

    #[test]
    fn a_multi_region_in_the_presets_place_gets_its_own_host() {
        let (url, _) = resolve("https://eu-aiplatform.googleapis.com/v1/projects/p", Some("vertex")).unwrap();
        assert_eq!(url, "https://aiplatform.eu.rep.googleapis.com/v1/projects/p");
    }
}
