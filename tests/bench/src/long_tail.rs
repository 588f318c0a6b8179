//! The cost of end users whose budgets are not warm on the node that gets their request.

mod cold_requests;
mod idle_users;

use crate::arguments::Plan;
use crate::goals::{Goals, cell};
use crate::report::BASELINE;
use anyhow::Result;
use idle_users::IdleUsers;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

pub(crate) async fn measure(
    plan: &Plan,
    binaries: &[(&'static str, &Path)],
    upstream: SocketAddr,
    goals: &mut Goals,
) -> Result<String> {
    let (mut columns, mut idle) = (Vec::new(), Vec::new());
    for (name, binary) in binaries {
        eprintln!("bench: cold requests, {name}");
        columns.push(cold_requests::local(plan, binary, upstream).await?);
    }
    for (name, binary) in binaries {
        eprintln!("bench: many end users, {name}");
        idle.push(IdleUsers::create(plan, name, binary, upstream).await?);
    }
    // This needs little CPU, so it runs while the end users become idle.
    for ((name, binary), column) in binaries.iter().zip(&mut columns) {
        eprintln!("bench: wide area, {name}");
        column.extend(cold_requests::wide_area(plan, binary, upstream).await?);
    }
    for (users, column) in idle.into_iter().zip(&mut columns) {
        column.extend(users.measure().await?);
    }
    // Most rows are measured on three nodes.
    let heads: String =
        binaries.iter().map(|(name, _)| format!(" {} |", name.trim_end_matches(" 1 node"))).collect();
    let mut table = format!("\n### The long tail\n\n| |{heads}\n|---|{}\n", "---|".repeat(columns.len()));
    let own = binaries.iter().zip(&columns).filter(|((name, _), _)| *name != BASELINE);
    for (row, figure) in own.flat_map(|(_, column)| column).enumerate() {
        let cells: String = columns.iter().map(|column| cell(column[row].value)).collect();
        writeln!(table, "| {} |{cells}", figure.name)?;
        if let Some(limit) = figure.limit {
            goals.add(&figure.name, limit, figure.value);
        }
    }
    Ok(table)
}
