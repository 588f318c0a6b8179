//! Draws ids and secrets.

use crate::error::AdminError;
use quorate_catalog::{ApiKeyText, Catalog, Digest};

pub(crate) fn bytes<const N: usize>() -> Result<[u8; N], AdminError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|_| AdminError::NoRandomness)?;
    Ok(bytes)
}

/// Returns this many random bytes as hex digits.
pub(crate) fn hex<const N: usize>() -> Result<String, AdminError> {
    Ok(bytes::<N>()?.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// Returns the secret of a new key or login, with an id that is unused on this replica, and the secret's digest.
pub(crate) fn secret(catalog: &Catalog) -> Result<(ApiKeyText, Digest), AdminError> {
    loop {
        let id = ApiKeyText::id_from_random(u64::from_le_bytes(bytes()?));
        if catalog.key(id).is_none() && !catalog.access().logins.contains_key(&id) {
            let text = ApiKeyText::mint(id, &bytes()?);
            return catalog
                .digest(text.expose())
                .map(|digest| (text, digest))
                .ok_or(AdminError::NotInitialised);
        }
    }
}
