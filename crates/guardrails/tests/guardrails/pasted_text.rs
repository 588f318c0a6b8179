//! The built-in detectors on what people paste: commands, connection strings, deployment files and sentences.

use crate::marked_cases::{check, spliced, streamed, unmarked};
use crate::{filtered, rule, screen};
use proptest::prelude::*;
use quorate_dialect::content::{Filter, rewrite_request};
use quorate_guardrails::{Progress, Rule};
use serde_json::{Value, json};
use std::sync::LazyLock;

static RULES: LazyLock<[Rule; 2]> =
    LazyLock::new(|| [json!({"kind": "pii"}), json!({"kind": "secrets"})].map(rule));

/// Each form has `§` in the place of its value. Any of these passwords may stand there.
const PASSWORDS: [&str; 4] = ["kwpd7Rt4mZx9LqV", "hunter2", "Summer2024!", "P@ssw0rd"];

/// In these, a plain word is a password too.
const COMMANDS: &[&str] = &[
    "mysql -u app -p§ shop",
    "$ /usr/bin/mysqldump -h db \\\n  -uroot -p'§' shop > shop.sql",
    r#"docker run -p 3306:3306 db sh -c "mariadb -e 'select 1;' -p§""#,
    r#"see {"cmd": "cd /srv\nmysql -p\"§\" shop"}"#,
    "Run `7z x -p§ a.7z` or unzip -P § a.zip.",
    "curl -s -u ann:§ https://api.example/v1",
    "curl https://api.example --user 'ann:§' && curl -sSu ann:§ x; curl -uann:§",
    "http -a ann:§ api.example; lftp -u ann,§ host; smbclient //h/s -U 'CORP\\ann%§'",
    "tool login --password § --verbose\ntool --password=§\ntool --password §",
    "sshpass -p § ssh -p 2222 host",
    "redis-server --requirepass § --masterauth §",
    "DB_PW=§\nURL=db://a:${DB_PASSWORD:-§}@db\n  DB_PASSWORD: § # ours",
    "redis-cli -h cache -a § ping",
    "docker login -u ann -p § registry.example; az login -u ann -p §",
    "mongosh -u ann -p § --authenticationDatabase admin",
    "sqlplus -S scott/§@orcl; sqlplus scott/§ as sysdba; expdp system/§@orcl; sqlplus a/\"§\"@orcl",
    r#"sqlcmd.exe -S db -U sa -P "§" -Q "select 1""#,
    "htpasswd -b .htpasswd ann §\nhtpasswd -nbB ann § > file\nhtpasswd -B -b -C 12 file ann §",
    "ldapsearch -x -D cn=admin,dc=example -w § -b dc=example",
    "kubectl create secret generic db --from-literal=password=§ --from-literal DB_PASSWORD=§",
    "kubectl create secret docker-registry r --docker-password=§",
    "echo ann:§ | chpasswd; echo 'root:§'|sudo chpasswd; chpasswd <<< \"ann:§\"",
    "echo § | sudo -S ls; echo -n '§' | docker login --password-stdin; printf '%s' § | passwd --stdin ann",
    "sudo -S ls <<< §",
    "aws rds create-db-instance --master-user-password § --engine mysql; Connect-Db -Password § -Port 1",
    "curl -d 'password=§&user=ann' x; mount -t cifs //h/s /mnt -o username=ann,password=§,vers=3",
    "CREATE USER a WITH PASSWORD '§'; create user a with password '§';",
    "keytool -list -storepass § ; openssl pkcs12 -passin pass:§ -in a.p12",
    "rabbitmqctl add_user ann §\nnet user ann § /add",
    "$p = ConvertTo-SecureString '§' -AsPlainText -Force",
    "CREATE USER a IDENTIFIED BY '§'; alter user a identified with caching_sha2_password by '§';",
];

const CONNECTION_STRINGS: &[&str] = &[
    "app:§@tcp(db:3306)/shop",
    r#"sql.Open("mysql", "app:§@unix(/run/mysqld.sock)/shop?a=b") DSN=app:§@/shop"#,
    "jdbc:oracle:thin:scott/§@db:1521:orcl scott/§@//db/orcl\nCONNECT scott/§@orcl",
    "jdbc:sqlserver://db;user=sa;password=§;encrypt=true",
    "Driver={SQL Server};Uid=sa;Pwd=§;",
    "host=db user=app password=§ dbname=shop",
    "db.example:5432:shop:app:§\n*:*:*:app:§\nlocalhost:5433:*:app:§",
    "machine api.example login ann password §\nmachine git.example\n  login ann\n  password §\n",
];

const PAIRS: &[&str] = &[
    r#"{"name": "DB_PASSWORD", "value": "§"}"#,
    r#"{"value": "§", "name": "DB_PASSWORD"}"#,
    r#"{\"name\":\"DB_PASSWORD\",\"value\":\"§\"}, {\n  \"name\": \"DB_PASSWORD\",\n  \"value\": \"§\"}"#,
    r#"{"Name": "/prod/db/password", "Type": "SecureString", "Value": "§"}"#,
    "{ name = \"DB_PASSWORD\", value = \"§\" } ['name' => 'DB_PASSWORD', 'value' => '§']",
    "- name: \"DB_PASSWORD\"\r\n  value: '§'\r\n- value: §\r\n  name: DB_PASSWORD\r\n",
    r#"<add key="DbPassword" value="§"/><add value="§" key="DbPassword"/>"#,
    "<property><name>db.password</name>\n  <value>§</value></property>",
    "   12→- name: DB_PASSWORD # ours\n   13→  value: §\n+  - name: DB_PASSWORD\n+    value: §\n",
    "aws ssm put-parameter --name /prod/db/password --type SecureString --value '§'",
    "ParameterKey=DBPassword,ParameterValue=§ ParameterKey=Size,ParameterValue=large",
    r#"[{"ParameterKey": "DBPassword", "ParameterValue": "§"}]"#,
];

/// In these, a password must look like one.
const SENTENCES: &[&str] = &[
    "My password is § and it fails.",
    "§ is my password. I tried \"§\" as the password for the VPN (§ was my old password)",
    "my pw is § and mi contraseña nueva es §",
    "my pwd is § or the pass was § or MY PASSWORD IS §",
    "The password for the staging database is §. I changed my password to §, but",
    "Log in as ann with password § or (my password: §, again) the password's §",
    "Password for db01: §\nThe password is:\n§\nusername: ann, password: §, and then",
    "the password is **§**, the password is now `§`",
    "Mein Passwort ist §. Das WLAN-Kennwort lautet „§“.",
    "Mi contraseña es § y la clave del servidor es §",
    "Minha senha é §, {\"senha\": \"§\"}",
    "Mon mot de passe est §. Mot de passe : §",
    "La mia password è §. Mijn wachtwoord is §. Moje hasło to: §",
    "Мой пароль § не работает. Пароль от базы — §",
    "Şifrem § ama kata sandi saya adalah § mật khẩu của tôi là §",
    "我的密码是§，登录失败。数据库密码：§",
    "パスワードは§です。비밀번호는 §입니다",
    "كلمة المرور هي § मेरा पासवर्ड § है",
    "app:§@db:5432/shop Uid=sa;Pwd={§};",
    r#"<property name="connection.password">§</property> run(["tool", "--password", "§"])"#,
];

const PHONE_NUMBERS: &[&str] = &[
    "我的手机号是§，谢谢。联系电话：§",
    "携帯番号は§です。제 전화번호는 §입니다",
    "Meu celular é §, obrigado. Mi número de teléfono es §",
    "Mon numéro de téléphone est le §. Portable : §",
    "Meine Handynummer ist §. Il mio cellulare è §. Mijn telefoonnummer is §",
    "Mój numer telefonu to §. Telefon numaram §",
    "Мой номер телефона §, ТЕЛ.: §",
    "رقم هاتفي هو § मेरा मोबाइल नंबर § है",
    "Mi número es §. Nomor HP saya §. Số điện thoại của tôi là §",
];

const HARMLESS: &[&str] = &[
    // Translations.
    "'password' => 'Password',\n'password' => 'Contraseña',\n'reset_password' => '重置密码',",
    "'password' => 'Wachtwoord', 'new_password' => '密码至少8位', 'password' => 'Contrase\\u00f1a',",
    "\"password\": \"salasana\", \"forgot_password\": \"Glömt?\", \"password\": \"Пароль\"",
    "password: wachtwoord\nlabel.password=Contrase&ntilde;a\nGLOBAL_PASSWORD=\"Passwort\"\npassword=パスワード\n",
    "msgid \"Password\"\nmsgstr \"Mot de passe\"\n<string name=\"password\">Adgangskode</string>",
    "<password>Lösenord</password> <key>password</key><string>Kennwort</string>",
    r#"a = Passwort\u00E4nderung, password:"Contrase\xF1a", pass = '#snmp_password', "password": "'$NEW_PASS'""#,
    // Routes.
    "get 'profile/password' => 'profiles#password'",
    "'password' => 'auth/password/reset', 'password' => 'Auth\\ResetController@show', password: 'users#edit'",
    // Commands.
    "mysql -u app -p shop; mysql -p$DB_PASS; mysql -p\"${PW}\"; mysql -pPASSWORD; mysql -p<password>",
    "mkdir -p backups2; ssh -p 2222 h; docker run --name mysql -p3306:3306 db; find . -name mysql -print0",
    "curl -u ann https://a.example; curl -u user:pass x; docker run -u 1000:1000 curl; mysql x | cp -pr2024 a b",
    "run('mysql -p' + password + ' shop')\n  --password   Database\nthe --password option\n",
    "echo $PW | sudo -S ls; echo hello123 | grep passwd; a row is identified by 'rowid2' here",
    "openssl req -keyout key.pem\nPASSWORD=`grep password a.cnf` Password: @PASSWORD@ --password=%{User-Password}",
    r#"'password' => 'App\Http\ResetPassword2', 'password' => 'yourdbpassword', '--password="' + @pw + '"'"#,
    "A=${DB_PASSWORD:-} B=${DB_PASSWORD:-$OTHER} C=${DB_PASSWORD:?required} hashed_pw = hash(pw) CONV_PW1: 'blk.{n}.pw1'",
    // Addresses.
    "scheme://user[:password]@host 'userPassword' => 'urn:oid:2.5.4.35' if ($cell > 2147483647) -558 -375 718 1028",
    r##"<h4 class="title">43.13.2.1. Rollback</h4><a href="proxy.html#id-1.14.9.13"><a href="#ssh">Avsnitt 9.2.1.4"##,
    "user:password@tcp(db)/shop npm:left-pad@1.3.0 actions/checkout@v4 nginx:1a2B3c@sha256:0123",
    "a.py:5432:    x = 1 arn:aws:s3:*:*:bucket:name2 hostname:port:database:username:password",
    "Language-Team: de <LL@li.org>, yourname@example.com; ssh -p 22 -v ann@host.example; <img src=cid:a1@b.example>",
    "mail $USER@post.example, %s@mail.example, <em>list</em>-request@lists.example, Your_Email_Address@a.example",
    "ann@web.example ~ $ ls\n[ann@web.example ~]$ zlib@openssh.com\nUID:20240224T100900Z-1262895527@cal.example",
    "r'git@github.com:(.*)' IE11 log in works for ports\n# hostname:*:*:dbuser:dbpass",
    "c4.17-2.08 6.35-1.88 3.25 2.54 5.65 6.54 8.58 2.3 5.45 2.88 6.74 1.62 3.65 2.9 5.8 4.24 46.94.72.6 1.45",
    // Code.
    "colours={password:\"#1a73e8\"} ?vault_secret=shop%2Fprod\ndb_password: !vault |\n  x",
    "set({\n  password: digest\n}) // username: 'admin', password: whatever\n",
    r#"login($pass=null,$method=null,$new=false) $secret = "'.$secret.'"; "password": "$\{data.password}""#,
    "<input type=password id=dp2keypass2 a=b> show('phone1',33554432&flags); password=\"$args{db_password}\"",
    "x ? \"User+Pass\":2==o.ssh?\"a\":1; log(\"Password: Name:%s, x\")\nupdate_password: always\n",
    // Pairs.
    "- name: DB_PASSWORD\n  valueFrom: x\n- name: HOST\n  value: db01prod\n- name: DB_PASSWORD\n- value: abc123xy",
    r#"{"name": "DB_PASSWORD"}, {"value": "abc123xy"} {"name": "password", "value": "Contraseña"}"#,
    // Sentences.
    r#"The password is 2FA-protected. The password is "too short", my password is "weak". La clave es "nombre"."#,
    "Keeper24 is my password manager. This is my password. Argon2id is the password hash. SHA256 is the password.",
    "My password is wrong! The password is 8-20 characters. The password is SHA-256 hashed.",
    "The password is base64 encoded, the password is `required`, the password length is 100000.",
    "Send the password to server01. Wrong password for user: admin01. The enclave is node01x.",
    "密码长度为128位，密码是必填项。Das Passwort ist ungültig. Пароль для user123 неверен.",
    "订单号是13800138000。手机订单号是13800138000。It is handy for 13800138000 rows. хотел 13800138000",
];

fn filled(forms: &[&str], label: &str, values: &[&str]) -> Vec<String> {
    let fill = |form: &&str, value| form.replace('§', &format!("«{label} {value}»"));
    forms.iter().flat_map(|form| values.iter().map(move |value| fill(form, value))).collect()
}

fn check_passwords(forms: &[&str], more: &[&str]) {
    check(&*RULES, &filled(forms, "PASSWORD", &[&PASSWORDS[..], more].concat()));
}

#[test]
fn a_password_in_a_command_is_masked() {
    check_passwords(COMMANDS, &["swordfish"]);
}

#[test]
fn a_password_in_a_connection_string_is_masked() {
    check_passwords(CONNECTION_STRINGS, &["swordfish"]);
}

#[test]
fn a_password_in_a_pair_of_name_and_value_is_masked() {
    check_passwords(PAIRS, &["swordfish"]);
}

#[test]
fn a_password_in_a_sentence_is_masked() {
    check_passwords(SENTENCES, &[]);
    check(
        &*RULES,
        &[
            "my password is \"«PASSWORD swordfish»\", 密码是«PASSWORD 739104»。",
            "my password is «PASSWORD MyDog2Rex» or the password was «PASSWORD 1990-Summer», user: ann pw: «SECRET hunter2»",
            "my password is «PASSWORD a8(Kd;2/x=Q», or the password was '«PASSWORD correct horse battery»'",
        ],
    );
}

#[test]
fn a_pair_is_masked_in_a_text_that_is_json() {
    let body = |password: &str| {
        let environment = json!([{"name": "HOST", "value": "db01prod"}, {"name": "DB_PASSWORD", "type": "text", "value": password}]);
        let parameters = json!([{"ParameterKey": "DBPassword", "ParameterValue": password}]).to_string();
        let result = json!({"env": environment, "stack": parameters, "run": format!("mysql -p{password}"), "senha": password});
        json!({"messages": [{"role": "tool", "content": result.to_string()}]})
    };
    let sent = rewrite_request(&body(PASSWORDS[0]).to_string().into(), &mut screen(&*RULES));
    assert_eq!(serde_json::from_slice::<Value>(&sent).unwrap(), body("[PASSWORD]"));
}

#[test]
fn a_kubeconfig_keeps_its_certificates_and_loses_its_keys() {
    // The Base64 of a PEM header, in two parts so that no scanner finds a key in this file.
    let pem = |kind: &str| ["LS0tLS1CRUdJTi", kind, &"aB3dE5fG7h".repeat(500)].concat();
    let (certificate, key) = (pem("BDRVJUSUZJQ0FURS0tLS0t"), pem("BSU0EgUFJJVkFURSBLRVktLS0tLQ"));
    let case = format!(
        "    certificate-authority-data: {certificate}\n    client-certificate-data: {certificate}\n    \
         client-key-data: «PRIVATE_KEY {key}==»\n    client-key-data: «SECRET aB3dE5fG7hJ9k»\n    token: «SECRET aB3dE5fG7hJ9k»\n    password: «PASSWORD hunter2»\n"
    );
    check(&*RULES, &[case]);
}

#[test]
fn a_phone_number_is_masked_after_its_name_in_other_languages() {
    check(&*RULES, &filled(PHONE_NUMBERS, "PHONE", &["13800138000", "612 345 678", "0171/1234567"]));
}

#[test]
fn translations_routes_and_look_alikes_are_left_alone() {
    check(&*RULES, HARMLESS);
}

#[test]
fn values_beside_those_look_alikes_are_masked() {
    check(
        &*RULES,
        &[
            "u'«EMAIL ann@a.example»', «EMAIL o'brien@a.example», Ann$«EMAIL ann@a.example» ~ thanks",
            "«EMAIL dev-request@lists.example» <li>-«EMAIL ann@a.example» UID:«EMAIL ann@a.example»",
            "2024-01-02 0.1 0.2 0.3 0.4 0.5 0.6 0.7 0.8 0.9 «IP 46.94.72.6»",
            "DB_PASSWORD=«PASSWORD #1a73e8»\npassword: «PASSWORD !swordfish»\nhostname:*:*:app:«PASSWORD hunter2»",
        ],
    );
}

#[test]
fn a_word_outside_ascii_is_found_at_every_offset() {
    let case = |offset: usize| format!("é{:offset$}hasło: «PASSWORD hunter2» {0:200}", "");
    check(&RULES[1..], &(490..540).chain(1_000..1_040).map(case).collect::<Vec<_>>());
}

/// A detector sees a bounded part of a stream before a position. If it also decides within a bounded part after it,
/// and as it does on the whole text, its work for each position is bounded.
#[test]
fn no_repeated_text_makes_a_detector_read_far_ahead() {
    const HELD_BYTES_MAX: usize = 5_000;
    #[rustfmt::skip]
    let units = [
        "mysql -p", " -p\"", "curl -u ", "htpasswd -b ", "echo ", "echo a|", "a:b", "a:b@", "a/", "*:*:", ":543",
        "hunter2 is my ", "a is my password ", "password is ", "password for ", "password ", "密码", "密码是“", "{value:", "- value: \"", "name: password ",
        "name=\"pwd\" a=", "IDENTIFIED BY ", "login a password ", "手机1234567",
    ];
    for unit in units {
        let chunk = unit.repeat(500 / unit.len());
        let text = chunk.repeat(40);
        let (mut screen, mut progress, mut out) = (screen(&*RULES), Progress::default(), String::new());
        let (mut n_held, mut n_held_max) = (0, 0);
        for _ in 0..40 {
            let length = out.len();
            screen.push(&mut progress, &chunk, false, &mut out);
            n_held = if out.len() > length { 0 } else { n_held + chunk.len() };
            n_held_max = n_held.max(n_held_max);
        }
        screen.push(&mut progress, "", true, &mut out);
        assert!(n_held_max <= HELD_BYTES_MAX, "{unit}: {n_held_max} bytes were held");
        assert!(out == filtered(&mut crate::screen(&*RULES), &text), "{unit}");
    }
}

/// Returns parts of the cases above, which together make matches and near matches.
fn spliced_text() -> impl Strategy<Value = String> {
    let forms = [COMMANDS, CONNECTION_STRINGS, PAIRS, SENTENCES, PHONE_NUMBERS, HARMLESS].concat();
    let cases = filled(&forms, "PASSWORD", &["P@ssw0rd", "13800138000"]);
    let texts: Vec<_> = cases.iter().flat_map(|case| <[String; 2]>::from(unmarked(case))).collect();
    let joints =
        ["", "", " ", "\n", "\\", "\"", "é", "密", ":", "@", "[A_", &"a".repeat(120), &"~".repeat(2_030)];
    spliced(texts, joints.map(String::from).to_vec())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn every_chunking_of_pasted_text_masks_the_same(text in spliced_text(), size in prop_oneof![1..4_usize, 1..200_usize]) {
        prop_assert_eq!(streamed(&*RULES, &text, size), filtered(&mut screen(&*RULES), &text));
    }
}
