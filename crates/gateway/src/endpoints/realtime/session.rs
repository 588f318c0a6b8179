//! A session under way: events go both ways, each side no faster than the other takes them, and an answer is asked for when it is paid for.

use super::close::End;
use super::connect::Partner;
use super::state::{Session, is_counted};
use crate::admission::SendGuard;
use crate::billing::{AttemptReservation, WithoutUsage};
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::request::{Admitted, Charged, Client, FailedAttempt, Inference, Turn};
use crate::targets::Target;
use axum::extract::ws::{Message, WebSocket};
use futures_util::StreamExt;
use futures_util::stream::SplitStream;
use parking_lot::Mutex;
use quorate_dialect::openai::{InvalidRequest, ReportedUsage, Unbounded};
use quorate_dialect::realtime::{Extras, News, Refused, Said, Wish, error_event, event_id};
use quorate_dialect::{ErrorBody, ErrorKind};
use quorate_upstream::{Hearing, Saying};
use std::sync::Arc;
use tokio::sync::{Mutex as AsyncMutex, Notify, oneshot};

/// What only the client's direction needs.
pub(super) struct Mouth {
    pub(super) saying: Saying,
    /// `None` while it is being reserved for.
    admitted: Option<Admitted>,
}

/// Passes events on until one side, or this node, ends the session.
pub(super) async fn run(
    services: &Arc<Services>,
    admitted: Admitted,
    partner: Partner,
    socket: WebSocket,
) -> Charged {
    let _open = services.node.metrics.stream_open();
    let Partner { target, conversation, created, saying, mut hearing } = partner;
    let (sink, mut client) = socket.split();
    let session = Session {
        services: Arc::clone(services),
        target: Arc::new(target),
        conversation: Mutex::new(conversation),
        answering: Mutex::new(None),
        changed: Notify::new(),
        spoken: Notify::new(),
        client: AsyncMutex::new(sink),
        last_said: Mutex::new(services.node.now()),
        charged: Mutex::new(Charged::NOTHING),
    };
    let pass = SendGuard::new(&services.admission.keys, &admitted.payer);
    let mut mouth = Mouth { saying, admitted: Some(admitted) };
    let end = tokio::select! {
        // Its end first: nothing more is passed on once it has come.
        biased;
        end = session.over(&pass) => end,
        end = session.hear_provider(&created, &mut hearing) => end,
        end = session.hear_client(&mut client, &mut mouth) => end,
    };
    session.end(end, client, mouth.saying, hearing).await;
    session.charged.into_inner()
}

impl Session {
    async fn hear_client(&self, client: &mut SplitStream<WebSocket>, mouth: &mut Mouth) -> End {
        loop {
            let wish = tokio::select! {
                () = self.spoken.notified() => Ok(Some(self.conversation.lock().answer_to_speech())),
                said = client.next() => match said {
                    Some(Ok(message)) => self.take(message, mouth).await,
                    Some(Err(_)) | None => Err(End::ClientLeft),
                }
            };
            let done = match wish {
                Ok(Some(wish)) => self.ask(wish, mouth).await,
                Ok(None) => Ok(()),
                Err(end) => Err(end),
            };
            if let Err(end) = done {
                return end;
            }
        }
    }

    /// Passes on what a client says, unless it wants an answer.
    async fn take(&self, message: Message, mouth: &mut Mouth) -> Result<Option<Wish>, End> {
        self.was_active();
        let text = match message {
            Message::Text(text) => text,
            Message::Close(_) => return Err(End::ClientLeft),
            Message::Ping(_) | Message::Pong(_) => return Ok(None),
            Message::Binary(_) => {
                self.object(&InvalidRequest::NotAnObject.into(), None).await;
                return Ok(None);
            }
        };
        let heard = self.conversation.lock().hear(&text);
        match heard {
            Ok(Said::Answer(wish)) => return Ok(Some(wish)),
            Ok(Said::Plain(event)) => {
                let said = mouth.saying.say(event.into_owned()).await;
                said.map_err(|_| self.provider_left())?;
            }
            Err(refused) => {
                let error = match refused {
                    Refused::Invalid(invalid) => invalid.into(),
                    Refused::Unbounded(unbounded) => unbounded.into(),
                };
                self.object(&error, event_id(&text).as_deref()).await;
            }
        }
        Ok(None)
    }

    /// Has the provider answer, if that can be paid for.
    async fn ask(&self, wish: Wish, mouth: &mut Mouth) -> Result<(), End> {
        if self.answering.lock().is_some() {
            let error = ErrorBody::new(
                ErrorKind::InvalidRequestError,
                "an answer is under way: wait for response.done, or cancel it",
            );
            let error = error.coded("conversation_already_has_active_response");
            self.tell(error_event(&error, wish.event_id())).await;
            return Ok(());
        }
        match self.reserve(&wish, mouth).await {
            Ok(stake) => {
                let event = {
                    let mut conversation = self.conversation.lock();
                    // Where budgets count, nobody's word is taken for how long an answer gets without a limit.
                    let is_bounded = conversation.extras() != Extras::Allowed && wish.limit.is_none();
                    let limit = is_bounded.then_some(self.target.model.spec.output_tokens_max);
                    conversation.ask(wish, stake.lowered_limit.or(limit))
                };
                *self.answering.lock() = Some(stake);
                self.changed.notify_waiters();
                mouth.saying.say(event).await.map_err(|_| self.provider_left())
            }
            Err(error) => {
                self.object(&error, wish.event_id()).await;
                Ok(())
            }
        }
    }

    /// Reserves the most that an answer can cost. In a task of its own: when the session ends meanwhile, that gives everything back.
    async fn reserve(&self, wish: &Wish, mouth: &mut Mouth) -> Result<AttemptReservation, RequestError> {
        let Some(mut admitted) = mouth.admitted.take() else { return Err(RequestError::NotReady) };
        let (bound, extras) = {
            let conversation = self.conversation.lock();
            (conversation.bound(), conversation.extras())
        };
        let model = admitted.inference.model().to_owned();
        admitted.inference = Inference::Turn(Turn::new(model, bound, wish.limit));
        let (services, target) = (Arc::clone(&self.services), Arc::clone(&self.target));
        let (mut client, _waiting) = Client::new();
        let (give, reserved) = oneshot::channel();
        self.services.node.drain.spawn(async move {
            let stake = reserve_answer(&services, &mut admitted, (&target, extras), &mut client).await;
            if let Err((_, Ok(stake))) = give.send((admitted, stake)) {
                services.node.funds.cancel(stake.reservation);
            }
        });
        let (admitted, stake) = reserved.await.map_err(|_| RequestError::NotReady)?;
        mouth.admitted = Some(admitted);
        stake
    }

    async fn hear_provider(&self, created: &str, hearing: &mut Hearing) -> End {
        if let Err(end) = self.pass_on(created).await {
            return end;
        }
        loop {
            let event = tokio::select! {
                event = hearing.hear() => event,
                () = self.stalled() => {
                    let provider = self.target.provider.name().to_string();
                    return End::Failed(RequestError::ProviderTimeout { provider, may_have_been_charged: true });
                }
            };
            let Ok(Some(event)) = event else { return self.provider_left() };
            self.was_active();
            if let Err(end) = self.pass_on(&event).await {
                return end;
            }
        }
    }

    /// Learns from an event of the provider, and passes it on. The end of an answer is told when that is settled.
    async fn pass_on(&self, event: &str) -> Result<(), End> {
        let told = self.conversation.lock().told(event);
        match told.news {
            News::Nothing => {}
            News::Spoken => self.spoken.notify_one(),
            News::Begun => self.check_asked()?,
            News::Ended(usage) => self.settle(usage, WithoutUsage::BOUND).await,
            News::Failed(usage) => self.settle(usage, WithoutUsage::Nothing).await,
            News::NotBegun => self.settle(ReportedUsage::Absent, WithoutUsage::Nothing).await,
        }
        if let Some(event) = told.forward {
            self.tell(event.into_owned()).await;
        }
        Ok(())
    }

    /// An answer that nobody asked for is not paid for: no more of it is taken.
    fn check_asked(&self) -> Result<(), End> {
        if self.answering.lock().is_some() || self.conversation.lock().extras() == Extras::Allowed {
            return Ok(());
        }
        let provider = self.target.provider.name().to_string();
        tracing::error!(
            request = self.target.label.request(),
            provider,
            "the provider answers in a session without having been asked: the session is ended"
        );
        Err(End::Failed(RequestError::ProviderBadAnswer(provider)))
    }

    /// Tells the client why something that it said does not reach the provider.
    async fn object(&self, error: &RequestError, about: Option<&str>) {
        self.tell(error_event(&error.body(), about)).await;
    }

    fn was_active(&self) {
        *self.last_said.lock() = self.services.node.now();
    }

    fn provider_left(&self) -> End {
        let provider = self.target.provider.name().to_string();
        let may_have_been_charged = self.answering.lock().is_some();
        End::Failed(RequestError::ProviderUnreachable { provider, may_have_been_charged })
    }
}

/// Reserves for an answer, by the key and the budgets of now.
async fn reserve_answer(
    services: &Services,
    admitted: &mut Admitted,
    (target, extras): (&Target, Extras),
    caller: &mut Client,
) -> Result<AttemptReservation, RequestError> {
    let (payer, model) = admitted.payer_and_model();
    services.admission.readmit(payer, model).await?;
    if extras == Extras::Allowed && is_counted(services, admitted, target) {
        return Err(Unbounded::BegunWithoutBudget.into());
    }
    // No cheaper model can go on with it.
    admitted.may_use_cheaper = false;
    let leisure = admitted.options.budget_wait;
    let mut stake = match services.reserver.reserve(admitted, target, leisure, caller).await {
        Ok(stake) => stake,
        Err(FailedAttempt::Rejected(error)) => return Err(error),
        Err(FailedAttempt::HeldBack(cool_down)) => return Err(RequestError::CoolingDown(cool_down.left)),
        Err(
            FailedAttempt::Abandoned { .. } | FailedAttempt::TakenByOtherLeg | FailedAttempt::Target { .. },
        ) => {
            return Err(RequestError::CutOff);
        }
    };
    services.reserver.capacity.charge_request(&mut stake).await;
    // It may have stood in line there, too.
    if let Err(error) = SendGuard::new(&services.admission.keys, &admitted.payer).check() {
        services.node.funds.cancel(stake.reservation);
        return Err(error);
    }
    Ok(stake)
}
