//! Checks the rules that tie an alert receiver to its team and to the cluster's mail server.

use crate::options::SmtpOauth;
use crate::{Catalog, ObjectId, ReceiverKind, ReceiverSpec, Rejection, Smtp, TeamSpec};
use quorate_domain::Name;

const PER_TEAM_MAX: usize = 10;
/// A new encryption key rewrites all receivers and providers in one command, so they must fit into one.
const TOTAL_MAX: usize = 500;
/// One organisation must not use up the total.
const PER_ORGANISATION_MAX: usize = 200;

impl Catalog {
    /// Returns a receiver's own mail server, or else the cluster's.
    ///
    /// # Errors
    /// There is neither.
    pub fn mail_server<'a>(&'a self, receiver: &'a ReceiverSpec) -> Result<&'a Smtp, &'static str> {
        self.mail_server_with_owner(receiver).map(|(smtp, _)| smtp)
    }

    /// Returns the token service of the server that [`Self::mail_server`] returns. It is unstable.
    ///
    /// # Errors
    /// There is no server, or its receiver may not use OAuth.
    #[doc(hidden)]
    pub fn mail_oauth(&self, receiver: &ReceiverSpec) -> Result<Option<SmtpOauth>, &'static str> {
        let (_, owner) = self.mail_server_with_owner(receiver)?;
        let options = self.options_of_object(&ObjectId::Receiver(owner.name.clone()));
        owner.check_options(&options).map(|()| options.smtp_oauth)
    }

    fn mail_server_with_owner<'a>(
        &'a self,
        receiver: &'a ReceiverSpec,
    ) -> Result<(&'a Smtp, &'a ReceiverSpec), &'static str> {
        let others = self.receivers.values().map(|it| &it.spec);
        let shared = others.filter(|it| it.team.is_none() && it.name != receiver.name);
        [receiver].into_iter().chain(shared).find_map(|it| Some((it.smtp.as_ref()?, it))).ok_or(
            "smtp: the cluster has no mail server: give one here, or ask an admin for an email receiver of \
             the cluster that has one",
        )
    }

    /// Returns a team's receivers.
    pub fn receivers_of<'a>(&'a self, team: &'a Name) -> impl Iterator<Item = &'a ReceiverSpec> {
        self.receivers.values().map(|it| &it.spec).filter(move |it| it.team.as_ref() == Some(team))
    }

    /// Checks the table after a receiver was written or deleted.
    pub(super) fn check_receiver(&self, name: &Name) -> Result<(), Rejection> {
        let object = ObjectId::Receiver(name.clone());
        let team = self.receivers.get(name).and_then(|it| it.spec.team.as_ref());
        if team.is_some_and(|team| self.receivers_of(team).count() > PER_TEAM_MAX) {
            let problem = format!("a team may have at most {PER_TEAM_MAX} receivers");
            return Err(Rejection::Invalid { object, problem });
        }
        let organisation_of = |team: Option<&Name>| self.teams.get(team?)?.spec.organisation.as_ref();
        let own = organisation_of(team);
        let siblings = self.receivers.values().filter(|it| organisation_of(it.spec.team.as_ref()) == own);
        if own.is_some() && siblings.count() > PER_ORGANISATION_MAX {
            let problem = format!("an organisation may have at most {PER_ORGANISATION_MAX} receivers");
            return Err(Rejection::Invalid { object, problem });
        }
        if self.receivers.len() > TOTAL_MAX {
            let problem = format!("a cluster may have at most {TOTAL_MAX} receivers");
            return Err(Rejection::Invalid { object, problem });
        }
        let mut all = self.receivers.values().map(|it| &it.spec);
        let Some(borrower) = all.find(|it| it.kind == ReceiverKind::Email && it.smtp.is_none()) else {
            return Ok(());
        };
        let by = ObjectId::Receiver(borrower.name.clone());
        match self.mail_server(borrower) {
            Ok(_) => Ok(()),
            Err(_) if !self.exists(&object) => Err(Rejection::StillUsed { object, by }),
            Err(problem) => Err(Rejection::Invalid { object: by, problem: problem.to_owned() }),
        }
    }

    /// Checks that a team which has left an organisation has no receiver. That organisation's admins chose
    /// its destination, and must not get the next organisation's alerts.
    pub(super) fn check_no_receiver_follows(&self, before: &TeamSpec) -> Result<(), Rejection> {
        let receiver = self.receivers_of(&before.name).next().filter(|_| before.organisation.is_some());
        receiver.map_or(Ok(()), |ReceiverSpec { name, .. }| {
            let problem = format!("delete its alert receiver {name} before it leaves its organisation");
            Err(Rejection::Invalid { object: ObjectId::Team(before.name.clone()), problem })
        })
    }
}
