//! The word "password" in many languages.

use super::scan::{Decided, Input};
use std::ops::Range;

/// The words that introduce a password, in lower case, by a part that lacks their first letter if it has a capital.
///
/// The parts and their order affect the speed of [`super::cues`].
pub(super) const BY_STEM: &[(&str, &[&str])] = &[
    ("arola", &["parola"]),
    ("avra-passe", &["palavra-passe"]),
    ("sphrase", &["passphrase"]),
    ("enha", &["senha"]),
    ("oord", &["wachtwoord"]),
    ("sscode", &["passcode"]),
    ("lave", &["clave"]),
    ("de passe", &["mot de passe"]),
    ("lasana", &["salasana"]),
    ("a sandi", &["kata sandi"]),
    ("sswor", &["password", "passwort"]),
    ("ntrase", &["contraseña", "contrasena", "contrasenya"]),
    ("ifre", &["şifre", "sifre"]),
    ("eslo", &["heslo"]),
    ("nnwort", &["kennwort"]),
    ("asło", &["hasło"]),
    ("ösenord", &["lösenord"]),
    ("khẩu", &["mật khẩu"]),
    ("арол", &["парол"]),
    ("密码", &["密码"]),
    ("密碼", &["密碼"]),
    ("口令", &["口令"]),
    ("パスワード", &["パスワード"]),
    ("비밀번호", &["비밀번호"]),
    ("암호", &["암호"]),
    ("المرور", &["كلمة المرور"]),
    ("السر", &["كلمة السر"]),
    ("पासवर्ड", &["पासवर्ड"]),
    ("รหัสผ่าน", &["รหัสผ่าน"]),
];

/// These only show that a text is a translation.
#[rustfmt::skip]
const OTHERS: &[&str] = &[
    "adgangskode", "kodeord", "passord", "lykilorð", "wagwoord", "wachtwurd", "passwuert", "contrasinal",
    "contrasenha", "senhal", "pasahitz", "haslo", "hasła", "hesla", "geslo", "gesla", "lozink", "zaporka",
    "jelsz", "parool", "parole", "salasõna", "slaptažod", "fjalëkalim", "kata laluan", "katalaluan", "sandi",
    "nenosiri", "nywila", "pasvort", "cyfrinair", "pasfhocal", "facal-faire", "ger-tremen", "hudyat",
];

/// Returns the range of the word whose stem ends here, in any letter case.
pub(super) fn around(
    input: Input<'_>,
    at: usize,
    stem: &str,
    words: &[&str],
) -> Decided<Option<Range<usize>>> {
    for word in words {
        let Some(offset) = word.as_bytes().windows(stem.len()).position(|it| it == stem.as_bytes()) else {
            continue;
        };
        let (head, tail) = (&word[..offset], &word[offset + stem.len()..]);
        let Some(start) = at.checked_sub(head.len() + stem.len()) else { continue };
        let written = input.text.get(start..start + head.len()).unwrap_or_default();
        if written.chars().flat_map(char::to_lowercase).eq(head.chars()) && input.starts_with(at, tail)? {
            return Ok(Some(start..at + tail.len()));
        }
    }
    Ok(None)
}

/// Returns whether a text has the word in a language other than English.
pub(super) fn is_translated_in(text: &str) -> bool {
    let text = text.to_lowercase();
    let words = BY_STEM.iter().flat_map(|it| it.1).chain(OTHERS);
    words.filter(|it| !matches!(**it, "password" | "passphrase" | "passcode")).any(|word| text.contains(word))
}
