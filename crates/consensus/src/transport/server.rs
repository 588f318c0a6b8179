//! The answering side: accepts peers, checks who they are, and answers what they ask.

use super::connection_limit::Places;
use super::frame::{FRAME_MAX, FrameError, Frames};
use super::handler::RequestHandler;
use super::handshake::{self, Peer};
use super::inbound_streams::{Answers, Appends, Arrival, install};
use super::message::{Request, Response};
use super::rejections::Told;
use crate::codec::{self, Kind};
use crate::host::{Socket, Stream};
use crate::raft::Types;
use crate::store::{Snapshots, StateStore};
use crate::trust::{Keyring, Register, Shown};
use futures_util::StreamExt as _;
use openraft::Raft;
use quorate_domain::NodeId;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt as _, BufWriter};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio_util::codec::FramedRead;

/// Answers that may wait for the network: as many as there can be questions under way.
const ANSWERS_MAX: usize = 1_024;
/// Questions of one peer that are worked on at once; more wait in its connection.
const QUESTIONS_MAX: usize = 1_024;
/// Each node calls each other once, and again when a connection breaks.
const MEMBERS_MAX: usize = 256;
/// Who has not shown yet that it is a member, and who is none. A member is through in milliseconds: it would take hundreds of
/// callers a second to keep it out.
const STRANGERS_MAX: usize = 128;
/// Whoever asks for a place says no more than this, and gets no more time: its own patience is as long.
const QUESTION_MAX: usize = 4_096;
const QUESTION_PATIENCE: Duration = Duration::from_secs(5);

/// Accepts peers.
#[derive(Clone, Debug)]
pub(crate) struct Listener<H> {
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) register: Arc<Register>,
    pub(crate) told: Told,
    pub(crate) raft: Raft<Types, StateStore>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) service: H,
}

impl<H: RequestHandler> Listener<H> {
    /// Runs until it is dropped.
    pub(crate) async fn run(self, socket: Box<dyn Socket>) {
        let (mut strangers, mut members) = (Places::new(STRANGERS_MAX), Places::new(MEMBERS_MAX));
        loop {
            tokio::select! {
                accepted = socket.accept() => match accepted {
                    Ok(stream) => strangers.take(self.clone().meet(stream)),
                    Err(error) => {
                        tracing::warn!(%error, "a peer's connection could not be accepted");
                        tokio::time::sleep(Duration::from_millis(100)).await;
                    }
                },
                met = strangers.next() => if let Some((stream, member)) = met {
                    members.take(self.clone().serve(stream, member));
                },
                () = members.next() => {}
            }
        }
    }

    /// Finds out who calls. A member is given back; a stranger is answered on the spot.
    async fn meet(self, stream: Stream) -> Option<(Stream, Shown)> {
        let from = stream.peer.clone();
        match handshake::answer(stream, &self.keyring, &self.register).await {
            Ok((stream, Peer::Member(shown))) => return Some((stream, shown)),
            Ok((stream, Peer::Stranger)) => {
                let answered = tokio::time::timeout(QUESTION_PATIENCE, self.answer_stranger(stream)).await;
                tracing::debug!(from, ?answered, "handled a connection without a certificate");
            }
            Err(error) => {
                self.told.note(&error);
                tracing::warn!(from, %error, "the handshake with an incoming peer failed");
            }
        }
        None
    }

    /// A stranger has one question: for a place.
    async fn answer_stranger(&self, stream: Stream) -> Result<(), FrameError> {
        let Stream { read, mut write, peer: from } = stream;
        let mut questions = FramedRead::new(read, Frames::<(u64, Request)>::new(Kind::Frame, QUESTION_MAX));
        match questions.next().await.transpose()? {
            Some((id, Request::Join { token, secret, storage, profile, key })) => {
                let response = self.service.join((token, secret), (storage, profile), key).await;
                write.write_all(&codec::encode(Kind::Frame, &(id, response))).await?;
                write.flush().await?;
            }
            Some(_) => tracing::warn!(from, "a peer without a certificate sent a request other than a join"),
            None => {}
        }
        Ok(())
    }

    async fn serve(self, stream: Stream, member: Shown) {
        if let Err(error) = self.converse(stream, member).await {
            tracing::debug!(peer = member.node.get(), %error, "a peer's connection failed");
        }
    }

    async fn converse(self, stream: Stream, mut shown: Shown) -> Result<(), FrameError> {
        let peer = shown.node;
        let Stream { read, write, peer: _ } = stream;
        let (queue, answers) = mpsc::channel(ANSWERS_MAX);
        let mut tasks = JoinSet::new();
        tasks.spawn(write_answers(write, answers));
        let mut conversation = Conversation {
            arrival: Arrival::new(self.snapshots.clone()),
            peer,
            listener: Arc::new(self),
            appends: Appends::default(),
            answers: Answers(queue),
            slots: Arc::new(Semaphore::new(QUESTIONS_MAX)),
            tasks,
        };
        let mut questions = FramedRead::new(read, Frames::<(u64, Request)>::new(Kind::Frame, FRAME_MAX));
        while let Some(question) = questions.next().await {
            let (id, request) = question?;
            if conversation.listener.register.is_gone(peer) {
                tracing::warn!(peer = peer.get(), "closing the connection to a removed peer");
                return Ok(());
            }
            if let Request::Append { append, .. } = &request {
                shown.leads = Some(append.leader());
            }
            if conversation.listener.register.is_replaced(shown) {
                tracing::warn!(
                    peer = peer.get(),
                    "closing the connection to a peer that has since started elsewhere"
                );
                return Ok(());
            }
            conversation.take(id, request).await?;
        }
        Ok(())
    }
}

/// One peer's questions.
struct Conversation<H> {
    peer: NodeId,
    listener: Arc<Listener<H>>,
    appends: Appends,
    arrival: Arrival,
    answers: Answers,
    slots: Arc<Semaphore>,
    tasks: JoinSet<()>,
}

impl<H: RequestHandler> Conversation<H> {
    /// Takes a question: in order what must be in order, the rest side by side.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the handler matches the other requests one by one")]
    async fn take(&mut self, id: u64, request: Request) -> Result<(), FrameError> {
        while self.tasks.try_join_next().is_some() {}
        if request.asks_to_take_part() && !self.listener.service.takes_part() {
            let why = "this node's data directory was copied or moved: it does not vote or store entries yet";
            self.answers.send(id, &Response::Failed(why.to_owned())).await;
            return Ok(());
        }
        if let Request::Append { append, .. } = &request
            && let Err(why) = self.listener.service.check_history(append.leader(), append.log_ids()).await
        {
            self.answers.send(id, &Response::Failed(why)).await;
            return Ok(());
        }
        match request {
            Request::Append { stream, append } if stream > 0 => {
                let raft = &self.listener.raft;
                self.appends.take((stream, id), append, raft, (&self.answers, &mut self.tasks)).await?;
            }
            Request::SnapshotBegin { transfer, size } => {
                self.answers.send(id, &self.arrival.begin(transfer, size)).await;
            }
            Request::SnapshotChunk { transfer, offset, piece } => {
                self.answers.send(id, &self.arrival.add(transfer, offset, &piece.0)).await;
            }
            Request::SnapshotEnd { transfer, vote, checksum } => match self.arrival.end(transfer, checksum) {
                Ok(incoming) => {
                    let (listener, answers) = (self.listener.clone(), self.answers.clone());
                    self.tasks.spawn(async move {
                        let disk = &*listener.snapshots.disk;
                        let response =
                            install((&listener.raft, &listener.service), disk, vote.into(), incoming).await;
                        answers.send(id, &response).await;
                    });
                }
                Err(response) => self.answers.send(id, &response).await,
            },
            other => self.answer_aside(id, other).await,
        }
        Ok(())
    }

    async fn answer_aside(&mut self, id: u64, request: Request) {
        let Ok(slot) = self.slots.clone().acquire_owned().await else { return };
        let (listener, answers, peer) = (self.listener.clone(), self.answers.clone(), self.peer);
        self.tasks.spawn(async move {
            answers.send(id, &listener.service.respond(peer, request).await).await;
            drop(slot);
        });
    }
}

async fn write_answers(write: impl AsyncWrite + Unpin, mut answers: mpsc::Receiver<Vec<u8>>) {
    let mut write = BufWriter::new(write);
    while let Some(answer) = answers.recv().await {
        let mut next = Some(answer);
        while let Some(answer) = next {
            if write.write_all(&answer).await.is_err() {
                return;
            }
            next = answers.try_recv().ok();
        }
        if write.flush().await.is_err() {
            return;
        }
    }
}
