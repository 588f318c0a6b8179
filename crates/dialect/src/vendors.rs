//! The table of vendors: each one's address, its dialect and where it differs from that dialect.
//!
//! A row states what the vendor's own documentation says. Anything that could not be looked up follows the
//! dialect.

pub(crate) mod billing_rules;
pub(crate) mod dialect_differences;
mod hosted_vendor_table;
pub(crate) mod model_rules;
mod name_pattern;
mod row;
mod self_hosted;

pub use row::Vendor;

impl Vendor {
    /// Returns all vendors: hosted services, then self-hosted servers, each sorted by name.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        hosted_vendor_table::HOSTED.iter().chain(self_hosted::SELF_HOSTED)
    }

    /// Looks up a vendor by name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        Self::all().find(|vendor| vendor.name == name)
    }

    /// Lists the hosted vendors whose API is on the host of this URL.
    pub fn at_host_of(url: &str) -> impl Iterator<Item = &'static Self> {
        let host = url.split('/').nth(2).unwrap_or_default().trim_end_matches(":443").to_ascii_lowercase();
        hosted_vendor_table::HOSTED.iter().filter(move |vendor| {
            let own = vendor.address.split('/').nth(2).unwrap_or_default();
            own.split_once('{').zip(own.split_once('}')).map_or(own == host, |((start, _), (_, end))| {
                !end.is_empty() && host.starts_with(start) && host.ends_with(end)
            })
        })
    }

    /// Recognises the hosted vendor that serves OpenAI's API at this base URL.
    #[must_use]
    pub fn at_address(url: &str) -> Option<&'static Self> {
        let url = url.trim_end_matches('/');
        Self::at_host_of(url).filter(|vendor| vendor.dialect.is_openai()).find(|vendor| {
            // Several APIs share the hosts that have a placeholder, and only the path tells them apart.
            let path = vendor.address.rsplit_once('}').and_then(|(_, end)| end.split_once('/'));
            path.is_none_or(|(_, path)| url.ends_with(path))
        })
    }

    /// Returns the base URL, or `None` if it has placeholders that the operator must fill in.
    #[must_use]
    pub fn base_url(&self) -> Option<&'static str> {
        (!self.address.contains('{')).then_some(self.address)
    }
}
