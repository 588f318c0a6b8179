//! Describes the keys whose own rules refuse calls that their other settings allow. Pure.

use crate::responses::{AffectedKey, AffectedKeys};
use quorate_catalog::{Catalog, Role};
use quorate_domain::{LogTime, Name};
use quorate_rules::internal::{Conflict, Needs, conflicts};

/// The most keys that one entry names.
const NAMED_MAX: usize = 10;

/// Returns an entry for each conflict. Those of services are `pending` unless the cluster `checks_services`.
pub(super) fn find(catalog: &Catalog, now: LogTime, checks_services: bool) -> Vec<AffectedKeys> {
    let keys = catalog.keys().values().map(|key| &**key);
    let usable = keys.filter(|key| key.role == Role::Client && catalog.check_usable(key, now).is_ok());
    let entries = conflicts(catalog, usable).into_iter().map(|(conflict, keys)| {
        let (state, (problem, next)) =
            (state(&conflict, checks_services), problem_and_remedy(&conflict, checks_services));
        let named = keys.iter().take(NAMED_MAX).map(|key| AffectedKey {
            id: key.id.get(),
            label: key.spec.label.as_ref().map(ToString::to_string),
        });
        AffectedKeys {
            state: state.to_owned(),
            problem,
            next,
            count: keys.len() as u64,
            keys: named.collect(),
        }
    });
    entries.collect()
}

const fn state(conflict: &Conflict, checks_services: bool) -> &'static str {
    match conflict {
        Conflict::Guardrail(..) | Conflict::McpServer(..) if !checks_services => "pending",
        Conflict::Guardrail(..)
        | Conflict::McpServer(..)
        | Conflict::UncheckedPassthrough(_)
        | Conflict::GuardedPassthrough(_)
        | Conflict::AddedModel(_)
        | Conflict::Realtime(..) => "refused",
        Conflict::WildcardRealtime(..)
        | Conflict::Preference(..)
        | Conflict::NamedModel
        | Conflict::Replay
        | Conflict::EndUser => "note",
    }
}

fn problem_and_remedy(conflict: &Conflict, checks_services: bool) -> (String, String) {
    let (problem, remedy) = match conflict {
        Conflict::Guardrail(name, needs) => return undeclared(("guardrail", "guardrail"), name, needs, checks_services),
        Conflict::McpServer(name, needs) => return undeclared(("MCP server", "mcp"), name, needs, checks_services),
        Conflict::Preference(name, needs) => {
            let (problem, remedy) = undeclared(("guardrail", "guardrail"), name, needs, checks_services);
            let when = if checks_services { "" } else { " after finalization" };
            return (format!("if a request's `provider` asks for a region or zero retention{when}, {problem}"), remedy);
        }
        Conflict::UncheckedPassthrough("allowed_models") => (
            "with allowed_models, passthrough takes only chat and embedding requests for a model that one of \
             the key's routes reaches".to_owned(),
            "send other calls with a key that has no allowed_models",
        ),
        Conflict::UncheckedPassthrough(setting) => {
            (format!("with {setting}, passthrough is refused"), "call a route instead, and empty the key's passthrough")
        }
        Conflict::GuardedPassthrough(name) => (
            format!("guardrail {name} cannot screen passthrough, so it refuses each call that it may apply to"),
            "call a route instead; for a route's guardrail, you can pass through to a copy of the provider",
        ),
        Conflict::Realtime(route, name) | Conflict::WildcardRealtime(route, name) => (
            format!("the forced parameter {name} refuses realtime sessions on route {route}"),
            "stop forcing it, or add it to the route's parameters.drop_unsupported",
        ),
        Conflict::AddedModel(route) => (
            format!("on route {route}, the parameter fallbacks names a model outside the key's region or retention"),
            "declare that model's region and retention, or remove it from the parameter",
        ),
        Conflict::NamedModel => (
            "allowed_models, region and zero_retention also apply to a model that a body names, such as an \
             adviser, an image tool's model or a session's transcriber".to_owned(),
            "if clients name one, give these keys a route to it, and declare its region and retention",
        ),
        Conflict::Replay => (
            "with zero_retention, a repeated Idempotency-Key gets 409 and no stored response".to_owned(),
            "let the client keep the first response",
        ),
        Conflict::EndUser => (
            "with end_user = \"required\", uploads and MCP's prompts and resources need an end user too".to_owned(),
            "send the header x-quorate-end-user",
        ),
    };
    (problem, remedy.to_owned())
}

fn undeclared(
    (kind, command): (&str, &str),
    name: &Name,
    (region, zero_retention): &Needs,
    checks_services: bool,
) -> (String, String) {
    let (step, before_region, retained) = if checks_services {
        (format!("run `quorate {command} set {name} "), String::new(), "true".to_owned())
    } else {
        ("finalize with `".to_owned(), format!("{command}:{name}="), format!("{command}:{name}"))
    };
    let region = region.as_ref().map(|it| (format!("region {it}"), format!("--region {before_region}{it}")));
    let retention =
        zero_retention.then(|| ("zero_retention".to_owned(), format!("--zero-retention {retained}")));
    let (needed, flags): (Vec<_>, Vec<_>) = region.into_iter().chain(retention).unzip();
    let (needed, flags) = (needed.join(" with "), flags.join(" "));
    (
        format!("calls that need {kind} {name} are refused, because it does not declare {needed}"),
        format!("if that is true of the service, {step}{flags}`; otherwise give these keys another {kind}"),
    )
}
