//! Translates keys. Where one cannot be kept as it is, it gets less access and never more.

use super::{Import, Tables, USER_TAG, key_name, unsupported_restrictions};
use crate::limits::LIMITS;
use crate::parse_loose_values::{instant, is_true, is_unset, label, set, text, texts};
use crate::report::Verdict::Unnecessary;
use quorate_domain::AddressRange;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The expiry of a deleted key. `POST /apply` does not create a key that has expired and is disabled.
const LONG_AGO: &str = "2000-01-01T00:00:00Z";

impl<'a> Import<'a> {
    /// Disables the keys in LiteLLM's archive, except those that were created again with the same secret.
    /// A token that is no hash cannot have been imported.
    pub(super) fn add_deleted_keys(&mut self, tables: &Tables) {
        let live: BTreeSet<_> = tables.keys.iter().map(|row| text(&row["token"])).collect();
        let mut seen = BTreeSet::new();
        for (index, row) in tables.deleted_keys.iter().enumerate() {
            let (hash, place) = (text(&row["token"]), format!("deleted key {}", key_name(row, index)));
            if live.contains(&hash) {
                self.note(&place, "it stays valid, because the table of live keys has it too");
            } else if check_hash(&hash).is_ok() && seen.insert(hash.clone()) {
                self.report.add(Unnecessary, place, "left out, or disabled if it was imported before");
                self.add("keys", json!({ "sha256": hash, "expires_at": LONG_AGO, "disabled": true }), None);
            }
        }
    }

    pub(super) fn add_key(&mut self, place: &str, row: &Value) -> Result<(), String> {
        let (hash, expires) = (text(&row["token"]), instant(&row["expires"])?);
        if row["team_id"] == "litellm-dashboard" {
            self.report.add(Unnecessary, place, "left out: it is a login to LiteLLM's web page");
            return Ok(());
        }
        check_hash(&hash)?;
        if let Some((_, time)) = expires.as_ref().filter(|(at, _)| *at <= self.destination.now) {
            self.report.add(
                Unnecessary,
                place,
                "it has expired: left out, or disabled if it was imported before",
            );
            self.add("keys", json!({ "sha256": hash, "expires_at": time, "disabled": true }), None);
            return Ok(());
        }
        let (budgets, spent) = self.limits(place, row)?;
        let mut key = json!({ "sha256": hash, "budgets": budgets });
        set(&mut key, "label", label(&row["key_alias"]).or(label(&row["key_name"])));
        set(&mut key, "expires_at", expires.map(|(_, text)| text));
        let above = self.set_owner(place, row, &mut key)?;
        self.budget_link(row).write_to(&mut key)?;
        let rows = || above.iter().copied().chain([row]);

        let (routes, unknown) = self.destination.models.allowed(rows().map(|it| &it["models"]));
        unknown.iter().for_each(|name| {
            self.note(
                place,
                format!(
                    "the model {name} is not a route of this cluster: create one, and import with --overwrite"
                ),
            );
        });
        set(&mut key, "allowed_models", routes.map(Vec::from_iter));
        let wanted = rows().flat_map(|it| texts(&it["metadata"]["guardrails"]));
        let (guardrails, missing): (BTreeSet<_>, _) =
            wanted.partition(|name| self.destination.guardrails.contains(name));
        missing.iter().for_each(|name| {
            self.note(place, format!("imported disabled: this cluster lacks its guardrail {name}"));
        });
        key["guardrails"] = json!(guardrails);
        let is_restricted = self.restrict(place, row, &above, &mut key)?;
        set(
            &mut key,
            "disabled",
            (is_restricted || !missing.is_empty() || rows().any(|it| is_true(&it["blocked"])))
                .then_some(true),
        );
        self.add("keys", key, spent.map(|spent| (hash, spent)));
        Ok(())
    }

    /// Sets the key's addresses. Returns whether it or an owner has a restriction that cannot be carried over.
    fn restrict(
        &mut self,
        place: &str,
        row: &Value,
        above: &[&Value],
        key: &mut Value,
    ) -> Result<bool, String> {
        let mut lost = BTreeSet::new();
        let paths = texts(&row["allowed_routes"]);
        if !paths.is_empty() && !paths.iter().any(|it| it == "llm_api_routes" || it == "openai_routes") {
            lost.insert("its allowed_routes".to_owned());
        }
        let addresses: Result<Vec<AddressRange>, _> =
            texts(&row["allowed_ips"]).iter().map(|it| it.parse()).collect();
        lost.extend(addresses.as_ref().err().map(|cause| format!("its allowed_ips, of which {cause},")));
        set(key, "allowed_addresses", addresses.ok().filter(|it| !it.is_empty()).map(|it| json!(it)));

        let of_key = [row, self.shared_budget(row)?].into_iter().flat_map(unsupported_restrictions::lost);
        lost.extend(of_key.map(|name| format!("its {name}")));
        let user = self.tenant("user", &row["user_id"]).ok().flatten().map(|(_, user)| user);
        for owner in above.iter().copied().chain(user) {
            let names =
                [owner, self.shared_budget(owner)?].into_iter().flat_map(unsupported_restrictions::lost);
            lost.extend(names.map(|name| format!("its owner's {name}")));
        }
        // A user who is only a tag limits nothing, although LiteLLM applies their rate limits to the keys of a team.
        if let Some(user) = user.filter(|_| key["user"].is_null()) {
            let rates = LIMITS
                .iter()
                .map(|it| it.0)
                .filter(|it| *it != "max_budget" && unsupported_restrictions::is_set(&user[it]));
            lost.extend(rates.map(|name| format!("its user's {name}")));
        }
        lost.iter()
            .for_each(|what| self.note(place, format!("imported disabled: {what} cannot be enforced")));
        Ok(!lost.is_empty())
    }

    /// Sets the owners, and the MCP servers that they allow.
    ///
    /// Returns the rows whose restrictions also apply to the key.
    fn set_owner(&mut self, place: &str, row: &Value, key: &mut Value) -> Result<Vec<&'a Value>, String> {
        let team = self.tenant("team", &row["team_id"])?;
        let ids = team
            .iter()
            .map(|(_, team)| &team["organization_id"])
            .chain([&row["organization_id"], &row["org_id"]]);
        let organisation =
            self.tenant("organisation", { ids }.find(|id| !is_unset(id)).unwrap_or(&Value::Null))?;
        // LiteLLM takes any text as a key's user.
        let user = self.tenant("user", &row["user_id"]).unwrap_or_else(|_| {
            self.note(place, "imported without its user, who is not in the source");
            None
        });
        if team.is_some() && user.as_ref().is_some_and(|(_, user)| !is_unset(&user["max_budget"])) {
            self.note(
                place,
                "its user is only a tag, because the personal budget would otherwise limit this team key",
            );
            key["tags"] = user.iter().map(|(name, _)| format!("{USER_TAG}{name}")).collect();
        } else {
            set(key, "user", user.as_ref().map(|it| it.0.clone()));
        }
        let limits: Vec<_> = user.iter().chain(&organisation).map(|(_, row)| *row).collect();
        set(key, "mcp", self.mcp_list(place, [row, team.as_ref().map_or(&Value::Null, |it| it.1)], &limits));
        set(key, "team", team.as_ref().map(|it| it.0.clone()));
        set(key, "organisation", organisation.as_ref().map(|it| it.0.clone()));
        Ok(team.or(user).into_iter().chain(organisation).map(|(_, row)| row).collect())
    }
}

fn check_hash(token: &str) -> Result<(), String> {
    let is_hash = token.len() == 64 && token.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_hash { Ok(()) } else { Err("its token is not a SHA-256 hash".to_owned()) }
}
