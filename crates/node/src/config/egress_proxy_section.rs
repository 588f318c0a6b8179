//! The `[egress]` table of the configuration file.

use crate::config::records_and_exporters_sections::required;
use crate::environment;
use quorate_domain::Secret;
use quorate_upstream::Egress;
use schemars::JsonSchema;
use serde::Deserialize;

/// The proxy for outgoing requests. See `docs/providers.md#proxies-and-private-authorities`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EgressTable {
    /// The URL of an HTTP or HTTPS proxy, optionally with `USER:PASSWORD@`. It may be a reference. The value
    /// `"environment"` uses the variables `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`.
    proxy: Secret<String>,
    /// The domains, addresses and CIDR ranges that the node reaches directly.
    #[serde(default)]
    no_proxy: Vec<String>,
}

impl EgressTable {
    pub(crate) fn check(&self) -> Result<Egress, String> {
        let (proxy, direct) =
            (required("proxy", Some(&self.proxy)).map_err(|(_, cause)| cause)?, self.no_proxy.join(","));
        if !proxy.trim().eq_ignore_ascii_case("environment") {
            return Ok(Egress::new(Some(&proxy), Some(&proxy), &direct)?);
        }
        let [http, https] =
            ["http_proxy", "https_proxy"].map(|name| variable(name).or_else(|| variable("all_proxy")));
        if http.is_none() && https.is_none() {
            return Err("none of HTTPS_PROXY, HTTP_PROXY and ALL_PROXY is set".to_owned());
        }
        Ok(Egress::new(
            http.as_deref(),
            https.as_deref(),
            &format!("{direct},{}", variable("no_proxy").unwrap_or_default()),
        )?)
    }
}

/// Reads a proxy variable. The lower-case name takes precedence, as in curl.
fn variable(name: &str) -> Option<String> {
    [name, &name.to_ascii_uppercase()]
        .into_iter()
        .find_map(|name| environment(name).ok().filter(|it| !it.is_empty()))
}
