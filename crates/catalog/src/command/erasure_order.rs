//! The command to erase a person, and the replacement of their name in stored texts.
//!
//! Every replica applies these rules, so a change to them needs a cluster level.

use crate::tables::erasures::Erasure;
use quorate_domain::{KeyId, Name};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// The words after which a short name is certainly a user's.
const KINDS: [&str; 2] = ["user ", "account "];
/// The fields of audit entries whose values are users.
const USER_FIELDS: [&str; 3] = ["user", "added", "removed"];
/// The fields that describe the person, in the entries of their own user, account and keys.
const PERSONAL_FIELDS: [&str; 7] =
    ["name", "display_name", "description", "label", "login_name", "subject", "allowed_addresses"];
/// A shorter number after a slash belongs to the name of another user, as in `ann/2`.
const TIME_DIGITS_MIN: usize = 10;

/// An erasure together with the name. Only the log has it, and each node truncates its log afterwards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ErasureOrder {
    /// What the cluster remembers.
    pub erasure: Erasure,
    /// The name as records have it.
    pub name: String,
    /// The person's other names and spellings.
    pub aliases: Vec<String>,
    /// The first audit entry that may be about this user. If it is `None`, the name is an end user's or now
    /// belongs to another organisation, and stays in the catalogue, the alerts and the audit log.
    pub audit_from: Option<u64>,
}

impl ErasureOrder {
    /// Replaces the name where a text certainly means the user.
    #[must_use]
    pub fn redact(&self, text: &str) -> String {
        self.replace_names(text, false)
    }

    /// Replaces the name wherever it is a whole word.
    #[must_use]
    pub fn redact_prose(&self, text: &str) -> String {
        self.replace_names(text, true)
    }

    /// Works like [`Self::redact`], also for the key of an alert, such as `KIND/user:NAME/TIME`.
    #[must_use]
    pub fn redact_key(&self, key: &str) -> String {
        let Some((kind, rest)) = key.split_once("/user:").filter(|(kind, _)| !kind.contains(':')) else {
            return self.redact(key);
        };
        let is_time = |it: &str| it.len() >= TIME_DIGITS_MIN && it.bytes().all(|byte| byte.is_ascii_digit());
        let name = rest.rsplit_once('/').filter(|(_, last)| is_time(last)).map_or(rest, |(name, _)| name);
        format!("{kind}/{}{}", self.redact(&format!("user:{name}")), &rest[name.len()..])
    }

    /// Returns whether an audit entry's object is the user, their account or one of their keys.
    #[must_use]
    pub fn owns(&self, object: &str) -> bool {
        match object.split_once(' ') {
            Some(("user" | "account", name)) => name == self.name,
            Some(("key", id)) => id.parse().is_ok_and(|id| self.erasure.keys.contains(&KeyId::new(id))),
            Some(_) | None => false,
        }
    }

    /// Returns whether the JSON of a key's audit entry gives it to another user, if it has an owner.
    #[must_use]
    pub fn has_other_owner(&self, json: &str) -> Option<bool> {
        let fields: Value = serde_json::from_str(json).ok()?;
        Some(fields.get("owner")?["user"].as_str().is_some_and(|user| user != self.name))
    }

    /// Redacts the JSON of an audit entry. `is_own` says whether it describes the person.
    #[must_use]
    pub fn redact_fields(&self, json: &str, is_own: bool) -> String {
        let is_affected = is_own || self.names().any(|name| json.contains(name));
        let Some(old) = is_affected.then(|| serde_json::from_str::<Value>(json).ok()).flatten() else {
            return json.to_owned();
        };
        let mut new = old.clone();
        self.redact_value("", &mut new, is_own);
        if new == old { json.to_owned() } else { new.to_string() }
    }

    /// Returns whether a job is in the erasure's organisation.
    #[must_use]
    pub fn covers_job(&self, details: &str) -> bool {
        let details: Value = serde_json::from_str(details).unwrap_or_default();
        self.erasure.covers_organisation(details["record"]["organisation"].as_str())
    }

    /// Returns a job's details without the person, if the job is theirs.
    #[must_use]
    pub fn redact_job(&self, details: &str) -> Option<String> {
        let field = if self.erasure.is_end_user { "end_user" } else { "user" };
        let name = Value::from(self.name.as_str());
        let is_named = details.contains(&name.to_string()) && self.covers_job(details);
        let mut details: Value = is_named.then(|| serde_json::from_str(details).ok())??;
        let record = details.get_mut("record")?.as_object_mut().filter(|it| it.get(field) == Some(&name))?;
        // A person's own tools often name them as the end user too.
        for field in [field, "end_user"] {
            if let Some(value) = record.get_mut(field).filter(|it| **it == name) {
                *value = self.erasure.label.as_str().into();
            }
        }
        record.remove("session");
        let run = record.remove("properties").and_then(|it| run_without_labels(&it));
        record.extend(run.map(|run| ("properties".to_owned(), run)));
        Some(details.to_string())
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.aliases.iter().chain([&self.name]).map(String::as_str)
    }

    fn redact_value(&self, field: &str, value: &mut Value, is_own: bool) {
        match value {
            Value::String(text) => {
                let is_user = USER_FIELDS.contains(&field);
                let is_persons =
                    self.names().any(|name| name == text.as_str() && (is_user || name.contains('@')));
                if is_persons || (is_own && PERSONAL_FIELDS.contains(&field)) {
                    *text = self.erasure.label.to_string();
                } else if !(is_user || (field == "name" && Name::parse(text).is_ok())) {
                    *text = self.redact(text);
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.redact_value(field, item, is_own)),
            Value::Object(fields) => {
                fields.iter_mut().for_each(|(name, value)| self.redact_value(name, value, is_own));
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn replace_names(&self, text: &str, is_prose: bool) -> String {
        self.names().fold(text.to_owned(), |text, name| {
            let (mut result, mut copied) = (String::new(), 0);
            for (at, _) in text.match_indices(name) {
                let needs_kind = !is_prose && !name.contains('@');
                if self.begins_name(&text[..at], needs_kind) && !continues_name(&text[at + name.len()..]) {
                    result.extend([&text[copied..at], self.erasure.label.as_str()]);
                    copied = at + name.len();
                }
            }
            result + &text[copied..]
        })
    }

    /// Returns whether the person's name can begin after this text. Names can have `:` and `/`, so the whole
    /// start of the word decides.
    fn begins_name(&self, before: &str, needs_kind: bool) -> bool {
        let head = before.trim_end_matches(|it: char| is_inside_name(it) || ":/'|".contains(it));
        let is_kind = |kind: &&str| head.strip_suffix(*kind).is_some_and(|it| !it.ends_with(is_inside_name));
        match before[head.len()..].trim_start_matches(['\'', '|']) {
            "" => !needs_kind || KINDS.iter().any(is_kind),
            start if self.erasure.is_end_user => {
                let rest = start.trim_prefix("end-user:");
                let is_own = |it: &str| matches!(it, "" | "-") || self.erasure.covers_organisation(Some(it));
                rest.is_empty() || rest.strip_suffix('/').is_some_and(is_own)
            }
            // The object `user user:ann` is another user.
            start => (start == "user:" || (start == "mailto:" && !needs_kind)) && !KINDS.contains(&head),
        }
    }
}

/// Returns the properties that keep a job in the tree of its run. `quorate_records` defines them.
fn run_without_labels(properties: &Value) -> Option<Value> {
    let mut chain: Vec<Map<String, Value>> = serde_json::from_str(properties["RunChain"].as_str()?).ok()?;
    for key in &mut chain {
        key.remove("label");
    }
    Some(json!({ "Run": properties["Run"], "RunChain": json!(chain).to_string() }))
}

/// Latin letters are a range, because the result must not depend on the version of Unicode.
fn is_inside_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '.' | '_' | '@' | '+' | '-' | 'À'..='ɏ')
}

fn continues_name(rest: &str) -> bool {
    match rest.strip_prefix('/') {
        Some(rest) => !rest.starts_with("model:"),
        None => rest.trim_start_matches(['.', ':']).starts_with(is_inside_name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order() -> ErasureOrder {
        let erasure = json!({ "label": "x", "is_end_user": false, "digest": 0, "keys": [7], "feedback": [] });
        let order = json!({ "erasure": erasure, "name": "ann", "aliases": ["a@b.org"], "audit_from": 0 });
        serde_json::from_value(order).unwrap()
    }

    #[test]
    fn only_the_user_is_replaced_and_no_longer_name_or_team() {
        let others = "team ann, user:anna, user:ann/2, user:ann.lee, end-user:ann/1, ja@b.org, a@b.org.uk";
        assert_eq!(order().redact(others), others);
        assert_eq!(order().redact("user:ann/model:m, user ann. <a@b.org>"), "user:x/model:m, user x. <x>");
    }

    #[test]
    fn a_name_that_ends_with_the_persons_stays() {
        let others =
            "user user:ann, end-user:o/a@b.org, user:c/a@b.org, c:a@b.org, tag:user:ann, o'a@b.org, éa@b.org";
        assert_eq!(order().redact(others), others);
        assert_eq!(
            order().redact_prose("c/ann, c:ann, 'ann', mailto:a@b.org"),
            "c/ann, c:ann, 'x', mailto:x"
        );
        let fields = r#"{"added":["user:ann","ann"],"name":"user:ann"}"#;
        assert_eq!(order().redact_fields(fields, false), r#"{"added":["user:ann","x"],"name":"user:ann"}"#);
    }

    #[test]
    fn the_key_of_an_alert_is_redacted_only_if_its_subject_is_the_user() {
        assert_eq!(
            order().redact_key("spend_anomaly/user:ann/1700000000000"),
            "spend_anomaly/user:x/1700000000000"
        );
        assert_eq!(order().redact_key("increase_requested/0/user:ann"), "increase_requested/0/user:x");
        for other in ["spend_anomaly/team:a/user:ann/1700000000000", "kind/user:ann/2", "kind/user:c/a@b.org"]
        {
            assert_eq!(order().redact_key(other), other);
        }
    }

    #[test]
    fn only_the_persons_own_entries_lose_their_descriptions() {
        let fields = r#"{"label":"laptop","owner":{"team":"ann","user":"ann"}}"#;
        let redacted = ["key 7", "key 8"].map(|it| order().redact_fields(fields, order().owns(it)));
        assert_eq!(redacted[0], r#"{"label":"x","owner":{"team":"ann","user":"x"}}"#);
        assert_eq!(redacted[1], r#"{"label":"laptop","owner":{"team":"ann","user":"x"}}"#);
    }
}
