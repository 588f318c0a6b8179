//! Keeps a proof of who we are, and renews it ahead of its end. One task for each provider, so that however many requests
//! wait, one asks.

use super::aws::{Aws, session_name};
use super::aws_sigv4::Scope;
use super::entra::{self, Entra};
use super::error::Fault;
use super::google::Google;
use super::{Auth, AuthError, Issued, Proof, Surroundings};
use quorate_domain::{Clock, MonoTime, Name, Secret, Span};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;

/// After a failure we wait for so long, then for twice as long each time.
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// Whoever repairs something must not wait for long until it shows.
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// A proof that ends sooner is not asked for more often than this.
const RENEWAL_MIN: Duration = Duration::from_secs(1);

/// Keeps the proof for one provider. Its task ends with it.
pub(crate) struct Keeper {
    known: watch::Receiver<Known>,
    wanted: Arc<Notify>,
    clock: Arc<dyn Clock>,
    _renewal: JoinSet<()>,
}

/// What is known at a time. A proof that still holds counts more than that it could not be renewed.
#[derive(Debug, Default)]
struct Known {
    proof: Option<(Proof, MonoTime)>,
    failure: Option<Arc<AuthError>>,
}

impl Known {
    fn at(&self, now: MonoTime) -> Option<Result<Proof, Arc<AuthError>>> {
        let proof = self.proof.as_ref().filter(|(_, end)| *end > now).map(|(proof, _)| Ok(proof.clone()));
        proof.or_else(|| self.failure.clone().map(Err))
    }
}

impl Keeper {
    /// Keeps what proves us to a provider. Its credential is what the issuer is told, rather than the provider.
    pub(crate) fn of(
        provider: &Name,
        auth: &Auth,
        credential: Option<&Secret<String>>,
        surroundings: &Surroundings,
    ) -> Self {
        let credential = credential.cloned();
        let issuer = match auth.clone() {
            Auth::Aws { region, service, role } => Issuer::Aws(Aws {
                session: session_name(provider),
                scope: Scope { region, service },
                role,
                credential,
            }),
            Auth::Google => Issuer::Google(Google { credential }),
            Auth::Entra { tenant, client_id, scope } => {
                let scope = scope.unwrap_or_else(|| entra::SCOPE.to_owned());
                Issuer::Entra(Entra { tenant, client_id, scope, credential })
            }
        };
        let (provider, surroundings) = (provider.clone(), surroundings.clone());
        let (told, known) = watch::channel(Known::default());
        let (wanted, clock) = (Arc::new(Notify::new()), Arc::clone(&surroundings.clock));
        let renewal = Renewal { provider, issuer, surroundings, told, wanted: Arc::clone(&wanted) };
        let mut tasks = JoinSet::new();
        tasks.spawn(renewal.run());
        Self { known, wanted, clock, _renewal: tasks }
    }

    /// The proof of now. Waits for the first one, or for the next if the node slept through the end of the last.
    ///
    /// # Errors
    /// When there is none, and the last try to get one has just failed.
    pub(crate) async fn proof(&self) -> Result<Proof, Arc<AuthError>> {
        let mut known = self.known.clone();
        loop {
            self.wanted.notify_one();
            if let Some(answer) = known.borrow_and_update().at(self.clock.mono()) {
                return answer;
            }
            known.changed().await.expect("the task lives as long as its keeper");
        }
    }
}

/// Where proofs come from.
enum Issuer {
    Aws(Aws),
    Google(Google),
    Entra(Entra),
}

impl Issuer {
    async fn issue(&self, surroundings: &Surroundings) -> Result<Issued, AuthError> {
        match self {
            Self::Aws(aws) => aws.issue(surroundings).await,
            Self::Google(google) => google.issue(surroundings).await,
            Self::Entra(entra) => entra.issue(surroundings).await,
        }
    }
}

/// The task that renews.
struct Renewal {
    provider: Name,
    issuer: Issuer,
    surroundings: Surroundings,
    told: watch::Sender<Known>,
    wanted: Arc<Notify>,
}

impl Renewal {
    async fn run(self) {
        let mut pause = PAUSE_MIN;
        loop {
            // What nobody has used since it was issued is not renewed: the provider may be gone.
            self.wanted.notified().await;
            match self.issuer.issue(&self.surroundings).await.and_then(unexpired) {
                Ok(issued) => {
                    pause = PAUSE_MIN;
                    let rest = self.tell(issued);
                    tokio::time::sleep(rest).await;
                }
                Err(error) => {
                    tracing::warn!(provider = %self.provider, %error, "cannot obtain a temporary credential for a provider");
                    self.told.send_modify(|known| known.failure = Some(Arc::new(error)));
                    tokio::time::sleep(pause).await;
                    pause = (pause * 2).min(PAUSE_MAX);
                    // Whoever comes now waits for what the next try brings.
                    self.told.send_modify(|known| known.failure = None);
                }
            }
        }
    }

    /// Publishes a proof. Returns after how long it is to be renewed.
    fn tell(&self, Issued { proof, lasts }: Issued) -> Duration {
        let end = match lasts {
            Some(lasts) => self.surroundings.clock.mono().plus(Span::of(lasts)),
            None => MonoTime::NEVER,
        };
        self.told.send_replace(Known { proof: Some((proof, end)), failure: None });
        lasts.map_or(Duration::MAX, renewed_after)
    }
}

/// A proof that has ended when it arrives is a failure: requests would wait for one after the other without end.
fn unexpired(issued: Issued) -> Result<Issued, AuthError> {
    if issued.lasts.is_some_and(|lasts| lasts.is_zero()) {
        return Err(Fault::Expired.at("the issued temporary credential"));
    }
    Ok(issued)
}

/// Three to four fifths of its time: what is left is enough to try again and again, and a cluster does not ask all at once.
/// Issuers that give out the same proof until shortly before its end are asked again after as large a part of the rest.
fn renewed_after(lasts: Duration) -> Duration {
    let share = 0.6 + 0.2 * f64::from(getrandom::u32().unwrap_or_default()) / f64::from(u32::MAX);
    lasts.mul_f64(share).max(RENEWAL_MIN)
}
