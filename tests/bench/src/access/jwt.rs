//! Two equal nodes under load at once: one is sent an API key, and the other a JWT. Both have the same budgets.

use crate::arguments::Plan;
use crate::workloads::SMALL;
use crate::{pair, quorate};
use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

pub(super) async fn measure(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<String> {
    let (folder, listener) = (tempfile::tempdir()?, TcpListener::bind("127.0.0.1:0").await?);
    let issuer = format!("http://{}", listener.local_addr()?);
    let signer = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).ok().context("no signing key")?;
    let public =
        json!({ "kty": "OKP", "crv": "Ed25519", "kid": "1", "x": BASE64.encode(signer.public_key()) });
    let mut tasks = JoinSet::new();
    tasks.spawn(publish(listener, json!({ "issuer": issuer, "jwks_uri": issuer, "keys": [public] })));

    let roles = "[{ group = '*', role = 'client', team = 'search' }]";
    let config = format!("[sso]\nissuer = '{issuer}'\naudience = 'bench'\nroles = {roles}\n");
    let start = async |name: &'static str| {
        quorate::start_alone(name, &config, binary, &folder.path().join(name), upstream).await
    };
    let (mut with_key, mut with_jwt) = (start("key").await?, start("jwt").await?);
    with_key.leader.call("POST", "/users", &json!({ "name": "ann@example.com", "team": "search" })).await?;
    let created =
        with_key.leader.call("POST", "/keys", &json!({ "owner": { "user": "ann@example.com" } })).await?;
    with_key.target.key = created["secret"].as_str().context("a new key without its secret")?.to_owned();
    with_jwt.target.key = token(&signer, &issuer);

    let both = pair::measure(plan, [&with_key.target, &with_jwt.target], &SMALL.body()).await?;
    let ([key, jwt], bytes) = (both.map(|sums| sums.cpu() * 1_000.0), with_jwt.target.key.len());
    Ok(format!(
        "| credential | CPU µs per request | against the key |\n|---|---|---|\n| API key | {key:.1} | 1 |\n\
         | cached JWT of {bytes} bytes | {jwt:.1} | {:.3} |\n",
        jwt / key
    ))
}

/// Returns a token of about 1 kB.
fn token(signer: &Ed25519KeyPair, issuer: &str) -> String {
    let groups: Vec<_> = (0..15).map(|number| format!("{number:036}")).collect();
    let claims = json!({ "iss": issuer, "aud": "bench", "sub": "1", "exp": u32::MAX, "email": "ann@example.com", "groups": groups });
    let signed =
        [json!({ "alg": "EdDSA", "kid": "1" }), claims].map(|part| BASE64.encode(part.to_string())).join(".");
    format!("{signed}.{}", BASE64.encode(signer.sign(signed.as_bytes())))
}

/// Serves one document as both the discovery document and the key set.
async fn publish(listener: TcpListener, document: Value) -> Result<()> {
    loop {
        let connection = TokioIo::new(listener.accept().await?.0);
        let service =
            service_fn(|_| std::future::ready(hyper::Response::builder().body(document.to_string())));
        http1::Builder::new().keep_alive(false).serve_connection(connection, service).await?;
    }
}
