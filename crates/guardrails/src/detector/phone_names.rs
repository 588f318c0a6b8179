//! The words for a phone number in languages other than English, which may have endings or no spaces around them.

use super::scan::{Input, is_spaced_letter};
use aho_corasick::AhoCorasick;
use std::sync::LazyLock;

const CLAUSE_BYTES_MAX: usize = 112;
/// A name counts if at most this many characters follow it.
const DISTANCE_CHARS_MAX: usize = 28;
/// The starts of words, in lower case. A space at the end marks a whole word.
#[rustfmt::skip]
const NAMES: &[&str] = &[
    // Chinese, Japanese, Korean and Thai.
    "手机", "手機", "电话", "電話", "联系方式", "聯絡方式", "座机", "传真", "傳真", "携帯", "連絡先", "ファックス", "전화",
    "휴대폰", "핸드폰", "연락처", "팩스", "โทร", "เบอร์",
    // Spanish, Portuguese, French and Italian.
    "teléfono", "telefon", "celular", "móvil", "movil ", "telemóvel", "fone ", "tfno ", "tlf ", "telf ",
    "llámame", "llamame", "téléphone", "tél ", "mon portable", "de portable", "numéro portable", "appelez-moi",
    "appelle-moi", "cellulare", "chiamami",
    // German, Dutch, and the Nordic languages.
    "handynummer", "handynr", "handy-n", "mein handy", "rufnummer", "mobilnummer", "mobilfunknummer",
    "festnetz", "mobil ", "telefoon", "mobiel", "gsm-nummer", "puhelin",
    // Polish, Turkish, Indonesian and Vietnamese.
    "komórk", "cep numara", "cep no ", "gsm no ", "telepon", "ponsel", "handphone", "nomor hp", "no hp ", "nomor wa ",
    "telp ", "điện thoại", "dien thoai", "sđt ", "sdt ", "di động",
    // Russian, Ukrainian and Greek.
    "телефон", "тел ", "мобильн", "мобільн", "моб ", "сотов", "факс", "позвони", "звоните", "τηλέφων", "κινητό",
    // Arabic, Persian, Hebrew and Hindi.
    "هاتف", "الهاتف", "جوال", "الجوال", "موبايل", "الموبايل", "تليفون", "تلفون", "تلفن", "موبایل", "טלפון", "הטלפון",
    "נייד", "फोन", "फ\u{93c}ोन", "\u{95e}ोन", "मोबाइल", "दूरभाष",
];
/// "My number" is a phone number only if nothing but a word such as "is" follows.
#[rustfmt::skip]
const OWN_NUMBERS: &[&str] = &[
    "my number", "meine nummer", "mi número", "mi numero", "meu número", "mon numéro", "mio numero", "mijn nummer",
    "mój numer", "мой номер", "numaram", "nomor saya", "số của tôi", "我的号码", "联系我", "내 번호", "제 번호", "رقمي", "मेरा नंबर",
];
const COPULA_CHARS_MAX: usize = 8;
/// These are also English adjectives, so they count only as a label.
const LABELS: &[&str] = &["handy", "portable", "gsm", "cep tel", "cel"];
/// After a name, these say that the number is another one.
#[rustfmt::skip]
const OTHER_NUMBERS: &[&str] = &[
    " id ", "imei", "订单", "訂單", "价格", "售价", "型号", "序列", "验证码", "注文", "価格", "주문", "가격", "заказ", "стоит",
    "цена", "pedido", "precio", "cuesta", "preço", "custa", "prix", "coûte", "preis", "kostet", "harga", " giá ",
];

static SEARCHER: LazyLock<AhoCorasick> =
    LazyLock::new(|| AhoCorasick::new(NAMES.iter().chain(OWN_NUMBERS)).expect("the names are few and short"));

/// Returns whether a name is in the clause that ends with the number at this position.
pub(super) fn is_named_abroad(input: Input<'_>, at: usize) -> bool {
    let text = &input.text[input.text.ceil_char_boundary(at.saturating_sub(CLAUSE_BYTES_MAX))..at];
    let words = text.trim_end_matches(|it: char| " \t\r\n\u{a0}\u{3000}\"'.:：=>-–—*(（)）?？".contains(it));
    let gap = &text[words.len()..];
    // The last title of a table does not name the first cell below it.
    if gap == "(" || (gap.contains('\n') && !gap.contains([':', '：', '=', '?', '？'])) {
        return false;
    }
    // Letters, and the marks that Hindi, Thai and Arabic put on them.
    let is_letter = |it: char| {
        it.is_alphabetic() || ('\u{300}'..'\u{1000}').contains(&it) && !it.is_numeric() && !"،؛।".contains(it)
    };
    let clause = &words[words.trim_end_matches(|it| is_letter(it) || " _-'’(（)）/".contains(it)).len()..];
    let clause = clause.to_lowercase().replace(['_', '(', ')', '/'], " ") + " ";
    let is_label = gap.contains(':') && LABELS.contains(&clause.trim());
    is_label
        || SEARCHER.find_overlapping_iter(&clause).any(|found| {
            let (before, after) = (&clause[..found.start()], &clause[found.end()..]);
            let is_inside_word =
                before.ends_with(is_spaced_letter) && clause[found.start()..].starts_with(is_spaced_letter);
            let is_own = found.pattern().as_usize() >= NAMES.len();
            let distance_max = if is_own { COPULA_CHARS_MAX } else { DISTANCE_CHARS_MAX };
            !is_inside_word
                && after.chars().count() <= distance_max
                && !OTHER_NUMBERS.iter().any(|it| after.contains(it))
        })
}
