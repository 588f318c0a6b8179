//! A provider's parsed URLs. Many vendors name the model in the path, so there is no fixed list of them.

use http::uri::{InvalidUri, Uri};
use parking_lot::RwLock;
use reqwest::Url;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Clients choose the ids and wildcard model names in paths, so the cache starts over at this size.
const PATHS_MAX: usize = 128;
const PATH_BYTES_MAX: usize = 256;

/// A request's address, for signatures and for the connection.
pub(crate) struct Address {
    pub(crate) url: Url,
    pub(crate) uri: Uri,
}

/// The addresses below one base URL.
pub(crate) struct UrlCache {
    /// Ends with a slash, so that relative paths are appended to its path.
    base_url: Url,
    by_path: RwLock<BTreeMap<Box<str>, Arc<Address>>>,
}

impl UrlCache {
    pub(crate) fn new(url: &Url) -> Self {
        let mut base_url = url.clone();
        base_url.set_path(&format!("{}/", url.path().trim_end_matches('/')));
        Self { base_url, by_path: RwLock::default() }
    }

    /// Returns the URL of a path, which may have a query.
    pub(crate) fn url(&self, path: &str) -> Url {
        self.base_url.join(path).expect("the paths of dialects are relative and well-formed")
    }

    /// Returns the URL of a path in both forms that a request needs. Fails if it is too long.
    pub(crate) fn get(&self, path: &str) -> Result<Arc<Address>, InvalidUri> {
        if let Some(address) = self.by_path.read().get(path) {
            return Ok(Arc::clone(address));
        }
        let url = self.url(path);
        let address = Arc::new(Address { uri: url.as_str().parse()?, url });
        if path.len() <= PATH_BYTES_MAX {
            let mut by_path = self.by_path.write();
            if by_path.len() >= PATHS_MAX {
                by_path.clear();
            }
            by_path.insert(path.into(), Arc::clone(&address));
        }
        Ok(address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_parsed_once_and_the_cache_is_bounded() {
        let cache = UrlCache::new(&"http://localhost/v1".parse().unwrap());
        let is_cached = |path: &str| Arc::ptr_eq(&cache.get(path).unwrap(), &cache.get(path).unwrap());
        for path in (0..=PATHS_MAX).map(|number| format!("models/m{number}:streamGenerateContent?alt=sse")) {
            assert!(is_cached(&path));
            assert_eq!(cache.get(&path).unwrap().uri.to_string(), format!("http://localhost/v1/{path}"));
        }
        assert!(cache.by_path.read().len() <= PATHS_MAX);
        assert!(!is_cached(&"x".repeat(PATH_BYTES_MAX + 1)));
    }
}
