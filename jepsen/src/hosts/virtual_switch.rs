//! A user-space Ethernet switch. Each host has a TAP device, and the switch forwards frames between them as
//! [`LinkFaults`] dictates.

use super::frame_drop_delay_duplicate::{Link, LinkConditions, LinkFaults};
use super::run_system_commands::{run, run_all};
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

/// The size of the frame buffer: 1,500 bytes of payload plus the header, with room to spare.
const FRAME_BYTES_MAX: usize = 2_048;
/// The capacity of each host's inbound channel. Further frames are dropped, as on a real switch.
const FRAMES_MAX: usize = 16_384;
/// The first five bytes of every MAC address. The sixth is the switch port.
const MAC_PREFIX: [u8; 5] = [0x02, 0, 0, 0, 0];

/// The switch and its forwarding tasks.
#[derive(Debug)]
pub(crate) struct Network {
    link_faults: Arc<Mutex<LinkFaults>>,
    _forwarders: JoinSet<()>,
}

/// Returns the IP address of the host at a switch port.
pub(crate) fn address(port: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, u8::try_from(port + 1).unwrap_or(u8::MAX))
}

impl Network {
    /// Creates a network namespace and a port for each name. The last port belongs to this process.
    ///
    /// # Errors
    /// Fails if the kernel has no TAP devices, or this process may not use them.
    pub(crate) async fn build(clock: Clock, seed: u64, names: &[&str]) -> Result<Self> {
        let mut taps = Vec::new();
        for (port, name) in names.iter().enumerate() {
            taps.push(open_tap(port)?);
            let commands = [
                format!("ip netns add {name}"),
                format!("ip link set tap{port} netns {name}"),
                format!("ip -n {name} link set lo up"),
            ];
            run_all(commands).await?;
            set_up(port, &format!("ip -n {name}")).await?;
        }
        taps.push(open_tap(names.len())?);
        set_up(names.len(), "ip").await?;

        let link_faults = Arc::new(Mutex::new(LinkFaults::new(seed)));
        Ok(Self { link_faults: Arc::clone(&link_faults), _forwarders: forwarders(clock, taps, &link_faults) })
    }

    /// Applies a fault to `links`.
    pub(crate) fn inject(&self, fault: u64, links: BTreeSet<Link>, conditions: LinkConditions) {
        self.link_faults.lock().inject(fault, links, conditions);
    }

    /// Removes a fault from its links.
    pub(crate) fn heal(&self, fault: u64) {
        self.link_faults.lock().heal(fault);
    }
}

fn open_tap(port: usize) -> Result<Arc<Tun>> {
    let made = Tun::builder().name(&format!("tap{port}")).tap().build();
    let tap = made.context("no virtual network card can be made")?.pop().context("no card was made")?;
    Ok(Arc::new(tap))
}

async fn set_up(port: usize, ip: &str) -> Result<()> {
    let hardware = MAC_PREFIX.map(|byte| format!("{byte:02x}")).join(":");
    run(&format!("{ip} link set tap{port} address {hardware}:{port:02x}")).await?;
    run(&format!("{ip} addr add {}/24 dev tap{port}", address(port))).await?;
    run(&format!("{ip} link set tap{port} up")).await?;
    Ok(())
}

/// A frame with its arrival time and sequence number. The sequence number keeps a sender's simultaneous
/// frames in order.
type Frame = Reverse<(Duration, u64, Vec<u8>)>;

/// Spawns two tasks for each host: one reads the frames that it sends, and one delivers the frames addressed
/// to it.
fn forwarders(clock: Clock, taps: Vec<Arc<Tun>>, link_faults: &Arc<Mutex<LinkFaults>>) -> JoinSet<()> {
    let mut forwarders = JoinSet::new();
    let (queues, receivers): (Vec<_>, Vec<_>) = taps.iter().map(|_| mpsc::channel(FRAMES_MAX)).unzip();
    for (tap, receiver) in taps.iter().zip(receivers) {
        forwarders.spawn(deliver(clock, Arc::clone(tap), receiver));
    }
    for (port, tap) in taps.into_iter().enumerate() {
        let ingress = Ingress {
            clock,
            port,
            link_faults: Arc::clone(link_faults),
            queues: queues.clone(),
            sequence: 0,
        };
        forwarders.spawn(ingress.run(tap));
    }
    forwarders
}

struct Ingress {
    clock: Clock,
    port: usize,
    link_faults: Arc<Mutex<LinkFaults>>,
    queues: Vec<mpsc::Sender<Frame>>,
    sequence: u64,
}

impl Ingress {
    async fn run(mut self, tap: Arc<Tun>) {
        let mut frame = vec![0; FRAME_BYTES_MAX];
        // A TAP device fails only when its host is gone, at the end of the run.
        while let Ok(length) = tap.recv(&mut frame).await {
            self.forward(&frame[..length]);
        }
    }

    fn forward(&mut self, frame: &[u8]) {
        let Some((to, _)) = frame.split_first_chunk::<6>() else { return };
        let is_unicast = to[..5] == MAC_PREFIX;
        let ports = 0..self.queues.len();
        for port in ports.filter(|&port| port != self.port && (!is_unicast || port == usize::from(to[5]))) {
            self.sequence += 1;
            let now = Duration::from_nanos(self.clock.now());
            for arrives in self.link_faults.lock().pass((self.port, port), frame.len(), now) {
                // A full queue drops the frame, as on a real switch.
                let _ = self.queues[port].try_send(Reverse((arrives, self.sequence, frame.to_vec())));
            }
        }
    }
}

async fn deliver(clock: Clock, tap: Arc<Tun>, mut receiver: mpsc::Receiver<Frame>) {
    let mut waiting: BinaryHeap<Frame> = BinaryHeap::new();
    loop {
        let now = Duration::from_nanos(clock.now());
        while let Some(frame) = waiting.peek_mut().filter(|next| next.0.0 <= now) {
            let Reverse((_, _, frame)) = PeekMut::pop(frame);
            // A host that does not accept the frame loses it.
            let _ = tap.send(&frame).await;
        }
        let next = waiting.peek().map(|Reverse((arrives, ..))| arrives.saturating_sub(now));
        let pause = tokio::time::sleep(next.unwrap_or(Duration::MAX));
        tokio::select! {
            frame = receiver.recv() => match frame {
                Some(frame) => waiting.push(frame),
                None => return,
            },
            () = pause => {}
        }
    }
}
