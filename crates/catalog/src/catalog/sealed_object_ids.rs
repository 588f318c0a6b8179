//! Seals the ids of the responses, files and batches that providers store for clients.
//!
//! The catalogue has no table of these objects. A sealed id holds the provider, the provider's own id, and a
//! MAC that binds both to the key's owner. Only this cluster can compute the MAC. Every node can therefore
//! resolve the id, and no key of another owner can use it.

use crate::value::base62;
use crate::{ApiKey, Catalog, Tenants};
use quorate_domain::Name;

/// A reference to an object that a provider stores for a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deposit {
    /// The kind of object.
    pub kind: DepositKind,
    /// The provider that stores it.
    pub provider: Name,
    /// The provider's id for it.
    pub id: String,
}

/// The kind of object that a provider stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DepositKind {
    /// A stored response.
    Response,
    /// A file.
    File,
    /// A file of requests that the gateway has checked, and that may be the input of a batch.
    Requests,
    /// A batch of requests.
    Batch,
}

/// The number of base 62 digits in the 128-bit MAC.
const CODE_DIGITS: usize = 22;
/// The separator between the parts of an id. An escaped part never contains it.
const BETWEEN: &str = "__";
/// The domain separator of the MAC. No key's secret starts with it, so a MAC is never mistaken for a key's
/// digest.
const DOMAIN: &[u8] = b"deposit";

impl DepositKind {
    /// Returns the prefix of sealed ids. It imitates the provider's own, because some clients check it.
    const fn prefix(self) -> &'static str {
        match self {
            Self::Response => "resp_",
            Self::File => "file-",
            Self::Requests => "file-r",
            Self::Batch => "batch_",
        }
    }
}

impl Catalog {
    /// Returns the sealed id of an object for the key's owner, or `None` before the cluster is founded.
    #[must_use]
    pub fn seal(&self, deposit: &Deposit, key: &ApiKey) -> Option<String> {
        self.seal_for(deposit, &self.deposit_owners(key).next()?)
    }

    fn seal_for(&self, deposit: &Deposit, owner: &str) -> Option<String> {
        let mut sealed = deposit.kind.prefix().to_owned();
        sealed.push_str(&self.code_of(deposit, owner)?);
        for part in [deposit.provider.as_str(), &deposit.id] {
            sealed.push_str(BETWEEN);
            escape(part, &mut sealed);
        }
        Some(sealed)
    }

    /// Verifies and decodes a sealed id. Returns `None` unless this cluster sealed it for the key's owner.
    #[must_use]
    pub fn open(&self, sealed: &str, key: &ApiKey) -> Option<Deposit> {
        let kinds = [DepositKind::Response, DepositKind::Requests, DepositKind::File, DepositKind::Batch];
        kinds.into_iter().find_map(|kind| {
            let (_code, rest) = sealed.strip_prefix(kind.prefix())?.split_at_checked(CODE_DIGITS)?;
            let (provider, id) = rest.strip_prefix(BETWEEN)?.split_once(BETWEEN)?;
            let deposit =
                Deposit { kind, provider: Name::parse(&unescape(provider)?).ok()?, id: unescape(id)? };
            // Compare the whole id and not only the MAC, because other spellings decode to the same object.
            let is_own = (self.deposit_owners(key).filter_map(|owner| self.seal_for(&deposit, &owner)))
                .any(|own| subtle::ConstantTimeEq::ct_eq(own.as_bytes(), sealed.as_bytes()).into());
            is_own.then_some(deposit)
        })
    }

    /// Returns the key that authenticates the reasoning tokens of a model at a provider. Only this cluster
    /// can make it. Returns `None` before the cluster is founded.
    #[must_use]
    pub fn reasoning_key(&self, provider: &Name, upstream_model: &str) -> Option<[u8; 16]> {
        let parts = [provider.as_str().as_bytes(), upstream_model.as_bytes()];
        Some(self.foundation.as_ref()?.pepper.code(b"reasoning", &parts))
    }

    /// Returns the tag that identifies a key's owner in a provider account that all clients share. Only this
    /// cluster can compute it.
    #[must_use]
    pub fn mark_of(&self, key: &ApiKey) -> Option<String> {
        self.marks_of(key).next()
    }

    /// Returns the tag for a key's new objects, followed by the tags of earlier objects that its owner still
    /// owns.
    pub fn marks_of<'a>(&'a self, key: &'a ApiKey) -> impl Iterator<Item = String> + 'a {
        self.deposit_owners(key).filter_map(|owner| self.code(&[b"mark", owner.as_bytes()]))
    }

    /// Returns the owner of a key's new objects, followed by the same tenant as it was before it had a
    /// parent.
    ///
    /// The owner is a lineage, so a tenant that is recreated or moved does not get these objects. Before
    /// level 4, the owner was the bare name. A tenant in `heirs` keeps that name as long as it does not move.
    fn deposit_owners<'a>(&'a self, key: &'a ApiKey) -> impl Iterator<Item = String> + 'a {
        let all = self.tenants_of(&key.spec.owner);
        let own = if key.spec.owner.team.is_some() { Tenants { user: None, ..all } } else { all };
        let (has_user, has_inner) = (own.user.is_some(), own.team.is_some() || own.user.is_some());
        let earlier = [
            (has_inner && own.organisation.is_some(), Tenants { organisation: None, ..own }),
            (has_user && own.team.is_some(), Tenants { team: None, ..own }),
            (has_user && own.team.is_some() && own.organisation.is_some(), own.only_user()),
        ];
        let earlier = earlier.into_iter().filter(|(applies, _)| *applies && self.tenancy.is_some());
        [own].into_iter().chain(earlier.map(|(_, tenants)| tenants)).map(|tenants| {
            match (&self.tenancy, tenants.lineage()) {
                (Some(_), lineage) if lineage.is_empty() => format!("key:{}", key.id),
                (Some(tables), lineage) if !tables.heirs.contains(&lineage) => lineage,
                (Some(_) | None, _) => owner_name(key),
            }
        })
    }

    fn code_of(&self, deposit: &Deposit, owner: &str) -> Option<String> {
        let Deposit { kind, provider, id } = deposit;
        self.code(&[kind.prefix().as_bytes(), provider.as_str().as_bytes(), id.as_bytes(), owner.as_bytes()])
    }

    fn code(&self, parts: &[&[u8]]) -> Option<String> {
        let code = self.foundation.as_ref()?.pepper.code(DOMAIN, parts);
        let mut digits = String::with_capacity(CODE_DIGITS);
        for half in code.as_chunks::<8>().0 {
            base62::push(&mut digits, u64::from_be_bytes(*half), CODE_DIGITS / 2);
        }
        Some(digits)
    }
}

/// Returns the bare name of the owner of a key's objects.
///
/// The owner is the key's team, so that keys can be replaced and services can share objects. Without a team,
/// it is the user, the organisation or the key itself, in that order.
fn owner_name(key: &ApiKey) -> String {
    let owner = &key.spec.owner;
    match (&owner.team, &owner.user, &owner.organisation) {
        (Some(team), _, _) => format!("team:{team}"),
        (None, Some(user), _) => format!("user:{user}"),
        (None, None, Some(organisation)) => format!("org:{organisation}"),
        (None, None, None) => format!("key:{}", key.id),
    }
}

/// Escapes text for use in a URL. Every byte but a letter, digit, dot or hyphen becomes `_` and two hex
/// digits.
fn escape(text: &str, into: &mut String) {
    const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-') {
            into.push(char::from(byte));
        } else {
            into.push('_');
            into.extend([byte >> 4, byte & 15].map(|digit| char::from(DIGITS[usize::from(digit)])));
        }
    }
}

fn unescape(text: &str) -> Option<String> {
    let mut parts = text.split('_');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_fixtures::{apply, create_key, founded, owned_by};
    use crate::{KeySpec, Role};
    use proptest::prelude::*;
    use quorate_domain::KeyId;

    const KINDS: [DepositKind; 4] =
        [DepositKind::Response, DepositKind::File, DepositKind::Requests, DepositKind::Batch];

    fn deposit(kind: DepositKind, id: &str) -> Deposit {
        Deposit { kind, provider: "eu/openai".parse().unwrap(), id: id.to_owned() }
    }

    /// Returns a catalogue and one key for each spec. Only the returned keys have the specs' owners.
    fn with_keys<const N: usize>(specs: [KeySpec; N]) -> (Catalog, [ApiKey; N]) {
        let mut catalog = founded();
        for (id, spec) in (5..).zip(&specs) {
            let spec = KeySpec { label: spec.label.clone(), ..KeySpec::default() };
            apply(&mut catalog, [create_key(id, Role::Client, spec)]).unwrap();
        }
        let mut ids = 5..;
        let keys = specs.map(|spec| {
            let key = catalog.key(KeyId::new(ids.next().unwrap())).unwrap();
            ApiKey { spec, ..(*key).clone() }
        });
        (catalog, keys)
    }

    #[test]
    fn the_shape_of_an_id_never_changes() {
        let (catalog, [key]) = with_keys([KeySpec::default()]);
        let sealed = catalog.seal(&deposit(DepositKind::Response, "resp_0a-b"), &key).unwrap();
        expect_test::expect!["resp_9jvyQ6wC6T1AxmlBc6Vc0l__eu_2Fopenai__resp_5F0a-b"].assert_eq(&sealed);
    }

    #[test]
    fn what_belongs_to_a_team_is_opened_by_all_of_its_keys_and_by_no_other() {
        let red = || owned_by(None, Some("red"), Some("ann"));
        let (catalog, [one, other, stranger, ann]) = with_keys([
            red(),
            owned_by(None, Some("red"), None),
            KeySpec::default(),
            owned_by(None, None, Some("ann")),
        ]);
        for kind in KINDS {
            let deposit = deposit(kind, "id_1");
            let sealed = catalog.seal(&deposit, &one).unwrap();
            assert_eq!(catalog.open(&sealed, &other), Some(deposit));
            assert_eq!((catalog.open(&sealed, &stranger), catalog.open(&sealed, &ann)), (None, None));
        }
        assert_eq!(catalog.mark_of(&one), catalog.mark_of(&other));
        assert_ne!(catalog.mark_of(&one), catalog.mark_of(&ann));
    }

    #[test]
    fn a_providers_own_id_opens_nothing() {
        let (catalog, [key]) = with_keys([KeySpec::default()]);
        for id in ["resp_1", "file-1", "", "file-é", "batch_0000000000000000000000__p__b"] {
            assert_eq!(catalog.open(id, &key), None, "{id}");
        }
    }

    #[test]
    fn an_id_is_spelled_in_one_way() {
        let (catalog, [key]) = with_keys([KeySpec::default()]);
        let sealed = catalog.seal(&deposit(DepositKind::File, "a:b"), &key).unwrap();
        let other = sealed.replace("_3A", "_3a");
        assert_ne!(other, sealed);
        assert_eq!(catalog.open(&other, &key), None);
    }

    proptest! {
        #[test]
        fn any_id_can_be_sealed_for_an_address_and_no_character_of_it_changed(id: String, at: usize, wrong in "[0-9A-Za-z_.-]") {
            let (catalog, [key]) = with_keys([KeySpec::default()]);
            let deposit = deposit(DepositKind::File, &id);
            let sealed = catalog.seal(&deposit, &key).unwrap();
            prop_assert!(sealed.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)));
            prop_assert_eq!(catalog.open(&sealed, &key), Some(deposit));
            let (mut other, at) = (sealed.clone(), at % sealed.len());
            other.replace_range(at..=at, &wrong);
            prop_assert!(other == sealed || catalog.open(&other, &key).is_none());
        }
    }
}
