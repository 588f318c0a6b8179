//! Recognises national identification numbers.
//!
//! One random number in ten passes a check digit. So an id counts only in a layout that little else has, or
//! after its name.

use super::account_numbers::passes_luhn;
use super::neighbours::{goes_on, number_after, number_before};
use super::scan::{Decided, Input};

const LENGTH_MAX: usize = 18;

/// One kind of id.
pub(super) struct NationalId {
    /// Also its name in `entities`, which is Presidio's where Presidio has one.
    pub(super) label: &'static str,
    pub(super) names: &'static [&'static str],
    /// How it is printed: `9` is a digit, `A` a letter and `?` either. After a name, any grouping counts.
    layout: &'static str,
    needs_name: bool,
    /// Checks its characters, in capitals and without separators.
    is_valid: fn(&[u8]) -> bool,
}

pub(super) static NATIONAL_IDS: [NationalId; 14] = [
    named("AU_TFN", &["tfn", "tax file"], "999 999 999", is_tfn),
    distinct("BR_CPF", &["cpf"], "999.999.999-99", is_cpf),
    named("CA_SIN", &["sin", "social insurance"], "999 999 999", is_sin),
    distinct("CN_RESIDENT_ID", &["resident id"], "99999999999999999?", is_resident_id),
    named(
        "DE_TAX_ID",
        &["idnr", "steuer id", "steuer identifikationsnummer", "tax id"],
        "99 999 999 999",
        is_idnr,
    ),
    distinct("ES_NIE", &["nie", "nif"], "A9999999A", is_nie),
    distinct("ES_NIF", &["dni", "nif"], "99999999A", is_dni),
    distinct("FR_NIR", &["nir", "insee", "sociale"], "9 99 99 9? 999 999 99", is_nir),
    named("IN_AADHAAR", &["aadhaar", "aadhar"], "9999 9999 9999", is_aadhaar),
    distinct("IT_FISCAL_CODE", &["fiscale", "fiscal code"], "AAAAAA9?A??A???A", is_fiscal_code),
    named("NL_BSN", &["bsn", "burgerservicenummer"], "999999999", is_bsn),
    named("PL_PESEL", &["pesel"], "99999999999", is_pesel),
    named("UK_NHS", &["nhs"], "999 999 9999", is_nhs),
    distinct("US_SSN", &["ssn", "ssns", "social security"], "999-99-9999", is_ssn),
];

/// Describes an id that its layout gives away.
const fn distinct(
    label: &'static str,
    names: &'static [&'static str],
    layout: &'static str,
    is_valid: fn(&[u8]) -> bool,
) -> NationalId {
    NationalId { label, names, layout, needs_name: false, is_valid }
}

/// Describes an id that looks like any other number.
const fn named(
    label: &'static str,
    names: &'static [&'static str],
    layout: &'static str,
    is_valid: fn(&[u8]) -> bool,
) -> NationalId {
    NationalId { label, names, layout, needs_name: true, is_valid }
}

impl NationalId {
    /// Returns the end of the id that starts here.
    pub(super) fn read(
        &self,
        input: Input<'_>,
        at: usize,
        is_named: impl Fn() -> bool,
    ) -> Decided<Option<usize>> {
        let (mut id, mut length, mut end) = ([0; LENGTH_MAX], 0, at);
        for class in self.layout.bytes().filter(|class| !matches!(class, b' ' | b'-' | b'.')) {
            // A space after a letter more likely ends a word.
            let may_break = length > 0
                && (id[..length].iter().any(u8::is_ascii_digit) || (length == 1 && input.byte(end)? == b'-'));
            if may_break && !input.byte(end)?.is_ascii_alphanumeric() {
                end = input.separator(end)?.map_or(end + usize::from(input.byte(end)? == b'.'), |it| it.1);
            }
            id[length] = input.byte(end)?.to_ascii_uppercase();
            if !fits(class, id[length]) {
                return Ok(None);
            }
            (length, end) = (length + 1, end + 1);
        }
        if !(self.is_valid)(&id[..length]) || goes_on(input, end)? {
            return Ok(None);
        }
        Ok((is_named() || self.is_evident(input, at, end)?).then_some(end))
    }

    fn is_evident(&self, input: Input<'_>, at: usize, end: usize) -> Decided<bool> {
        let text = &input.text[at..end];
        let has_layout = self.layout.bytes().zip(text.bytes()).all(|(class, byte)| fits(class, byte));
        // `12345678L` is a literal in C and Java, and `12345678E` is hexadecimal.
        let is_literal = text.len() == 9 && matches!(text.as_bytes(), [b'0'..=b'9', .., b'A'..=b'F' | b'L']);
        let is_in_row = text.contains(' ') && number_before(input, at) + number_after(input, end)? > 0;
        Ok(!self.needs_name && has_layout && !is_literal && !is_in_row)
    }
}

const fn fits(class: u8, byte: u8) -> bool {
    match class {
        b'9' => byte.is_ascii_digit(),
        b'A' => byte.is_ascii_uppercase(),
        b'?' => byte.is_ascii_alphanumeric(),
        _ => byte == class,
    }
}

fn digits(id: &[u8]) -> impl DoubleEndedIterator<Item = u32> {
    id.iter().map(|byte| u32::from(byte - b'0'))
}

fn number(id: &[u8]) -> u32 {
    digits(id).fold(0, |number, digit| number * 10 + digit)
}

fn weighted(id: &[u8], weights: impl IntoIterator<Item = u32>) -> u32 {
    digits(id).zip(weights).map(|(digit, weight)| digit * weight).sum()
}

fn is_day(month: u32, day: &[u8]) -> bool {
    (1..=12).contains(&month) && (1..=31).contains(&number(day))
}

/// A repeated digit passes several checksums, and is how forms show the layout.
fn is_varied(id: &[u8]) -> bool {
    id.iter().any(|byte| *byte != id[0])
}

fn is_tfn(id: &[u8]) -> bool {
    is_varied(id) && weighted(id, [1, 4, 3, 7, 5, 8, 6, 9, 10]).is_multiple_of(11)
}

fn is_cpf(id: &[u8]) -> bool {
    let check = |first_weight| weighted(id, (2..=first_weight).rev()) * 10 % 11 % 10;
    is_varied(id) && check(10) * 10 + check(11) == number(&id[9..])
}

fn is_sin(id: &[u8]) -> bool {
    !matches!(id[0], b'0' | b'8') && passes_luhn(digits(id))
}

/// Checks the province, the date of birth and ISO 7064 MOD 11-2.
fn is_resident_id(id: &[u8]) -> bool {
    let rest = digits(&id[..17]).fold(0, |rest, digit| (rest + digit) * 2 % 11);
    matches!(number(&id[..2]), 11..=15 | 21..=23 | 31..=37 | 41..=46 | 50..=54 | 61..=65 | 71 | 81..=83)
        && (1900..2050).contains(&number(&id[6..10]))
        && is_day(number(&id[10..12]), &id[12..14])
        && b"10X98765432"[rest as usize] == id[17]
}

/// Checks that exactly one digit is repeated, and ISO 7064 MOD 11,10.
fn is_idnr(id: &[u8]) -> bool {
    let product = digits(&id[..10]).fold(10, |product, digit| ((product + digit + 9) % 10 + 1) * 2 % 11);
    let is_repeated = |digit: &&u8| id[..10].iter().filter(|other| other == digit).count() > 1;
    id[0] != b'0'
        && (product + number(&id[10..])) % 10 == 1
        && matches!(id[..10].iter().filter(is_repeated).count(), 2 | 3)
}

const fn spanish_letter(number: u32) -> u8 {
    b"TRWAGMYFPDXBNJZSQVHLCKE"[number as usize % 23]
}

fn is_dni(id: &[u8]) -> bool {
    spanish_letter(number(&id[..8])) == id[8]
}

fn is_nie(id: &[u8]) -> bool {
    id[0] >= b'X' && spanish_letter(u32::from(id[0] - b'X') * 10_000_000 + number(&id[1..8])) == id[8]
}

fn is_nir(id: &[u8]) -> bool {
    let department: &[u8] = match &id[5..7] {
        // Corsica
        b"2A" => b"19",
        b"2B" => b"18",
        [_, b'A'..=b'Z'] => return false,
        other => other,
    };
    let all = digits(&id[..5]).chain(digits(department)).chain(digits(&id[7..13]));
    all.fold(0, |rest, digit| (rest * 10 + digit) % 97) + number(&id[13..]) == 97
}

/// Checks Verhoeff's digit: a product in the symmetry group of a pentagon, where 5 to 9 are the reflections.
fn is_aadhaar(id: &[u8]) -> bool {
    const PERMUTATION: [u32; 10] = [1, 5, 7, 6, 2, 8, 3, 0, 9, 4];
    let permute = |(place, digit)| (0..place % 8).fold(digit, |digit: u32, _| PERMUTATION[digit as usize]);
    let multiply = |a: u32, b: u32| (if a < 5 { a + b } else { a + 10 - b }) % 5 + (a / 5 + b / 5) % 2 * 5;
    id[0] >= b'2'
        && !id.iter().eq(id.iter().rev())
        && digits(id).rev().enumerate().map(permute).fold(0, multiply) == 0
}

fn is_fiscal_code(id: &[u8]) -> bool {
    /// What `A` to `Z`, and likewise `0` to `9`, count as in the first, third and every further odd place.
    const ODD: &[u8; 26] = b"BAFHJNPRTVCESULDGIMOQKWZYX";
    let rank = |byte: u8| usize::from(byte - if byte.is_ascii_digit() { b'0' } else { b'A' });
    let value = |place: usize| rank(if place.is_multiple_of(2) { ODD[rank(id[place])] } else { id[place] });
    // Letters replace digits where two people would get the same code.
    [7, 9, 10, 12, 13, 14].iter().all(|place| b"0123456789LMNPQRSTUV".contains(&id[*place]))
        && b"ABCDEHLMPRST".contains(&id[8])
        && (0..15).map(value).sum::<usize>() % 26 == rank(id[15])
}

fn is_bsn(id: &[u8]) -> bool {
    is_varied(id) && weighted(id, (2..=9).rev()) % 11 == number(&id[8..])
}

/// The month also encodes the century, in steps of 20.
fn is_pesel(id: &[u8]) -> bool {
    is_day(number(&id[2..4]) % 20, &id[4..6])
        && weighted(id, [1, 3, 7, 9, 1, 3, 7, 9, 1, 3, 1]).is_multiple_of(10)
}

fn is_nhs(id: &[u8]) -> bool {
    is_varied(id) && weighted(id, (1..=10).rev()).is_multiple_of(11)
}

/// It has no checksum, only ranges that are never issued.
fn is_ssn(id: &[u8]) -> bool {
    !matches!(number(&id[..3]), 0 | 666 | 900..) && number(&id[3..5]) > 0 && number(&id[5..]) > 0
}
