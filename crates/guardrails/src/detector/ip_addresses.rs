//! Recognises IP addresses. Loopback and unspecified addresses identify no machine, and are left alone.

use super::scan::{Decided, Input};
use core::net::{Ipv4Addr, Ipv6Addr};

const VERSION_6_BYTES_MAX: usize = 45;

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
    let is_part_of_more = (input.before(at, 1) == b'.' && input.before(at, 2).is_ascii_digit())
        || next.is_ascii_alphanumeric()
        || (next == b'.' && input.byte(end + 1)?.is_ascii_digit());
    let address = input.text[at..end].parse::<Ipv4Addr>().ok();
    Ok(address.filter(|it| !is_part_of_more && !it.is_loopback() && !it.is_unspecified()).map(|_| end))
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
    let is_address = text.contains(|it: char| it.is_ascii_digit()) && text.parse::<Ipv6Addr>().is_ok();
    Ok((is_address && !input.byte(at + text.len())?.is_ascii_alphanumeric()).then_some(at + text.len()))
}
