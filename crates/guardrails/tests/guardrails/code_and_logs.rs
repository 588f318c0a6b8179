//! The built-in detectors on what agents read: source code, settings, logs and tables.

use crate::marked_cases::{check, spliced, streamed, unmarked};
use crate::{filtered, rule, screen, spec};
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};
use quorate_catalog::{Change, Expected};
use quorate_dialect::content::{Filter, rewrite_request};
use quorate_guardrails::{PII_ENTITIES, Progress, Rule, pii_entities};
use serde_json::{Value, json};
use std::sync::LazyLock;

static RULES: LazyLock<[Rule; 2]> = LazyLock::new(|| {
    [json!({"kind": "pii", "entities": pii_entities().collect::<Value>()}), json!({"kind": "secrets"})]
        .map(rule)
});

const HARMLESS: &[&str] = &[
    "2026-05-17 08:41:09.305 28114 WARN slow; 05-17 08:41:09.305 1702 2395 D PhoneWindow: at=12345678",
    r#""GET / HTTP/1.1" 200 512 1234, call took 123456789 ns, phone_id=12345678, iPhone 12990000"#,
    "<FileVersion>40.1.77.3</FileVersion> Chrome/120.0.0.0 vision==10.8.1.78 core-10.2.3.4.jar",
    "RFC 5280, 4.2.1.3 has 2.5.29.15, 1.3.101.112 and 1.2.840.113549.1.1",
    "10.0.0.0/8 192.168.1.0/24 255.255.255.0 224.0.0.251 ::1 2001:db8::/32 ff02::1 f128::add a::b",
    "{0A1B2C3D-1111-4222-BE68-539007547034} arn:aws:iam::675984103431:role/a blk_-4111111111111111",
    "span_id=4111111111111111\n{837766094556764, 378282246310005}",
    "7 310 531 4111 1111 1111 1111 60\n00000010  01 23 45 67 89 ab\nhex!(\"02 03 01 00 01\")",
    "+4294967296\n+12345678\nx = f(a)+44207946095; date +262142-12-31",
    "kit@1.2.3-beta.next logo@2x.avif getty@tty1.service aes128-gcm@openssh.com x@self.weight",
    "ssh://deploy@host.example/a scp a root@host.example:/srv /kit/%40scope%2Fname.js",
    "123456782 44051401359 sin(123456782) 00000019L 000-12-3456 666-12-3456 ssn: 123-00-4567",
    "password = getpass()\npassword: string\nself.password = password2\nf(password=hashed, x=1)",
    "PASSWORD=${DB_PASSWORD} PASSWORD=$DB_PASS2 PASSWORD=%PASS% password: '{{ vault_pw1 }}'",
    r#"PASSWORD=os.getenv("A") API_KEY=settings.API_KEY apiKey: process.env.KEY1,"#,
    r#"API_KEY=your-api-key-1 password: changeme password="********" token = "<token>" PWD=/home/a1"#,
    r#"PASSWORD = "password"; password: "Mot de passe", secret: shop-tls-1 key = "aB3dE5fG7hJ9k""#,
    "private_key: Ed25519PrivateKey | None, nextToken=aB3dE5fG7hJ9k max_tokens=123456789012",
    "const ResetPassword: V1_0_MESSAGE = 6; GetToken: KspGetTokenFn,\n    cls.set_password = wrapper\n",
    "Algorithms 18 (2001) 116-140, message-id=<a1b2@mx.example>\nM0 1c-.5.2 3 44.25.75.75 0",
    "f(4111111111111111, 446) 01-23-45-67-89-ab (?P<secret>.*?)@(?P<host>) ssh root@host.example",
    "Bearer authentication, Basic Configuration, Bearer $TOKEN, --password option, PASS: Test123abc",
    "sk-XXXXXXXXXXXXXXXXXXXXXXXX sk-YOUR_OPENAI_API_KEY_HERE postgres://user:password@db.example/x",
];

const PERSONAL: &[&str] = &[
    "01/03/2024 «CARD 4111 1111 1111 1111» 12.50\nAnn «CARD 4111 1111 1111 1111» 1227 123",
    "«CARD 4111 1111 1111 1111» «CARD 5555 5555 5555 4444» 1227",
    "VALUES (1, «CARD 4111111111111111», 123); GET /pay/«CARD 4111111111111111»",
    "Ann,20240301120001,«CARD 4111111111111111»,ok",
    "1  «PHONE 020 7946 0958»  Ann\nOakland CA 94607 «PHONE 415 555 2671»\n-«PHONE 415-555-2671»,Ann",
    "Ring «PHONE 020 7946 0958» 24 hours a day, Ed «PHONE 415 555 2671», le «PHONE 06 12 34 56 78» de 9h",
    "In reply to «EMAIL ann@mail.example»: I cannot ssh. «EMAIL ann@mail.example» is my account",
    "blocked request from «IP 23.20.14.77»\nclient «IP 18.4.22.9» denied",
    "ip=«IP 5.6.7.8»\n«IP 5.6.7.8»:443\n«IP 5.6.7.8» - - db/«IP 10.0.0.5» version 2 at «IP 84.3.2.1»",
    "«IP 6e40:1:c617:e898:c11:40d2:c669:2»",
    "?to=«EMAIL a.b%2Bc%40mail.example»&q=ask%20«EMAIL %C3%A9va%40mail.example»%20now",
    "?next=%2F%3Fto%3D«EMAIL ann%2540mail.example»%26a \\u003c«EMAIL a@163.com»\\u003e",
    "a.csv:12:«PHONE 415-555-0132», phone2: «PHONE 5550132», Phone (home): «PHONE 5550132»",
    "«CARD 4111111111111111», «CARD 5555555555554444»\n7,Ann,«CARD 378282246310005»",
    "id,name,phone\r\n1234567,\"Lee,\n\"\"A\"\"\",«PHONE 2025550143»\r\n7654321,Bo,\"«PHONE 5550144»\"\n\n1,2,2025550145",
    "Mobile Number\tphone_id\n«PHONE 2025550143»\t2025550144\n\t1\n«PHONE 2025550145»\t2",
    "| n | Tel. |\n|---|---|\n| a \\| 1234567 | «PHONE 2025550143» |\n| 2 | «PHONE 5550144» / «PHONE 5550145» |",
    " id | home_phone\n----+------\n  1 | «PHONE 2025550143»\n(1 row)\n\n 2 | 2025550144",
    "   phone\n-------\n «PHONE 2025550143»\n NULL\n «PHONE 2025550144»\nTotal bytes\n2025550145",
    "     1\tphone,total\n     2\t«PHONE 2025550143»,12345678\n     3\t«PHONE 2025550144»,1",
    "name;type;phone\nAnn;mobile;\nBob;home;«PHONE 2025550143»",
    "ssn,card_no,n\n«US_SSN 536904399»,«CARD 4222222222222»,536904399",
];

/// The numbers are the examples of python-stdnum's documentation.
const NATIONAL_IDS: &[&str] = &[
    "TFN «AU_TFN 123 456 782»",
    "«BR_CPF 390.533.447-05»",
    "SIN: «CA_SIN 123-456-782»",
    "身份证«CN_RESIDENT_ID 360426199101010071»",
    "Steuer-ID «DE_TAX_ID 36 574 261 809»",
    "«ES_NIE X2482300W»",
    "nie: «ES_NIE x-2482300w»",
    "«ES_NIF 54362315K»",
    "«FR_NIR 2 95 10 99 126 111 93»",
    "nir=«FR_NIR 253072B07300470»",
    "aadhaarNumber: «IN_AADHAAR 2341 2341 2346»",
    "«IT_FISCAL_CODE RCCMNL83S18D969H»",
    "BSN «NL_BSN 1112.22.333»",
    "PESEL «PL_PESEL 44051401359»",
    "NHS number «UK_NHS 943 476 5870»",
    "«US_SSN 536-90-4399»",
    "Her social security number is «US_SSN 536904399».",
];

const ASSIGNED: &[&str] = &[
    "pg://a:«PASSWORD Hidden42Valley»@db pg://a:«PASSWORD PROD_DB_2024»@db pg://a:«PASSWORD (k9Xv2Lq8»@db",
    "Password=«PASSWORD Xk29vLq8mm»;User Id=sa\nDB_PASSWORD=«PASSWORD k9Xv2L<q8zzT4»",
    "**Password:** «PASSWORD Xk29vLq8mm»\ndefine('DB_PASSWORD', '«PASSWORD Xk29vLq8mm»');",
    "export DB_PASSWORD=«PASSWORD swordfish»\nSMTP_PASS='«PASSWORD two words»' JWT_SECRET=«SECRET marmalade»",
    "db:\n  password: «PASSWORD swordfish»\n  api-key: «SECRET aB3dE5fG7hJ9k» # ours",
    "spring.datasource.password=«PASSWORD Tr0ub4dor&3»\npassword = «PASSWORD swordfish»",
    r#"see {"clientSecret":"«SECRET aB3dE5fG7hJ9k»", \"password\": \"«PASSWORD hunter2»\"}"#,
    r#"const TOKEN: &str = "«SECRET aB3dE5fG7hJ9k»"; env['DB_PASSWORD'] = '«PASSWORD it\'s4me»'"#,
    r#"apiKey := `«SECRET aB3dE5fG7hJ9k»`, 'password' => "«PASSWORD correct horse battery staple»""#,
    "- name: DB_PASSWORD\n  value: «PASSWORD hunter2»\nENV DB_PASSWORD «PASSWORD hunter2»",
    r#"db.setPassword("«PASSWORD hunter2»"); headers.set('api-key', '«SECRET aB3dE5fG7hJ9k»')"#,
    "ALTER USER a PASSWORD '«PASSWORD my_pw_2024»'\nDB_PASSWORD = '«PASSWORD BlueElephant»'",
    "Server=db;Pwd=«PASSWORD sw&ord,fish»;AccountKey=«SECRET aB3dE5+fG7hJ9k==»;Port=1",
    "jdbc:mysql://db/a?password=«PASSWORD swordfish»&sig=«SECRET aB3dE5%2BfG7hJ9k»&ssl=1",
    "run --password «PASSWORD hunter2» --api-key=«SECRET aB3dE5fG7hJ9k» --token \"«SECRET aB3dE5fG7hJ9k»\"",
    r#"<password>«PASSWORD swordfish»</password><add key="ApiKey" value="«SECRET aB3dE5fG7hJ9k»"/>"#,
    "-H 'Authorization: Bearer «SECRET aB3dE5.fG7hJ9k»' Authorization: Basic «SECRET YW5uOmh1bnRlcjI=»",
    "AZURE_OPENAI_KEY=«SECRET 0a1b2c3d4e5f6a7b» //registry/:_authToken=«SECRET aB3dE5fG7hJ9k»",
    "SECRET_KEY = '«SECRET 4k(9x!m2+q7=z#w8v$r5»'\nPASSWORD=«PASSWORD grüße;42»",
];

/// Built here, so that no scanner finds a key in this file.
fn vendor_keys() -> [String; 7] {
    let random = |length| "aB3dE5fG7h".chars().cycle().take(length).collect::<String>();
    [
        format!("use «AZURE_KEY {}JQQJ99{}».", random(52), random(26)),
        format!("AccountKey=«AZURE_KEY {}+ASt{}==»;", random(76), random(6)),
        format!("«AZURE_KEY {}+ASb{}=» «AZURE_KEY abc8Q~{}»", random(33), random(6), random(34)),
        format!("«AWS_KEY ABSKQmVk{0}=» «AWS_KEY bedrock-api-key-{0}/a==»", random(110)),
        format!("secretAccessKey: '«AWS_KEY {0}»', set aws_secret_access_key «AWS_KEY {0}»", random(40)),
        format!("TOKEN=«SLACK_TOKEN xoxb-{}»", random(30)),
        format!("{}JQQJ99{}", random(52), random(40)),
    ]
}

#[test]
fn code_and_logs_are_left_alone() {
    check(&*RULES, HARMLESS);
}

#[test]
fn personal_data_is_masked_in_logs_urls_and_columns() {
    check(&*RULES, PERSONAL);
}

#[test]
fn a_column_is_masked_long_after_its_header() {
    check(
        &*RULES,
        &[format!("{}phone\n", "other,".repeat(200))
            + &format!("{}«PHONE 2025550143»\n", ",".repeat(200)).repeat(30)],
    );
}

#[test]
fn a_table_does_not_hold_a_stream_back() {
    let mut out = String::new();
    screen(&*RULES).push(&mut Progress::default(), "phone,name\n5550143,Ann, ", false, &mut out);
    assert_eq!(out, "phone,name\n[PHONE],Ann, ");
}

#[test]
fn a_national_id_is_masked_if_it_is_asked_for_and_its_checksum_holds() {
    check(&*RULES, NATIONAL_IDS);
    let default = [rule(json!({"kind": "pii"}))];
    for (text, masked) in NATIONAL_IDS.iter().map(|case| unmarked(case)) {
        assert_ne!(filtered(&mut screen(&default), &text), masked);
        for (at, digit) in
            text.match_indices(|it: char| it.is_ascii_digit()).filter(|_| !masked.contains("SSN"))
        {
            let mistyped = [&text[..at], if digit == "5" { "6" } else { "5" }, &text[at + 1..]].concat();
            assert_ne!(filtered(&mut screen(&*RULES), &mistyped), masked, "{mistyped}");
        }
    }
}

#[test]
fn only_national_ids_need_level_4() {
    let level = |entity: &str| {
        Change::PutGuardrail {
            expected: Expected::Any,
            spec: spec(json!({"kind": "pii", "entities": [entity]})),
        }
        .level()
    };
    assert!(pii_entities().all(|entity| (level(&entity) == 4) != PII_ENTITIES.contains(&entity.as_str())));
    assert!(level("IP_ADDRESS") < 4);
}

#[test]
fn only_the_value_of_an_assigned_secret_is_masked() {
    check(&*RULES, ASSIGNED);
    check(&*RULES, &vendor_keys());
}

#[test]
fn the_whole_value_of_a_secret_field_is_masked() {
    let body = |password: &str| {
        let result = json!({"password": password, "hint": "hunter2"}).to_string();
        json!({"messages": [{"role": "tool", "content": result}]}).to_string()
    };
    assert_eq!(rewrite_request(&body("hun\"ter2\\").into(), &mut screen(&*RULES)), body("[PASSWORD]"));
}

#[test]
fn at_least_99_in_100_random_tokens_are_masked() {
    let characters = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+/";
    let mut random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let n_missed = [(16, 32), (36, 24), (62, 20), (62, 32), (64, 44)].map(|(base, length)| {
        let is_missed = |_: &u32| {
            let token: String =
                (0..length).map(|_| char::from(characters[random.next_u32() as usize % base])).collect();
            filtered(&mut screen(&RULES[1..]), &format!("token: {token}")) != "token: [SECRET]"
        };
        (0..1_000).filter(is_missed).count()
    });
    assert!(n_missed.iter().all(|it| *it <= 10), "{n_missed:?}");
}

#[test]
fn nothing_is_found_in_a_mask_or_a_placeholder() {
    let custom = [
        json!({"kind": "words", "words": ["email", "internal"]}),
        json!({"kind": "patterns", "patterns": [r"\d{9}", "[A-Z]{11}"]}),
    ];
    let rules = [RULES.clone(), custom.map(rule)].concat();
    for token in ["[SECRET]", "[EMAIL_1]", "[PHONE_KQZTBWHDRMXCFN]", "[MY_ID_KQZTBWHDRMXCFN]"] {
        let forms = [
            "#",
            "PASSWORD=#",
            "token: '#'",
            "Bearer #",
            "redis://u:#@db",
            "a,phone\n1,#",
            "# 5550143",
            "#: aB3dE5fG7hJ9k",
        ];
        check(&rules, &forms.map(|form| form.replace('#', token)));
    }
    assert_eq!(filtered(&mut screen(&rules), "[PROJECT_NIGHTINGALE]"), "[PROJECT_[REDACTED]]");
    check(&rules, &["[«REDACTED INTERNAL»] [«IBAN NO9386011117947»] [«REDACTED EMAIL»"]);
}

/// Returns parts of the cases above, which together make matches, near matches and broken tables.
fn spliced_text() -> impl Strategy<Value = String> {
    let cases = [HARMLESS, PERSONAL, NATIONAL_IDS, ASSIGNED]
        .concat()
        .into_iter()
        .map(String::from)
        .chain(vendor_keys());
    let texts: Vec<_> = cases.flat_map(|case| <[String; 2]>::from(unmarked(&case))).collect();
    let joints = ["", "", " ", "\n", "\\n", ",", "\"", "é", "\u{a0}", "%", "[A_", &"~".repeat(2_030)]
        .map(String::from)
        .to_vec();
    spliced(texts, joints)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn every_chunking_of_code_and_tables_masks_the_same(text in spliced_text(), size in prop_oneof![1..4_usize, 1..200_usize]) {
        prop_assert_eq!(streamed(&*RULES, &text, size), filtered(&mut screen(&*RULES), &text));
    }
}
