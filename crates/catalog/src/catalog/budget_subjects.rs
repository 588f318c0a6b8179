//! What a request says of whose budgets it spends, besides whose key it carries.

use crate::{ApiKey, Catalog, KeySpec};
use quorate_domain::{EndUserId, Name, Subject, Tags};
use std::collections::BTreeSet;
use std::num::NonZeroU8;

/// What a request says of whose budgets it spends. It can only put the request under further budgets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The route it asks for.
    pub route: Name,
    /// Tags it gives itself.
    pub tags: Tags,
    /// The end user it is for.
    pub end_user: EndUser,
}

/// Whom a request says it is for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndUser {
    /// It does not say.
    Unsaid,
    /// It says something that is no end user's id.
    Unusable,
    /// This one.
    Is(EndUserId),
}

impl Claim {
    /// The first tag that a request with this key may not give itself: it would spend what is others'.
    #[must_use]
    pub fn forbidden_tag(&self, key: &KeySpec) -> Option<&Name> {
        self.tags.iter().find(|tag| !key.request_tags.contains(tag) && !key.tags.contains(tag))
    }
}

/// Returns whether an organisation can have end users. With a slash in its name, its subjects would be ambiguous.
fn has_end_users(organisation: &Name) -> bool {
    !organisation.as_str().contains('/')
}

impl Catalog {
    /// The tags of the key and those of the request, each once; whoever gives them, in one order: requests that take the same
    /// budgets in different orders would wait for each other.
    fn tags_of(key: &KeySpec, claim: &Claim) -> impl Iterator<Item = Subject> {
        let tags: BTreeSet<Name> = key.tags.iter().chain(claim.tags.iter()).cloned().collect();
        tags.into_iter().map(Subject::Tag)
    }

    /// The organisation whose end users requests with this key are for.
    #[must_use]
    pub fn serves_end_users_of<'a>(&'a self, key: &'a ApiKey) -> Option<&'a Name> {
        let organisation = self.organisations_of(&key.spec.owner).next();
        organisation.filter(|name| has_end_users(name))
    }

    /// Those whose budgets a request with this key spends: the key, by itself and on the route, its user, team and
    /// organisation, its tags, and its end user by itself and on the route.
    #[must_use]
    pub fn subjects_of(&self, key: &ApiKey, claim: &Claim) -> Vec<Subject> {
        let tenants = self.tenants_of(&key.spec.owner);
        let organisation = tenants.organisation.map(|it| &it.spec.name);
        let mut subjects = Vec::with_capacity(8);
        subjects.push(Subject::Key(key.id));
        subjects.push(Subject::KeyModel(key.id, claim.route.clone()));
        subjects.extend(key.spec.owner.user.clone().map(Subject::User));
        subjects.extend(tenants.team.map(|it| Subject::Team(it.spec.name.clone())));
        subjects.extend(organisation.cloned().map(Subject::Organisation));
        subjects.extend(Self::tags_of(&key.spec, claim));
        if let EndUser::Is(id) = &claim.end_user
            && let Some(organisation) = organisation.filter(|name| has_end_users(name))
        {
            subjects.push(Subject::EndUser(organisation.clone(), id.clone()));
            subjects.push(Subject::EndUserModel(organisation.clone(), id.clone(), claim.route.clone()));
        }
        subjects
    }

    /// Whether there is somebody whom a budget for this subject would limit.
    #[must_use]
    pub fn has_subject(&self, subject: &Subject) -> bool {
        match subject {
            // Of an organisation's end users nobody has a list.
            Subject::Organisation(name) | Subject::EndUser(name, _) | Subject::EndUserDefault(name) => {
                self.organisations.contains_key(name)
            }
            Subject::EndUserModel(name, _, route) => {
                self.organisations.contains_key(name) && self.routes.contains_key(route)
            }
            Subject::Team(name) => self.teams.contains_key(name),
            Subject::User(name) => self.users.contains_key(name),
            Subject::Key(id) => self.keys.contains_key(id),
            // A tag is there as soon as somebody names it.
            Subject::Tag(_) => true,
            Subject::Provider(name) => self.providers.contains_key(name),
            Subject::Credential(provider, _) => self.subjects_at(provider).contains(subject),
            Subject::Model(name) => self.models.contains_key(name),
            Subject::KeyModel(id, route) => self.keys.contains_key(id) && self.routes.contains_key(route),
        }
    }

    /// All whose budgets limit what is asked of a provider: itself, its models and its credentials.
    #[must_use]
    pub fn subjects_at(&self, provider: &Name) -> Vec<Subject> {
        let models = self.models.values().filter(|model| model.spec.provider == *provider);
        let models = models.map(|model| Subject::Model(model.spec.name.clone()));
        let pool = self.providers.get(provider).and_then(|provider| provider.spec.credential.as_ref());
        let numbers =
            (1..=u8::MAX).filter_map(NonZeroU8::new).take(pool.map_or(0, |pool| pool.iter().count()));
        let credentials = numbers.map(|number| Subject::Credential(provider.clone(), number));
        models.chain(credentials).chain([Subject::Provider(provider.clone())]).collect()
    }
}
