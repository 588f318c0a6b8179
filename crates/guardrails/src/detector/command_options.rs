//! Finds passwords after the options of command lines, such as `-p`, whose meaning depends on the program.
//!
//! A match is tested at the option, so that a program's name holds no stream back.

use super::commands::{command_before, password, runs};
use super::context::{ends_with_word, has_word, split_run};
use super::literals::{Word, next_operand, next_word, nth_operand, word};
use super::scan::{Decided, Finder, Input, Match};
use memchr::memmem;
use std::ops::Range;

/// Options that are written as one word count only this near their program.
const BUNDLE_DISTANCE_BYTES: usize = 64;
const OPTION_BYTES_MAX: usize = 48;
/// An option with one of these words is a switch, as `--ask-password` is.
const SWITCH_WORDS: &[&str] = &[
    "no", "ask", "prompt", "skip", "with", "without", "use", "show", "generate", "reset", "change", "empty",
    "random", "save",
];

/// Where an option has its password.
#[derive(Clone, Copy)]
enum Place {
    /// `-pPASSWORD`. After a space, the program asks for the password.
    Attached,
    /// `-p PASSWORD`, `-pPASSWORD` or `--pw=PASSWORD`.
    Value,
    /// `-k PASSWORD`, where other options begin with the same letter.
    Separate,
    /// `-u USER:PASSWORD`, with this separator.
    AfterUser(char),
    /// `-passin pass:PASSWORD`.
    AfterPass,
    /// The last word of the command, or one that another option follows. The option also occurs in prose.
    Enclosed,
}

#[rustfmt::skip]
const MYSQL: &[&str] = &[
    "mysql", "mysqldump", "mysqladmin", "mysqlimport", "mysqlshow", "mysqlcheck", "mysqlbinlog", "mysqlpump",
    "mysqlslap", "mysqlsh", "mysql_upgrade", "mariadb", "mariadb-dump", "mariadb-admin",
];
#[rustfmt::skip]
const LOWER_P: &[&str] = &[
    "sshpass", "mongo", "mongosh", "mongodump", "mongorestore", "mongoexport", "mongoimport", "cqlsh",
    "cypher-shell", "beeline", "mycli", "mydumper", "myloader", "rabbitmqadmin", "xfreerdp", "rdesktop",
    "useradd", "usermod", "docker login", "podman login", "nerdctl login", "buildah login", "skopeo login",
    "oras login", "registry login", "az login", "acr login", "oc login", "cf login", "twine upload",
    "create-keychain", "unlock-keychain",
];
const UPPER_P: &[&str] = &[
    "sqlcmd",
    "osql",
    "isql",
    "tsql",
    "bcp",
    "mssql-cli",
    "ipmitool",
    "mosquitto_pub",
    "mosquitto_sub",
    "zip",
    "unzip",
    "security import",
];
#[rustfmt::skip]
const LDAP: &[&str] = &[
    "ldapsearch", "ldapadd", "ldapmodify", "ldapdelete", "ldapwhoami", "ldapcompare", "ldapmodrdn", "ldappasswd",
];
const SAMBA: &[&str] = &["smbclient", "rpcclient", "smbcacls", "smbget", "net ads", "net rpc", "samba-tool"];
const REDIS: &[&str] = &["redis-cli", "valkey-cli", "keydb-cli", "redis-benchmark"];

/// The options, where they have the password, and their programs. Without programs, a rule holds for all.
const RULES: &[(&[&str], Place, &[&str])] = &[
    (&["-p"], Place::Attached, MYSQL),
    (&["-p"], Place::Attached, &["7z", "7za", "7zz", "rar", "unrar"]),
    (&["-p"], Place::Value, LOWER_P),
    (&["-P"], Place::Value, UPPER_P),
    (&["-w"], Place::Value, LDAP),
    (&["-w"], Place::Value, &["add-generic-password", "add-internet-password", "vsql"]),
    (&["-s"], Place::Value, &["ldappasswd", "slappasswd"]),
    (&["-a", "--pass"], Place::Value, REDIS),
    (&["-a"], Place::Value, &["ldappasswd"]),
    (&["-A", "-X"], Place::Value, &["snmpwalk", "snmpget", "snmpset", "snmpbulkwalk"]),
    (&["-k"], Place::Separate, &["openssl"]),
    (&["-N", "-P"], Place::Value, &["ssh-keygen"]),
    (&["-pw"], Place::Value, &["plink", "pscp", "psftp", "putty"]),
    (&["-storepass", "-keypass", "-srcstorepass", "-deststorepass", "-destkeypass"], Place::Value, &[]),
    (&["--requirepass", "--masterauth"], Place::Value, &["redis-server", "valkey-server", "keydb-server"]),
    (&["-u", "-U", "--user", "--proxy-user"], Place::AfterUser(':'), &["curl", "etcdctl"]),
    (&["-a", "--auth"], Place::AfterUser(':'), &["http", "https", "xh"]),
    (&["-A"], Place::AfterUser(':'), &["ab"]),
    (&["--creds", "--src-creds", "--dest-creds"], Place::AfterUser(':'), &[]),
    (&["-u"], Place::AfterUser(','), &["lftp"]),
    (&["-U", "--user"], Place::AfterUser('%'), SAMBA),
    (&["-pass", "-passin", "-passout", "-password", "--ks-pass", "--key-pass"], Place::AfterPass, &[]),
];

pub(super) struct CommandOptions(memmem::Finder<'static>);

impl CommandOptions {
    pub(super) fn new() -> Self {
        Self(memmem::Finder::new(" -"))
    }
}

impl Finder for CommandOptions {
    /// Returns the position after an option's first hyphen.
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        let start = from.saturating_sub(2);
        let is_option = |at: &usize| text.get(*at).is_some_and(|it| it.is_ascii_alphabetic() || *it == b'-');
        self.0.find_iter(&text[start..]).map(|at| start + at + 2).find(is_option).map(|at| at..at + 1)
    }

    fn lead(&self) -> usize {
        0
    }

    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>> {
        let (start, first) = (at - 1, input.byte(at)?);
        // A rule or a comment of SQL.
        if first == b'-' && !input.byte(at + 1)?.is_ascii_lowercase() {
            return Ok(None);
        }
        for (options, place, programs) in RULES {
            for option in options.iter().filter(|it| it.as_bytes()[1] == first) {
                if input.starts_with(start, option)?
                    && (programs.is_empty() || runs_with(input, start, option, programs))
                    && let Some(found) = place.read(input, start + option.len(), option)?
                {
                    return Ok(Some(found));
                }
            }
        }
        let end = input.run(at, OPTION_BYTES_MAX, |byte| byte.is_ascii_alphabetic() || byte == b'-')?;
        let option = &input.text[start..end];
        if ends_with_word(option.as_bytes(), &["password", "passphrase"]) {
            let has_value = !has_word(option.as_bytes(), SWITCH_WORDS) && input.byte(end)? == b' ';
            return if has_value { Place::Enclosed.read(input, end, option) } else { Ok(None) };
        }
        if first == b'-' { Ok(None) } else { combined(input, start..end) }
    }
}

/// Returns whether the option at this position belongs to one of these programs.
fn runs_with(input: Input<'_>, start: usize, option: &str, programs: &[&str]) -> bool {
    runs(command_before(input, start, [" ", option].concat().as_bytes()), programs)
}

/// Reads options that are written as one word: `curl -su USER:PASSWORD` and `htpasswd -cb FILE USER PASSWORD`.
fn combined(input: Input<'_>, Range { start, end }: Range<usize>) -> Decided<Option<Match>> {
    let option = &input.text[start..end];
    let belongs_to =
        |programs| runs(split_run(input.behind(start, BUNDLE_DISTANCE_BYTES), |it| it != b'\n').1, programs);
    if option.ends_with('u') && belongs_to(&["curl"]) {
        return Place::AfterUser(':').read(input, end, "-u");
    }
    if !option.contains('b') || !belongs_to(&["htpasswd", "mosquitto_passwd"]) {
        return Ok(None);
    }
    // The file is optional, and `-C` has a value, so the password is the last operand.
    let Some(mut last) = nth_operand(input, end, 1)? else { return Ok(None) };
    for _ in 0..2 {
        let Some(next) = next_operand(input, last.end)? else { break };
        last = if next.text.starts_with(['#', '>']) || next.text.starts_with("2>") { break } else { next };
    }
    Ok(password(input, &last))
}

impl Place {
    /// Returns the password of the option that ends here.
    fn read(self, input: Input<'_>, end: usize, option: &str) -> Decided<Option<Match>> {
        let value = match input.byte(end)? {
            b' ' | b'\t' if matches!(self, Self::Attached) => None,
            b' ' | b'\t' => next_word(input, end)?,
            b'=' if option.len() > 2 => word(input, end + 1)?,
            _ if option.len() == 2 && !matches!(self, Self::Separate) => {
                word(input, end)?.filter(|it| !is_other_option(it))
            }
            _ => None,
        };
        let Some(value) = value.filter(|it| !is_pair_of_numbers(it.text)) else { return Ok(None) };
        let value = match self {
            Self::Attached | Self::Value | Self::Separate => Some(value),
            Self::AfterUser(separator) => value.after(separator).filter(|it| !it.text.starts_with("//")),
            Self::AfterPass => value.after(':').filter(|_| value.text.starts_with("pass:")),
            Self::Enclosed => is_enclosed(input, end, &value)?.then_some(value),
        };
        Ok(value.and_then(|value| password(input, &value)))
    }
}

/// Returns whether a word after `-p` is the rest of an option of `find` or of a compiler.
fn is_other_option(rest: &Word<'_>) -> bool {
    ["rint", "rint0", "rune", "rintf", "thread", "assword", "rotocol"].contains(&rest.before("=").text)
}

/// Returns whether a value is a container's ports, or its user and group.
fn is_pair_of_numbers(value: &str) -> bool {
    value.contains(':') && value.bytes().all(|it| it.is_ascii_digit() || b":.".contains(&it))
}

fn is_enclosed(input: Input<'_>, option_end: usize, value: &Word<'_>) -> Decided<bool> {
    // A list of options has a description or the name of the value here.
    let is_help = value.range.start > option_end + 2
        || (value.end == value.range.end && !value.text.contains(|it: char| it.is_ascii_lowercase()));
    let is_last = matches!(input.byte(value.end)?, 0 | b'\r' | b'\n');
    Ok(!is_help
        && !value.text.contains(['(', '['])
        && (is_last
            || value.end > value.range.end
            || input.starts_with(value.end, " -")?
            || input.starts_with(value.end, " \\")?))
}
