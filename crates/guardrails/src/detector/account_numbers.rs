//! Recognises payment cards and IBANs by their prefix, length and checksum.

use super::scan::{Decided, Input};

const CARD_DIGITS_MAX: usize = 19;
/// Each country of the IBAN registry with its length.
const IBAN_LENGTHS: &str = "\
    AD24AE23AL28AT20AZ28BA20BE16BG22BH22BI27BR29BY28CH21CR22CY28CZ24DE22DJ27DK18DO28EE20EG29ES24FI18FK18FO18\
    FR27GB22GE22GI23GL18GR27GT28HN28HR21HU28IE22IL23IQ23IS26IT27JO30KW30KZ20LB28LC32LI21LT20LU20LV21LY25MC27\
    MD24ME22MK19MN20MR27MT31MU30NI28NL18NO15OM23PK24PL28PS29PT25QA29RO24RS22RU33SA24SC31SD18SE24SI19SK24SM27\
    SO23ST25SV28TL23TN24TR26UA29VA22VG24XK20YE30";

/// Recognises a card in one piece, or in groups with spaces or hyphens between them.
pub(super) fn card(input: Input<'_>, at: usize) -> Decided<Option<usize>> {
    let is_fraction = input.before(at, 1) == b'.' && input.before(at, 2).is_ascii_digit();
    let mut end = input.run(at, CARD_DIGITS_MAX + 1, |byte| byte.is_ascii_digit())?;
    let is_grouped = end - at == 4;
    if is_fraction || !(is_grouped || end - at >= 12) {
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
        // The last group of a UUID has twelve characters.
        let ends_id = count == 12 && input.before(at, 1) == b'-';
        let prefix = digits().take(4).fold(0, |prefix, digit| prefix * 10 + digit);
        if !goes_on && !ends_id && is_issued(prefix, count) && passes_luhn(digits()) {
            longest = Some(end);
        }
        let is_same = |(kind, _): &(u8, usize)| is_grouped && *separator.get_or_insert(*kind) == *kind;
        let Some((_, start)) = input.separator(end)?.filter(is_same) else { return Ok(longest) };
        let group_end = input.run(start, 7, |byte| byte.is_ascii_digit())?;
        let length_min = if count < 12 { 4 } else { 1 };
        if !(length_min..=6).contains(&(group_end - start)) {
            return Ok(longest);
        }
        end = group_end;
    }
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

fn passes_luhn(digits: impl DoubleEndedIterator<Item = u32>) -> bool {
    let weigh =
        |(place, digit): (usize, u32)| if place % 2 == 0 { digit } else { digit * 2 / 10 + digit * 2 % 10 };
    digits.rev().enumerate().map(weigh).sum::<u32>() % 10 == 0
}

/// Recognises an IBAN in either case, with or without spaces.
pub(super) fn iban(input: Input<'_>, at: usize) -> Decided<Option<usize>> {
    let is_shaped = input.byte(at + 1)?.is_ascii_alphabetic()
        && input.run(at + 2, 2, |it| it.is_ascii_digit())? == at + 4;
    if !is_shaped {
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
    let rotated = input.text[at + 4..end].chars().chain(input.text[at..at + 4].chars());
    let append = |rest: u32, value: u32| (rest * if value < 10 { 10 } else { 100 } + value) % 97;
    let is_valid = rotated.filter_map(|character| character.to_digit(36)).fold(0, append) == 1;
    Ok((is_valid && !input.byte(end)?.is_ascii_alphanumeric()).then_some(end))
}
