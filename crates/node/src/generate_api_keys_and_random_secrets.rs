//! Generates API keys and other random secrets without a cluster.

use anyhow::{Result, anyhow};
use quorate_catalog::ApiKeyText;
use quorate_domain::Secret;

/// Generates the text of a new API key. The key grants no access until a configuration file lists it.
///
/// # Errors
/// The operating system supplies no random bytes.
pub fn mint_key() -> Result<Secret<String>> {
    let random = random_bytes::<40>()?;
    let (id, secret) = random.split_first_chunk::<8>().ok_or_else(|| anyhow!("too few random bytes"))?;
    let secret = secret.try_into()?;
    let text = ApiKeyText::mint(ApiKeyText::id_from_random(u64::from_le_bytes(*id)), secret);
    Ok(Secret::new(text.expose().to_owned()))
}

pub(crate) fn random_bytes<const N: usize>() -> Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| anyhow!("cannot generate random numbers: {error}"))?;
    Ok(bytes)
}

/// Returns 32 random bytes in hex, for an encryption key or a bootstrap secret.
///
/// # Errors
/// The operating system supplies no random bytes.
pub fn random_secret() -> std::io::Result<Secret<String>> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(|error| std::io::Error::other(error.to_string()))?;
    Ok(Secret::new(bytes.iter().map(|byte| format!("{byte:02x}")).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_keys_differ_and_can_be_parsed() {
        let (one, other) = (mint_key().unwrap(), mint_key().unwrap());
        assert!(ApiKeyText::parse(one.expose()).is_ok());
        assert_ne!(one, other);
    }
}
