//! Requests of new and returning end users against those of a busy one, on three nodes.

use crate::arguments::Plan;
use crate::end_users::{Pace, Request, STEADY_RATE, busy, create_template, numbered, send};
use crate::goals::{COLD_ENTRIES_MAX, COLD_WRITTEN_KB_MAX, Figure};
use crate::statistics::median;
use crate::three_nodes::{Network, ThreeNodes};
use crate::{clock, relay};
use anyhow::{Result, ensure};
use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

const SATURATED_REQUESTS: u32 = 24_000;
/// Usage reports and catalogue changes reach every node within this time.
const REPLICATION: Duration = Duration::from_secs(1);
/// The roles of the first two nodes, with the round trips that one commit takes from there.
const ROLES: [(&str, f64); 2] = [("the leader", 1.0), ("a follower", 2.0)];

/// A source of end users that the cluster has not seen.
struct NewUsers(u32);

impl NewUsers {
    const fn take(&mut self, count: u32) -> Range<u32> {
        self.0 += count;
        self.0 - count..self.0
    }
}

pub(super) async fn local(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<Vec<Figure>> {
    let (cluster, mut users) = (start(plan, binary, upstream, Network::Local).await?, NewUsers(0));
    // This comes first, because a saturated cluster leaves work for later.
    let mut figures = steady(&cluster, &mut users).await?;
    let (lone, many) =
        ([users.take(150), users.take(150)], users.take(SATURATED_REQUESTS.min(plan.keys_max)));
    let nodes = cluster.nodes.each_ref();
    let kinds: [(_, Request, _); 3] = [("busy", busy, 0), ("new", numbered, 0), ("returning", numbered, 1)];
    for (kind, request, shift) in kinds {
        for (node, (role, _)) in ROLES.iter().enumerate() {
            let sent = send(&nodes[node..], lone[(node + shift) % 2].clone(), request, Pace::Alone);
            let name = format!("{kind} end user: a lone request to {role}, ms");
            figures.push(Figure::new(name, sent.await?.checked()?.median_ms(0)));
        }
    }
    send(&nodes, many.clone(), busy, Pace::Saturated).await?.checked()?;
    let (count, mut busy_cpu) = (many.end - many.start, None);
    for (kind, request, shift) in kinds {
        let mut nodes = nodes;
        nodes.rotate_left(shift);
        let (before, started) = (cluster.work().await?, clock::now());
        send(&nodes, many.clone(), request, Pace::Saturated).await?.checked()?;
        let rate = f64::from(count) / clock::seconds_since(started);
        tokio::time::sleep(REPLICATION).await;
        let cpu = cluster.work().await?.per_request_since(before, count).cpu_micros;
        let figure = |what, value| Figure::new(format!("{kind} end user: {what}"), value);
        figures.extend([figure("requests/s", rate), figure("CPU µs per request", cpu)]);
        figures.extend(busy_cpu.map(|busy| figure("CPU against a busy one", cpu / busy).at_most(1.5)));
        busy_cpu = busy_cpu.or(Some(cpu));
    }
    check_leader(&cluster).await?;
    Ok(figures)
}

pub(super) async fn wide_area(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<Vec<Figure>> {
    let (cluster, mut users) = (start(plan, binary, upstream, Network::WideArea).await?, NewUsers(0));
    let (nodes, mut figures) = (cluster.nodes.each_ref(), Vec::new());
    let mut add = |load, node: usize, added_ms: f64| {
        let (role, round_trips) = ROLES[node];
        let name = format!("wide area, {load}: ms that a new end user adds on {role}");
        // A tenth is allowed for the disks and the relay's timers.
        let limit = (1.1 * round_trips * (2 * relay::DELAY).as_secs_f64() * 1e3).round();
        figures.push(Figure::new(name, added_ms).at_most(limit));
    };
    for node in 0..ROLES.len() {
        let warm = send(&nodes[node..], 0..9, busy, Pace::Alone).await?.checked()?;
        let mut cold = Vec::new();
        for _ in 0..7 {
            // The pause lets the previous request's report commit.
            tokio::time::sleep(7 * relay::DELAY).await;
            cold.push(
                send(&nodes[node..], users.take(1), numbered, Pace::Alone).await?.checked()?.median_ms(0),
            );
        }
        add("alone", node, median(cold) - warm.median_ms(0));
    }
    let warm = send(&nodes, 0..2 * STEADY_RATE, busy, Pace::Steady).await?.checked()?;
    let cold = send(&nodes, users.take(5 * STEADY_RATE), numbered, Pace::Steady).await?.checked()?;
    for node in 0..ROLES.len() {
        add("60 a second", node, cold.median_ms(node) - warm.median_ms(node));
    }
    check_leader(&cluster).await?;
    Ok(figures)
}

async fn start(plan: &Plan, binary: &Path, upstream: SocketAddr, network: Network) -> Result<ThreeNodes> {
    let cluster = ThreeNodes::start(plan, binary, upstream, network, "").await?;
    create_template(&mut cluster.admin().await?, "day").await?;
    tokio::time::sleep(REPLICATION).await;
    Ok(cluster)
}

async fn steady(cluster: &ThreeNodes, users: &mut NewUsers) -> Result<Vec<Figure>> {
    let (nodes, count) = (cluster.nodes.each_ref(), 10 * STEADY_RATE);
    send(&nodes, users.take(2 * STEADY_RATE), numbered, Pace::Steady).await?.checked()?;
    let before = cluster.work().await?;
    send(&nodes, users.take(count), numbered, Pace::Steady).await?.checked()?;
    let each = cluster.work().await?.per_request_since(before, count);
    let figure = |what, value| Figure::new(format!("60 new end users a second: {what}"), value);
    Ok(vec![
        figure("CPU µs per request", each.cpu_micros),
        figure("log entries per request", each.entries).at_most(COLD_ENTRIES_MAX),
        figure("kB written per request and node", each.written_kb).at_most(COLD_WRITTEN_KB_MAX),
    ])
}

async fn check_leader(cluster: &ThreeNodes) -> Result<()> {
    let leads = cluster.admin().await?.metric("quorate_raft_is_leader").await? > 0.0;
    ensure!(leads, "the leader changed during the measurement");
    Ok(())
}
