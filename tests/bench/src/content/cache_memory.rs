//! The memory of a cache that has been offered ten times its size, against a node without a cache.

use super::per_request::with_cache;
use crate::http::{Connection, request};
use crate::quorate;
use crate::startup::resident_mib;
use crate::target::Target;
use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use serde_json::json;
use std::net::SocketAddr;
use std::path::Path;

const SETTING_MIB: u32 = 16;
const TIMES_ITS_SIZE: f64 = 10.0;
const CONNECTIONS: u32 = 16;
const BATCH: u32 = 8_000;

pub(super) async fn measure(binary: &Path, upstream: SocketAddr) -> Result<String> {
    // Records have buffers of their own, whose size varies.
    let config = format!("[records]\nenabled = false\n[cache]\nbytes_max = {}\n", SETTING_MIB << 20);
    let folder = tempfile::tempdir()?;
    let plain = quorate::start_alone("plain", &config, binary, &folder.path().join("a"), upstream).await?;
    let mut cached =
        quorate::start_alone("cached", &config, binary, &folder.path().join("b"), upstream).await?;
    cached.leader.call("POST", "/apply", &with_cache()).await?;
    let (mut sent, mut entries, mut bytes_max) = (0, f64::INFINITY, 0.0_f64);
    while f64::from(sent) < TIMES_ITS_SIZE * entries {
        tokio::try_join!(send_batch(&plain.target, sent), send_batch(&cached.target, sent))?;
        sent += BATCH;
        entries = cached.leader.metric("quorate_cache_entries").await?;
        bytes_max = bytes_max.max(cached.leader.metric("quorate_cache_bytes").await?);
        ensure!(entries > 0.0, "nothing was cached");
    }
    let added = resident_mib(cached.target.process.id())? - resident_mib(plain.target.process.id())?;
    Ok(format!(
        "| `cache.bytes_max` MiB | distinct responses | kept | most MiB counted | resident MiB added |\n\
         |---|---|---|---|---|\n| {SETTING_MIB} | {sent} | {entries} | {:.1} | {added:.1} |\n",
        bytes_max / f64::from(1 << 20)
    ))
}

async fn send_batch(target: &Target, first: u32) -> Result<()> {
    let send = async |connection: u32| {
        let mut socket = Connection::open(target.addresses[0]).await?;
        for number in (first + connection..first + BATCH).step_by(CONNECTIONS as usize) {
            let body =
                json!({ "model": "bench", "messages": [{ "role": "user", "content": number.to_string() }] });
            let status = socket
                .exchange(&request("POST", "/v1/chat/completions", &target.key, &body.to_string()))
                .await?;
            ensure!(status == 200, "a request to the {} node got {status}", target.name);
        }
        Ok(())
    };
    try_join_all((0..CONNECTIONS).map(send)).await.map(drop)
}
