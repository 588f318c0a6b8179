//! Recognises payment cards and IBANs by their prefix, length and checksum.

use super::context::{ends_with_word, split_gap, split_run};
use super::neighbours::{continues_token, is_among_arguments, number_after, number_before};
use super::scan::{Decided, Input};

#[rustfmt::skip]
pub(super) const CARD_NAMES: &[&str] = &[
    "card", "cards", "creditcard", "cc", "pan", "credit", "debit", "visa", "mastercard", "amex", "maestro",
    "diners", "discover", "jcb", "unionpay", "karte", "kreditkarte", "carte", "tarjeta",
];
/// After these, a number is no card.
const OTHER_NAMES: &[&str] = &[
    "id", "ids", "span", "trace", "seed", "hash", "nonce", "offset", "size", "bytes", "time", "max", "min",
    "integer", "count", "counter",
];
const CARD_DIGITS_MAX: usize = 19;
/// Words can pass the checksum too, as in "IE11 log in works for ports".
const IBAN_DIGITS_MIN: usize = 6;
/// Each country of the IBAN registry with its length.
const IBAN_LENGTHS: &str = "\
    AD24AE23AL28AT20AZ28BA20BE16BG22BH22BI27BR29BY28CH21CR22CY28CZ24DE22DJ27DK18DO28EE20EG29ES24FI18FK18FO18\
    FR27GB22GE22GI23GL18GR27GT28HN28HR21HU28IE22IL23IQ23IS26IT27JO30KW30KZ20LB28LC32LI21LT20LU20LV21LY25MC27\
    MD24ME22MK19MN20MR27MT31MU30NI28NL18NO15OM23PK24PL28PS29PT25QA29RO24RS22RU33SA24SC31SD18SE24SI19SK24SM27\
    SO23ST25SV28TL23TN24TR26UA29VA22VG24XK20YE30";

/// Recognises a card in one piece, or in groups with spaces or hyphens between them.
pub(super) fn card(input: Input<'_>, at: usize, is_named: impl Fn() -> bool) -> Decided<Option<usize>> {
    let mut end = input.run(at, CARD_DIGITS_MAX + 1, |byte| byte.is_ascii_digit())?;
    let is_grouped = end - at == 4;
    if !(is_grouped || end - at >= 12) {
        return Ok(None);
    }
    let (mut separator, mut longest) = (None, None);
    // The longest valid number wins, so a security code after it is no obstacle.
    loop {
        let digits =
            || input.text[at..end].bytes().filter(u8::is_ascii_digit).map(|byte| u32::from(byte - b'0'));
        let (count, next) = (digits().count(), input.byte(end)?);
        if count > CARD_DIGITS_MAX {
            return Ok(longest);
        }
        let goes_on = next.is_ascii_alphanumeric() || (next == b'.' && input.byte(end + 1)?.is_ascii_digit());
        let prefix = digits().take(4).fold(0, |prefix, digit| prefix * 10 + digit);
        if !goes_on
            && is_issued(prefix, count)
            && passes_luhn(digits())
            && (is_named() || (is_common(prefix, count, is_grouped) && stands_alone(input, at, end)?))
        {
            longest = Some(end);
        }
        let is_same = |(kind, _): &(u8, usize)| is_grouped && *separator.get_or_insert(*kind) == *kind;
        let Some((_, start)) = input.separator(end)?.filter(is_same) else { return Ok(longest) };
        let group_end = input.run(start, 7, |byte| byte.is_ascii_digit())?;
        let length_min = if count < 12 { 4 } else { 1 };
        // Only the last group may be short.
        let is_last = !input.behind(end, 4).iter().all(u8::is_ascii_digit);
        if is_last || !(length_min..=6).contains(&(group_end - start)) {
            return Ok(longest);
        }
        end = group_end;
    }
}

/// Returns whether a card needs no name. One in ten ids of any length passes the checksum too.
const fn is_common(prefix: u32, length: usize, is_grouped: bool) -> bool {
    match length {
        14 | 19 => is_grouped,
        15 => matches!(prefix, 3400..=3799),
        16 => is_grouped || matches!(prefix, 2200..=2720 | 3528..=3589 | 4000..=5599 | 6011 | 6200..=6599),
        _ => false,
    }
}

/// Returns whether a number is no part of an identifier, a formula or a row of like numbers.
fn stands_alone(input: Input<'_>, at: usize, end: usize) -> Decided<bool> {
    let first_group = input.run(at, CARD_DIGITS_MAX, |byte| byte.is_ascii_digit())? - at;
    let (words, gap) = split_gap(input.behind(at, 24));
    let is_joined = matches!(gap, [.., b'_' | b'.'] | [.., b' '..=b'~', b'-' | b'/'] | b"-")
        || (matches!(input.byte(end)?, b'-' | b'_') && input.byte(end + 1)?.is_ascii_alphanumeric());
    if first_group == 4 {
        // A date, an expiry or a second card may be beside it.
        let (before, after) = (number_before(input, at), number_after(input, end)?);
        let earlier = if before > 0 { number_before(input, at - before - 1) } else { 0 };
        let is_in_row = matches!((earlier, before, after), (1.., 1.., 1..) | (4, 4, _) | (_, 4, 4));
        return Ok(!is_joined && (!is_in_row || follows_card(input, at)));
    }
    let is_other =
        ends_with_word(words, OTHER_NAMES) && gap.trim_prefix(b"64").iter().all(|it| b" \"':=".contains(it));
    // In a list of cards, the neighbours pass the checksum too.
    let is_gap = |byte: u8| b" ,\r\n".contains(&byte);
    let is_constant =
        |it: &[u8]| it.len() >= 15 && !passes_luhn(it.iter().map(|byte| u32::from(byte - b'0')));
    let previous = split_run(split_run(input.behind(at, 64), is_gap).0, |byte| byte.is_ascii_digit()).1;
    let start = input.run(end, 40, is_gap)?;
    let next =
        &input.text.as_bytes()[start..input.run(start, CARD_DIGITS_MAX + 1, |byte| byte.is_ascii_digit())?];
    Ok(!is_joined
        && !is_other
        && !is_constant(previous)
        && !is_constant(next)
        && !is_among_arguments(input, at, end)?)
}

/// Returns whether four groups of four digits with a valid checksum come just before a position.
fn follows_card(input: Input<'_>, at: usize) -> bool {
    let before = input.behind(at, "0000 0000 0000 0000 ".len());
    let digits = || before.iter().filter(|byte| byte.is_ascii_digit()).map(|byte| u32::from(byte - b'0'));
    digits().count() == 16 && before.chunks(5).all(|group| group.ends_with(b" ")) && passes_luhn(digits())
}

/// Checks whether a network issues numbers of this length that start with these four digits.
const fn is_issued(prefix: u32, length: usize) -> bool {
    match prefix {
        // Visa
        4000..=4999 => matches!(length, 13 | 16 | 19),
        // Mir, Mastercard, RuPay and Troy
        2200..=2204 | 2221..=2720 | 5100..=5599 | 8100..=8299 | 9792 => length == 16,
        // American Express, and JCB's older ranges
        3400..=3499 | 3700..=3799 | 1800 | 2131 => length == 15,
        // Diners Club
        3000..=3059 | 3095 | 3600..=3699 | 3800..=3999 => matches!(length, 14 | 16),
        // JCB
        3500..=3599 => length >= 16,
        // Maestro, Discover and UnionPay
        5000..=5099 | 5600..=6999 => length >= 12,
        _ => false,
    }
}

pub(super) fn passes_luhn(digits: impl DoubleEndedIterator<Item = u32>) -> bool {
    let weigh =
        |(place, digit): (usize, u32)| if place % 2 == 0 { digit } else { digit * 2 / 10 + digit * 2 % 10 };
    digits.rev().enumerate().map(weigh).sum::<u32>() % 10 == 0
}

/// Recognises an IBAN in either case, with or without spaces.
pub(super) fn iban(input: Input<'_>, at: usize) -> Decided<Option<usize>> {
    let is_shaped = input.byte(at + 1)?.is_ascii_alphabetic()
        && input.run(at + 2, 2, |it| it.is_ascii_digit())? == at + 4;
    if !is_shaped || continues_token(input, at) {
        return Ok(None);
    }
    let (country, countries) =
        (&input.text.as_bytes()[at..at + 2], IBAN_LENGTHS.as_bytes().as_chunks::<4>().0);
    let Some([.., tens, ones]) = countries.iter().find(|entry| entry[..2].eq_ignore_ascii_case(country))
    else {
        return Ok(None);
    };
    let mut end = at + 4;
    for _ in 4..(tens - b'0') * 10 + (ones - b'0') {
        end = input.separator(end)?.map_or(end, |(_, next)| next);
        if !input.byte(end)?.is_ascii_alphanumeric() {
            return Ok(None);
        }
        end += 1;
    }
    // A hash may begin like a Belgian or a German IBAN, which have only digits after that.
    let text = &input.text.as_bytes()[at..end];
    if text.iter().all(|it| it.is_ascii_hexdigit() || b" -".contains(it))
        && text[2..].iter().any(u8::is_ascii_alphabetic)
    {
        return Ok(None);
    }
    if text.iter().filter(|it| it.is_ascii_digit()).count() < IBAN_DIGITS_MIN {
        return Ok(None);
    }
    let rotated = input.text[at + 4..end].chars().chain(input.text[at..at + 4].chars());
    let append = |rest: u32, value: u32| (rest * if value < 10 { 10 } else { 100 } + value) % 97;
    let is_valid = rotated.filter_map(|character| character.to_digit(36)).fold(0, append) == 1
        && ("02"..="98").contains(&&input.text[at + 2..at + 4]);
    Ok((is_valid && !input.byte(end)?.is_ascii_alphanumeric()).then_some(end))
}
