//! The switch: one virtual network card in each machine, and what carries frames from one to the other as `wires` says.

use super::link_faults::{Link, Weather, Wires};
use super::setup_commands::{run, run_all};
use crate::run_clock::Clock;
use anyhow::{Context, Result};
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::collections::binary_heap::{BinaryHeap, PeekMut};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_tun::Tun;

/// The largest frame: 1500 bytes and its head, with room to spare.
const FRAME_BYTES_MAX: usize = 2_048;
/// Frames on their way to one machine; what comes beyond is dropped, as a switch does.
const FRAMES_MAX: usize = 16_384;
/// The first bytes of addresses of network cards; the last is the place.
const CARD: [u8; 5] = [0x02, 0, 0, 0, 0];

/// All machines, and the links between them.
#[derive(Debug)]
pub(crate) struct Network {
    wires: Arc<Mutex<Wires>>,
    _carriers: JoinSet<()>,
}

/// The address of a machine by its place.
pub(crate) fn address(place: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, u8::try_from(place + 1).unwrap_or(u8::MAX))
}

impl Network {
    /// Makes a machine for each name, and one more place for this process, which comes last.
    ///
    /// # Errors
    /// The kernel has no virtual network cards, or this process may not use them.
    pub(crate) async fn build(clock: Clock, seed: u64, names: &[&str]) -> Result<Self> {
        let mut cards = Vec::new();
        for (place, name) in names.iter().enumerate() {
            cards.push(card(place)?);
            let commands = [
                format!("ip netns add {name}"),
                format!("ip link set tap{place} netns {name}"),
                format!("ip -n {name} link set lo up"),
            ];
            run_all(commands).await?;
            set_up(place, &format!("ip -n {name}")).await?;
        }
        cards.push(card(names.len())?);
        set_up(names.len(), "ip").await?;

        let wires = Arc::new(Mutex::new(Wires::new(seed)));
        Ok(Self { wires: Arc::clone(&wires), _carriers: carriers(clock, cards, &wires) })
    }

    /// Breaks links.
    pub(crate) fn strike(&self, fault: u64, links: BTreeSet<Link>, weather: Weather) {
        self.wires.lock().strike(fault, links, weather);
    }

    /// Mends what that fault has broken.
    pub(crate) fn heal(&self, fault: u64) {
        self.wires.lock().heal(fault);
    }
}

fn card(place: usize) -> Result<Arc<Tun>> {
    let made = Tun::builder().name(&format!("tap{place}")).tap().build();
    let card = made.context("no virtual network card can be made")?.pop().context("no card was made")?;
    Ok(Arc::new(card))
}

async fn set_up(place: usize, ip: &str) -> Result<()> {
    let hardware = CARD.map(|byte| format!("{byte:02x}")).join(":");
    run(&format!("{ip} link set tap{place} address {hardware}:{place:02x}")).await?;
    run(&format!("{ip} addr add {}/24 dev tap{place}", address(place))).await?;
    run(&format!("{ip} link set tap{place} up")).await?;
    Ok(())
}

/// A frame, and when it arrives. Of those that arrive at the same instant the first comes first.
type Frame = Reverse<(Duration, u64, Vec<u8>)>;

/// For each machine one task that takes what it sends, and one that brings what it is sent.
fn carriers(clock: Clock, cards: Vec<Arc<Tun>>, wires: &Arc<Mutex<Wires>>) -> JoinSet<()> {
    let mut carriers = JoinSet::new();
    let (doors, halls): (Vec<_>, Vec<_>) = cards.iter().map(|_| mpsc::channel(FRAMES_MAX)).unzip();
    for (card, hall) in cards.iter().zip(halls) {
        carriers.spawn(bring(clock, Arc::clone(card), hall));
    }
    for (place, card) in cards.into_iter().enumerate() {
        let taker = Taker { clock, place, wires: Arc::clone(wires), doors: doors.clone(), taken: 0 };
        carriers.spawn(taker.run(card));
    }
    carriers
}

struct Taker {
    clock: Clock,
    place: usize,
    wires: Arc<Mutex<Wires>>,
    doors: Vec<mpsc::Sender<Frame>>,
    taken: u64,
}

impl Taker {
    async fn run(mut self, card: Arc<Tun>) {
        let mut frame = vec![0; FRAME_BYTES_MAX];
        // A card fails when its machine is gone, and that is when the run ends.
        while let Ok(length) = card.recv(&mut frame).await {
            self.pass_on(&frame[..length]);
        }
    }

    fn pass_on(&mut self, frame: &[u8]) {
        let Some((to, _)) = frame.split_first_chunk::<6>() else { return };
        let is_for_one = to[..5] == CARD;
        let places = 0..self.doors.len();
        for place in
            places.filter(|&place| place != self.place && (!is_for_one || place == usize::from(to[5])))
        {
            self.taken += 1;
            let now = Duration::from_nanos(self.clock.now());
            for arrives in self.wires.lock().pass((self.place, place), frame.len(), now) {
                // A full queue drops, as a switch does.
                let _ = self.doors[place].try_send(Reverse((arrives, self.taken, frame.to_vec())));
            }
        }
    }
}

async fn bring(clock: Clock, card: Arc<Tun>, mut hall: mpsc::Receiver<Frame>) {
    let mut waiting: BinaryHeap<Frame> = BinaryHeap::new();
    loop {
        let now = Duration::from_nanos(clock.now());
        while let Some(frame) = waiting.peek_mut().filter(|next| next.0.0 <= now) {
            let Reverse((_, _, frame)) = PeekMut::pop(frame);
            // A machine that takes nothing loses it.
            let _ = card.send(&frame).await;
        }
        let next = waiting.peek().map(|Reverse((arrives, ..))| arrives.saturating_sub(now));
        let pause = tokio::time::sleep(next.unwrap_or(Duration::MAX));
        tokio::select! {
            frame = hall.recv() => match frame {
                Some(frame) => waiting.push(frame),
                None => return,
            },
            () = pause => {}
        }
    }
}
