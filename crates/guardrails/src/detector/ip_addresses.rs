//! Recognises the IP addresses of machines. Networks, masks, loopback and multicast are left alone.

use super::context::{ends_with_word, has_word, split_gap, split_run};
use super::scan::{Decided, Input};
use core::net::{Ipv4Addr, Ipv6Addr};

const VERSION_6_BYTES_MAX: usize = 45;
const CONTEXT_BYTES: usize = 40;
const DRAWING_BYTES: usize = 160;
const DRAWING_FRACTIONS_MIN: usize = 8;
/// After these, four numbers are no address.
#[rustfmt::skip]
const NUMBERING_WORDS: &[&str] = &[
    "version", "versions", "ver", "v", "build", "revision", "rev", "firmware", "kernel", "section",
    "sections", "chapter", "clause", "oid", "object identifier",
];
/// After these, they are one even if they look like a version.
#[rustfmt::skip]
const NETWORK_WORDS: &[&str] = &[
    "ip", "ips", "ipv", "addr", "address", "addresses", "host", "hostname", "rhost", "dns", "nameserver",
    "resolver", "gateway", "proxy", "peer", "remote", "inet", "ping", "ssh", "forwarded", "connected",
    "connection", "login", "client", "request from",
];

pub(super) fn version_4(input: Input<'_>, at: usize) -> Decided<Option<usize>> {
    let mut end = at;
    for part in 0..4 {
        let start = if part == 0 { at } else { end + 1 };
        if part > 0 && input.byte(end)? != b'.' {
            return Ok(None);
        }
        end = input.run(start, 3, |byte| byte.is_ascii_digit())?;
        if end == start {
            return Ok(None);
        }
    }
    let next = input.byte(end)?;
    let is_part_of_more = (input.before(at, 1) == b'.' && input.before(at, 2).is_ascii_alphanumeric())
        || next.is_ascii_alphanumeric()
        || (next == b'.' && input.byte(end + 1)?.is_ascii_digit());
    let Ok(address) = input.text[at..end].parse::<Ipv4Addr>() else { return Ok(None) };
    let is_machine = match address.octets() {
        [0 | 127 | 224..=255, ..] | [169, 254, ..] | [.., 0, 0] | [.., 255, 255] => false,
        [.., 0] => next != b'/',
        _ => true,
    };
    Ok((is_machine && !is_part_of_more && !is_numbering(input, at, end, address)?).then_some(end))
}

/// Returns whether four numbers are rather a version, a section of a document or an OID.
fn is_numbering(input: Input<'_>, at: usize, end: usize, address: Ipv4Addr) -> Decided<bool> {
    let line = split_run(input.behind(at, CONTEXT_BYTES), |byte| byte != b'\n').1;
    // The target of a link says nothing about its text.
    let line = memchr::memmem::rfind(line, b"\">").map_or(line, |tag_end| &line[tag_end + 1..]);
    let (words, gap) = split_gap(line);
    let next = input.byte(end)?;
    if gap.ends_with(b"://") || (next == b':' && input.byte(end + 1)?.is_ascii_digit()) {
        return Ok(false);
    }
    if ends_with_word(words, NUMBERING_WORDS) && !gap.iter().any(|it| it.is_ascii_digit() || *it == b',') {
        return Ok(true);
    }
    // A heading, or its anchor.
    let is_heading = matches!(line, [.., b'>' | b'"'] | [.., b'#', b' '])
        && next == b'.'
        && matches!(input.char(end + 1)?, ' ' | '\u{a0}')
        && address.octets()[1..].iter().all(|it| *it <= 31);
    if is_heading || (gap == b"-" && ends_with_word(words, &["id"])) {
        return Ok(true);
    }
    let looks_like_one = match address.octets() {
        // The attributes of X.500, some of which are called addresses.
        [2, 5, 4, _] => return Ok(true),
        // `name-10.2.3.4`, `name==10.2.3.4` and `name@10.2.3.4-beta`
        [0..=171, ..]
            if matches!(gap, b"-" | b"_" | b"==" | b">=" | b"~=")
                || (gap.ends_with(b"@") && next == b'-') =>
        {
            true
        }
        _ if address.is_private() || address.is_documentation() => false,
        _ if is_drawing(line) || ends_in_long_drawing(input.behind(at, DRAWING_BYTES)) => true,
        [8, 8, 8 | 4, 8 | 4] => false,
        // These are less than 1 % of all addresses.
        [0..=31, 0..=20, 0..=31, _] | [0..=31, 0..=20, _, 0] | [0..=2, 0..=39, ..] | [0..=9, _, 0..=3, _] => {
            true
        }
        // `Chrome/99.0.1.2`
        [_, minor, patch, _] => minor.min(patch) <= 9 && gap == b"/",
    };
    let is_networking =
        || has_word(line, NETWORK_WORDS) && !has_word(line, &["rfc", "spec", "specs", "section"]);
    // An access log begins with the address, and sshd names a port.
    Ok(looks_like_one
        && !is_networking()
        && !input.starts_with(end, " - - ")?
        && !input.starts_with(end, " port ")?)
}

fn is_drawing_byte(byte: u8) -> bool {
    b"0123456789 ,.-achlmqstvz".contains(&byte.to_ascii_lowercase())
}

/// Returns whether a text ends with many fractions, some of them joined by a minus sign, unlike a log's.
fn ends_in_long_drawing(text: &[u8]) -> bool {
    let path = split_run(text, is_drawing_byte).1;
    let is_fraction = |number: &[u8]| memchr::memchr_iter(b'.', number).count() == 1;
    let numbers = path.split(|it| !it.is_ascii_digit() && *it != b'.');
    numbers.filter(|it| is_fraction(it)).count() >= DRAWING_FRACTIONS_MIN
        && path
            .split(|it| *it == b' ')
            .any(|word| word.split(|it| *it == b'-').filter(|it| is_fraction(it)).count() > 1)
}

/// Returns whether a text is a part of an SVG path, where `4.25.5.75` is three numbers.
fn is_drawing(text: &[u8]) -> bool {
    text.iter().copied().all(is_drawing_byte)
        && text.windows(3).any(|it| {
            matches!(
                it,
                [b' ' | b'-', b'.', b'0'..=b'9'] | [b'0'..=b'9', b'c' | b'h' | b'l' | b'v', b'-' | b'.']
            )
        })
}

/// Every routable address starts with four hexadecimal digits, unlike a slice such as `1::2`.
pub(super) fn version_6(input: Input<'_>, at: usize) -> Decided<Option<usize>> {
    if input.run(at, 4, |byte| byte.is_ascii_hexdigit())? < at + 4 || input.byte(at + 4)? != b':' {
        return Ok(None);
    }
    let end = input
        .run(at, VERSION_6_BYTES_MAX + 1, |byte| byte.is_ascii_hexdigit() || matches!(byte, b':' | b'.'))?;
    let text = input.text[at..end].trim_end_matches('.');
    let text = text.strip_suffix(':').filter(|rest| !rest.ends_with(':')).unwrap_or(text);
    let is_machine = |address: Ipv6Addr| match address.segments()[0] {
        // Global, unique local and link-local.
        0x2001..=0x2fff | 0xfc00..=0xfdff | 0xfe80 => true,
        0 | 0xff00.. => false,
        // `f128::add` is a path.
        _ => !text.contains("::"),
    };
    let ends_fingerprint =
        matches!(input.behind(at, 6), [b':', group @ .., b':'] if group.iter().all(u8::is_ascii_hexdigit));
    let is_address = !text.ends_with("::") && !ends_fingerprint && text.parse().is_ok_and(is_machine);
    Ok((is_address && !input.byte(at + text.len())?.is_ascii_alphanumeric()).then_some(at + text.len()))
}
