//! Finds credentials whose form gives them away: tokens with a vendor's prefix, private keys, passwords in URLs.

use super::scan::{Decided, Finder, Input, Match, NeedMore};
use super::secret_values::{PASSWORD, decode_base64, is_name_or_dummy, is_url_password};
use aho_corasick::{AhoCorasick, MatchKind};
use std::ops::Range;

pub(super) const AWS_KEY: &str = "AWS_KEY";
const TOKEN_BYTES_MAX: usize = 4_096;
/// Enough for an RSA key of 8,192 bits with a number before each line.
const KEY_BYTES_MAX: usize = 16 << 10;

/// What follows a prefix.
#[derive(Clone, Copy)]
enum Body {
    /// At least this many letters and digits.
    Alphanumeric(usize),
    /// At least this many letters, digits, hyphens and underscores, and not a name in lower case.
    UrlSafe(usize),
    /// The same with dots and slashes between its parts.
    Dotted(usize),
    /// The rest of an AWS access key id.
    AwsKeyId,
    /// At least this many characters of Base64.
    Base64(usize),
    JsonWebToken,
    PrivateKey,
    /// The same in Base64, as in a kubeconfig. A certificate begins alike.
    EncodedPrivateKey,
    /// `USER:PASSWORD@`.
    UrlPassword,
}

const RULES: &[(&[&str], Body, &str)] = &[
    (&["AKIA", "ASIA"], Body::AwsKeyId, AWS_KEY),
    // Bedrock's long-term and short-term keys.
    (&["ABSKQmVk", "bedrock-api-key-"], Body::Base64(40), AWS_KEY),
    (&["ghp_", "gho_", "ghu_", "ghs_", "ghr_"], Body::Alphanumeric(36), "GITHUB_TOKEN"),
    (&["github_pat_"], Body::UrlSafe(60), "GITHUB_TOKEN"),
    (&["glpat-"], Body::Dotted(20), "GITLAB_TOKEN"),
    (&["AIza"], Body::UrlSafe(35), "GOOGLE_KEY"),
    (&["GOCSPX-", "ya29."], Body::Dotted(28), "GOOGLE_KEY"),
    (&["xoxb-", "xoxp-", "xoxa-", "xoxr-", "xapp-"], Body::UrlSafe(20), "SLACK_TOKEN"),
    (&["hooks.slack.com/services/"], Body::Dotted(30), "SLACK_TOKEN"),
    (&["sk_live_", "sk_test_", "rk_live_", "whsec_"], Body::Alphanumeric(20), "STRIPE_KEY"),
    // OpenAI, Anthropic, OpenRouter and LiteLLM; Quorate; xAI; Perplexity; PyPI; Vault.
    (&["sk-", "qk_", "xai-", "pplx-", "pypi-Ag", "hvs."], Body::UrlSafe(20), "API_KEY"),
    // Hugging Face, Groq, npm, DigitalOcean and Shopify.
    (&["hf_", "gsk_", "npm_", "dop_v1_", "shpat_"], Body::Alphanumeric(32), "API_KEY"),
    // SendGrid.
    (&["SG."], Body::Dotted(60), "API_KEY"),
    (&["eyJ"], Body::JsonWebToken, "JWT"),
    (&["-----BEGIN "], Body::PrivateKey, "PRIVATE_KEY"),
    (&["LS0tLS1CRUdJTi"], Body::EncodedPrivateKey, "PRIVATE_KEY"),
    (&["://"], Body::UrlPassword, PASSWORD),
];

pub(super) struct Secrets {
    prefixes: AhoCorasick,
}

impl Secrets {
    pub(super) fn new() -> Self {
        let prefixes = AhoCorasick::builder()
            .match_kind(MatchKind::LeftmostFirst)
            .build(RULES.iter().flat_map(|it| it.0));
        Self { prefixes: prefixes.expect("the prefixes are few and short") }
    }
}

impl Finder for Secrets {
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        self.prefixes.find(&text[from..]).map(|found| from + found.start()..from + found.start() + 1)
    }

    fn lead(&self) -> usize {
        self.prefixes.max_pattern_len()
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        prefixed_secret(input, at)
    }
}

pub(super) fn labels() -> impl Iterator<Item = &'static str> {
    RULES.iter().map(|(.., label)| *label)
}

/// Returns the secret whose prefix starts here.
pub(super) fn prefixed_secret(input: Input<'_>, at: usize) -> Decided<Option<Match>> {
    let starts_word = input.starts_word(at);
    let rules = RULES.iter().filter(|it| starts_word || matches!(it.1, Body::UrlPassword | Body::PrivateKey));
    for (prefixes, body, label) in rules {
        for prefix in *prefixes {
            if input.starts_with(at, prefix)? {
                return Ok(body.read(input, at, at + prefix.len())?.map(|range| Match::new(range, label)));
            }
        }
    }
    Ok(None)
}

const fn is_url_safe(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')
}

impl Body {
    /// Returns the secret whose prefix is at `at..start`.
    fn read(self, input: Input<'_>, at: usize, start: usize) -> Decided<Option<Range<usize>>> {
        let run = |from, is_part: fn(u8) -> bool| input.run(from, TOKEN_BYTES_MAX, is_part);
        let token = |end: usize, length_min| {
            let body = input.text[start..end].trim_end_matches(['.', '/']);
            (body.len() >= length_min && !is_name_or_dummy(body)).then_some(at..start + body.len())
        };
        Ok(match self {
            Self::Alphanumeric(length) => token(run(start, |byte| byte.is_ascii_alphanumeric())?, length),
            Self::UrlSafe(length) => token(input.run(start, 512, is_url_safe)?, length),
            Self::Dotted(length) => {
                token(run(start, |byte| is_url_safe(byte) || matches!(byte, b'.' | b'/'))?, length)
            }
            Self::AwsKeyId => {
                let end = input.run(start, 17, |byte| byte.is_ascii_uppercase() || byte.is_ascii_digit())?;
                (end == start + 16).then_some(at..end)
            }
            Self::Base64(length) => {
                let end = run(start, |byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/'))?;
                let end = input.run(end, 2, |byte| byte == b'=')?;
                token(end, length).map(|_| at..end)
            }
            Self::JsonWebToken => {
                let header_end = input.run(start, 1_024, is_url_safe)?;
                if !input.starts_with(header_end, ".eyJ")? {
                    return Ok(None);
                }
                token(run(header_end, |byte| is_url_safe(byte) || byte == b'.')?, 30)
            }
            Self::PrivateKey => private_key(input, start)?.map(|end| at..end),
            Self::EncodedPrivateKey => {
                let is_part = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
                let header = decode_base64(&input.text[at..input.run(at, 56, is_part)?]).unwrap_or_default();
                if memchr::memmem::find(&header, b"PRIVATE KEY").is_none() {
                    return Ok(None);
                }
                Some(at..input.run(at, KEY_BYTES_MAX, is_part)?)
            }
            Self::UrlPassword => {
                let is_part = |byte: u8| byte.is_ascii_graphic() && !b"/@\"'<>".contains(&byte);
                let colon = input.run(start, 128, |byte| is_part(byte) && byte != b':')?;
                if input.byte(colon)? != b':' {
                    return Ok(None);
                }
                // A password may itself have an `@`. A comma begins the next address of a list.
                let first_sign = input.run(colon + 1, 256, is_part)?;
                let rest =
                    input.run(first_sign, 256, |byte| byte == b'@' || (is_part(byte) && byte != b','))?;
                let end = first_sign + input.text[first_sign..rest].rfind('@').unwrap_or(0);
                // A manual has optional parts in brackets, and a regular expression has groups.
                let is_syntax = matches!(input.before(colon, 1), b'[' | b'?');
                (input.byte(first_sign)? == b'@'
                    && !is_syntax
                    && is_url_password(&input.text[colon + 1..end]))
                .then_some(colon + 1..end)
            }
        })
    }
}

/// Returns the end of a PEM block whose type starts at `start`, if it holds a private key.
fn private_key(input: Input<'_>, start: usize) -> Decided<Option<usize>> {
    const DASHES: &str = "-----";
    let type_end = |from| input.run(from, 40, |byte| byte.is_ascii_uppercase() || byte == b' ');
    let header_end = type_end(start)?;
    if !input.text[start..header_end].contains("PRIVATE KEY") || !input.starts_with(header_end, DASHES)? {
        return Ok(None);
    }
    let (body, bytes) = (header_end + DASHES.len(), input.text.as_bytes());
    let window = &bytes[body..bytes.len().min(body + KEY_BYTES_MAX)];
    match memchr::memmem::find(window, DASHES.as_bytes()).map(|offset| body + offset) {
        Some(footer) if input.starts_with(footer, "-----END ")? => {
            // Code and manuals have the two lines with no key between them.
            if !bytes[body..footer]
                .split(|it| !it.is_ascii_alphanumeric() && !b"+/".contains(it))
                .any(|run| run.len() >= 32)
            {
                return Ok(None);
            }
            input.run(type_end(footer + DASHES.len())?, DASHES.len(), |byte| byte == b'-').map(Some)
        }
        None if window.len() < KEY_BYTES_MAX && !input.is_end => Err(NeedMore),
        // A key that is cut off is still secret.
        Some(_) | None => {
            let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=\\\r\n".contains(&byte);
            input.run(body, KEY_BYTES_MAX, is_base64).map(|end| (end > body + 32).then_some(end))
        }
    }
}
