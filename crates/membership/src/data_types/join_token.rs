//! Join tokens: the text that a new node presents, and the record that the cluster keeps of each (M5).

use crate::data_types::data_dir_root_cert_and_recovery_ids::hex;
use crate::{Rejection, RootId};
use quorate_domain::{ClusterId, LogTime, Secret};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fmt;
use subtle::ConstantTimeEq;

/// The most tokens that may exist at once. Expired ones are deleted to make room.
const TOKENS_MAX: usize = 256;
const VERSION: &str = "qj1";
const SEEDS_MAX: usize = 16;

/// The public part of a join token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TokenId(u64);

impl TokenId {
    /// Wraps a number.
    #[must_use]
    pub const fn new(value: u64) -> Self {
        Self(value)
    }
}

impl fmt::Display for TokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl std::str::FromStr for TokenId {
    type Err = TokenError;

    fn from_str(text: &str) -> Result<Self, TokenError> {
        number(text).map(Self).ok_or(TokenError::Part("id"))
    }
}

/// A complete join token, as a joining node holds it: `qj1.CLUSTER.PINS.ID.SECRET.SEEDS`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinToken {
    /// The cluster to join.
    pub cluster: ClusterId,
    /// The roots that the joining node should trust, the newest last. A token made during a rotation has two.
    pub roots: Vec<RootId>,
    /// The token's public id.
    pub id: TokenId,
    /// The secret that proves possession of the token.
    pub secret: Secret<[u8; 32]>,
    /// Peer addresses of members.
    pub seeds: Vec<String>,
}

/// The reason why a text is not a join token. It never includes the text, which may hold the secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The text does not have the form of a join token.
    #[error("this is not a join token: a token begins with {VERSION}. and has six parts separated by dots")]
    Foreign,
    /// The named part of the token is invalid.
    #[error("the {0} of the join token is invalid: the token was truncated or altered")]
    Part(&'static str),
}

impl JoinToken {
    /// Parses a token.
    ///
    /// # Errors
    /// The text is not a valid token. The error does not repeat the text.
    pub fn parse(text: &str) -> Result<Self, TokenError> {
        let parts: Vec<&str> = text.trim().splitn(6, '.').collect();
        let [VERSION, cluster, roots, id, secret, seeds] = parts[..] else { return Err(TokenError::Foreign) };
        let seeds: Vec<String> = seeds.split(',').map(str::to_owned).collect();
        if seeds.len() > SEEDS_MAX || !seeds.iter().all(|seed| is_address(seed)) {
            return Err(TokenError::Part("list of seeds"));
        }
        let roots = roots.split(',').map(|root| bytes(root).map(RootId::new));
        Ok(Self {
            cluster: number(cluster).map(ClusterId::new).ok_or(TokenError::Part("cluster"))?,
            roots: roots.collect::<Option<_>>().ok_or(TokenError::Part("pin"))?,
            id: id.parse()?,
            secret: bytes(secret).map(Secret::new).ok_or(TokenError::Part("secret"))?,
            seeds,
        })
    }

    /// Returns the token's text. It includes the secret, so any holder can join the cluster.
    #[must_use]
    pub fn expose(&self) -> String {
        let secret = hex(self.secret.expose());
        let Self { cluster, roots, id, seeds, .. } = self;
        let roots: Vec<String> = roots.iter().map(ToString::to_string).collect();
        format!("{VERSION}.{:016x}.{}.{id}.{secret}.{}", cluster.get(), roots.join(","), seeds.join(","))
    }

    /// Returns the SHA-256 of the secret, which the cluster stores in its place.
    #[must_use]
    pub fn digest(&self) -> [u8; 32] {
        digest(self.secret.expose())
    }
}

/// A join token to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewToken {
    /// Its id, drawn at random.
    pub token: TokenId,
    /// The SHA-256 of its secret.
    pub digest: [u8; 32],
    /// Its expiry time.
    pub until: LogTime,
    /// How many nodes it may admit.
    pub uses: u32,
    /// The actor that created it.
    pub actor: String,
    /// The newest root that the token pins. The token is withdrawn when a rotation retires that root.
    pub root: RootId,
}

/// The cluster's record of a join token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    digest: [u8; 32],
    /// Its expiry time.
    pub until: LogTime,
    /// How many more nodes it may admit.
    pub uses_left: u32,
    /// Its creation time.
    pub since: LogTime,
    /// The actor that created it.
    pub actor: String,
    root: RootId,
}

/// The cluster's join tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tokens(BTreeMap<TokenId, Token>);

impl Tokens {
    /// Returns all tokens, including expired and used-up ones.
    pub fn iter(&self) -> impl Iterator<Item = (TokenId, &Token)> {
        self.0.iter().map(|(id, token)| (*id, token))
    }

    /// Returns whether `secret` belongs to the token `id`. The comparison takes constant time.
    #[must_use]
    pub fn is_secret(&self, id: TokenId, secret: &Secret<[u8; 32]>) -> bool {
        let shown = digest(secret.expose());
        self.0.get(&id).is_some_and(|token| bool::from(token.digest.ct_eq(&shown)))
    }

    pub(crate) fn create(&mut self, at: LogTime, new: NewToken) -> Result<(), Rejection> {
        let NewToken { token, digest, until, uses, actor, root } = new;
        // This is a retry whose first response was lost. It must not restore the uses (M5).
        if self.0.get(&token).is_some_and(|known| known.digest == digest) {
            return Ok(());
        }
        self.0.retain(|_, token| token.until > at);
        if self.0.len() >= TOKENS_MAX {
            return Err(Rejection::TooManyTokens(u32::try_from(TOKENS_MAX).unwrap_or(u32::MAX)));
        }
        self.0.insert(token, Token { digest, until, uses_left: uses, since: at, actor, root });
        Ok(())
    }

    pub(crate) fn withdraw(&mut self, id: TokenId) -> Result<(), Rejection> {
        self.0.remove(&id).map(drop).ok_or(Rejection::TokenUnknown)
    }

    /// Withdraws every token that was made for another root. A holder of the retired root's key could pose as
    /// the cluster to joining nodes, and then use the secrets that they present.
    pub(crate) fn retain_for_root(&mut self, root: RootId) {
        self.0.retain(|_, token| token.root == root);
    }

    /// Checks that a token exists and has not expired (M5). [`Tokens::spend`] also takes a use.
    pub(crate) fn check(&self, at: LogTime, id: TokenId) -> Result<(), Rejection> {
        match self.0.get(&id) {
            None => Err(Rejection::TokenUnknown),
            Some(token) if token.until <= at => Err(Rejection::TokenExpired),
            Some(_) => Ok(()),
        }
    }

    /// Takes one use of a valid token, and fails if none is left (M5).
    pub(crate) fn spend(&mut self, at: LogTime, id: TokenId) -> Result<(), Rejection> {
        self.check(at, id)?;
        let token = self.0.get_mut(&id).ok_or(Rejection::TokenUnknown)?;
        token.uses_left = token.uses_left.checked_sub(1).ok_or(Rejection::TokenUsedUp)?;
        Ok(())
    }
}

fn digest(secret: &[u8; 32]) -> [u8; 32] {
    Sha256::digest(secret).into()
}

fn is_address(text: &str) -> bool {
    let (host, port) = text.rsplit_once(':').unwrap_or(("", ""));
    !host.is_empty() && !host.contains(char::is_whitespace) && port.parse::<u16>().is_ok_and(|port| port != 0)
}

fn number(text: &str) -> Option<u64> {
    let fits = text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    fits.then(|| u64::from_str_radix(text, 16).ok()).flatten()
}

fn bytes(text: &str) -> Option<[u8; 32]> {
    let digits = text.as_bytes();
    if digits.len() != 64 || !digits.iter().all(u8::is_ascii_hexdigit) {
        return None;
    }
    let mut read = [0; 32];
    for (byte, pair) in read.iter_mut().zip(digits.chunks(2)) {
        *byte = u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok()?;
    }
    Some(read)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> JoinToken {
        JoinToken {
            cluster: ClusterId::new(0xC1),
            roots: vec![RootId::new([7; 32]), RootId::new([8; 32])],
            id: TokenId::new(3),
            secret: Secret::new([9; 32]),
            seeds: vec!["10.0.0.1:7000".to_owned(), "[::1]:7000".to_owned()],
        }
    }

    #[test]
    fn a_token_round_trips_and_debug_hides_its_secret() {
        let text = token().expose();
        assert_eq!(JoinToken::parse(&format!(" {text}\n")), Ok(token()));
        assert!(!format!("{:?}", token()).contains("9, 9"));
    }

    #[test]
    fn a_parse_error_names_the_invalid_part() {
        let text = token().expose();
        let failed = |text: &str| JoinToken::parse(text).unwrap_err();
        assert_eq!(failed("qk_0123"), TokenError::Foreign);
        assert_eq!(failed(""), TokenError::Foreign);
        assert_eq!(failed(&text.replace("qj1.", "qj1.0")), TokenError::Part("cluster"));
        assert_eq!(failed(&text.replace(&"09".repeat(32), &"09".repeat(31))), TokenError::Part("secret"));
        assert_eq!(failed(&text.replace(&"07".repeat(32), &"0g".repeat(32))), TokenError::Part("pin"));
        assert_eq!(failed(&text[..text.len() - 5]), TokenError::Part("list of seeds"));
        assert_eq!(failed(&text.replace("10.0.0.1:7000", "10.0.0.1")), TokenError::Part("list of seeds"));
    }

    #[test]
    fn a_token_admits_a_limited_number_of_nodes_until_it_expires() {
        let at = LogTime::from_millis;
        let mut tokens = Tokens::default();
        let new = |id, until| NewToken {
            token: TokenId::new(id),
            digest: token().digest(),
            until: at(until),
            uses: 2,
            actor: "ann".to_owned(),
            root: RootId::new([7; 32]),
        };
        tokens.create(at(0), new(3, 10)).unwrap();
        assert!(tokens.is_secret(TokenId::new(3), &Secret::new([9; 32])));
        assert!(!tokens.is_secret(TokenId::new(3), &Secret::new([8; 32])));
        assert!(!tokens.is_secret(TokenId::new(4), &Secret::new([9; 32])));
        tokens.spend(at(1), TokenId::new(3)).unwrap();
        tokens.create(at(1), new(3, 10)).unwrap();
        tokens.spend(at(9), TokenId::new(3)).unwrap();
        assert_eq!(
            tokens.spend(at(9), TokenId::new(3)),
            Err(Rejection::TokenUsedUp),
            "M5: both uses are spent"
        );
        assert_eq!(tokens.spend(at(10), TokenId::new(3)), Err(Rejection::TokenExpired));
        tokens.create(at(10), new(4, 20)).unwrap();
        assert_eq!(tokens.spend(at(10), TokenId::new(3)), Err(Rejection::TokenUnknown), "it made room");
        tokens.withdraw(TokenId::new(4)).unwrap();
        assert_eq!(tokens.withdraw(TokenId::new(4)), Err(Rejection::TokenUnknown));
    }
}
