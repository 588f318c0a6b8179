//! The cluster as operators have it: founded by the script that is shipped, and asked by its admin API.

use crate::history::Kind;
use crate::hosts::namespaces::FOLDER;
use crate::hosts::quorate_node::{Node, join_token_file};
use crate::hosts::setup_commands::run_argv;
use crate::http_client::{Http, Reply, SendError, eventually, request};
use anyhow::{Context, Result, bail, ensure};
use hyper::header::HeaderValue;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The script that is shipped.
const BOOTSTRAP_SCRIPT: &str = include_str!("../../cluster/found.sh");
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(120);
const TIMEOUT: Duration = Duration::from_secs(15);
/// For how long something is asked for again and again: until other faults are over, if they must be.
pub(crate) const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// What a node answers by itself, and so at once.
const STATUS: &str = "/cluster";
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// Whoever may do everything.
#[derive(Clone, Debug)]
pub(crate) struct Admin {
    http: Http,
    token: String,
    /// The admin address of each node.
    urls: Vec<String>,
}

impl Admin {
    /// Founds a cluster of nodes that were just started, and waits until all vote that should.
    ///
    /// # Errors
    /// They do not.
    pub(crate) async fn bootstrap(http: Http, nodes: &[Node], program: &Path) -> Result<Self> {
        let (script, token) = (format!("{FOLDER}/found.sh"), format!("{FOLDER}/admin-token"));
        fs::write(&script, BOOTSTRAP_SCRIPT)?;
        let urls: Vec<_> = nodes.iter().map(|node| node.admin_url.clone()).collect();
        let program = format!("QUORATE_BIN={}", program.display());
        let uses = nodes.len().to_string();
        run_argv(
            &["env", &program, "sh", &script, &token, &join_token_file(), &urls[0], &uses].map(str::to_owned),
        )
        .await?;
        let admin = Self { http, token: fs::read_to_string(token)?.trim().to_owned(), urls };
        // Newcomers vote as soon as they have caught up: a run is short.
        admin.call(Method::PUT, "/autopilot", Some(&json!({"stable_ms": 1_000}))).await?;
        eventually(BOOTSTRAP_TIMEOUT, "votes", || admin.all_healthy()).await?;
        Ok(admin)
    }

    /// Asks one node, once.
    ///
    /// # Errors
    /// See [`Silence`].
    pub(crate) async fn send(
        &self,
        node: usize,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Reply, SendError> {
        let url = format!("{}/admin/v1{path}", self.urls[node]);
        let mut request = request(method, &url, &self.token, body).map_err(|_| SendError::Unsent)?;
        request.headers_mut().insert("x-quorate-reason", HeaderValue::from_static("a test of faults"));
        let timeout = if path == STATUS { STATUS_TIMEOUT } else { TIMEOUT };
        self.http.send(request, timeout).await
    }

    /// Asks the first node, which must do it.
    ///
    /// # Errors
    /// Says what it says.
    pub(crate) async fn call(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value> {
        let reply = self.send(0, method.clone(), path, body).await;
        let reply = reply.ok().with_context(|| format!("{method} {path}: no answer"))?;
        reply.ok_json().with_context(|| format!("{method} {path}"))
    }

    /// Asks one node after the other until one has done it.
    ///
    /// # Errors
    /// None has within that time: what the last one said.
    pub(crate) async fn retry(
        &self,
        deadline: Duration,
        method: Method,
        path: &str,
        body: &Value,
    ) -> Result<Value> {
        self.round_robin(deadline, (method, path), body, Reply::ok_json).await
    }

    async fn round_robin(
        &self,
        deadline: Duration,
        (method, path): (Method, &str),
        body: &Value,
        parse: fn(&Reply) -> Result<Value>,
    ) -> Result<Value> {
        let tries = AtomicUsize::new(0);
        eventually(deadline, path, || async {
            let node = tries.fetch_add(1, Ordering::Relaxed) % self.urls.len();
            parse(&self.send(node, method.clone(), path, Some(body)).await.ok().context("no answer")?)
        })
        .await
    }

    /// Whether any node says that a field of an object is this.
    ///
    /// # Errors
    /// None does.
    pub(crate) async fn expect_field(&self, path: &str, field: &str, value: &str) -> Result<()> {
        for node in 0..self.urls.len() {
            let Ok(reply) = self.send(node, Method::GET, path, None).await else { continue };
            if reply.json().pointer(field).is_some_and(|actual| actual == value) {
                return Ok(());
            }
        }
        bail!("no node says that {field} is {value}")
    }

    /// Declares the sessions of removed nodes dead, as an operator does after replacing a lost machine
    /// (docs/cluster.md, "Replace a dead node").
    ///
    /// # Errors
    /// None of the nodes does it.
    pub(crate) async fn expire_removed_sessions(&self) -> Result<()> {
        let members = self.list("/nodes").await?;
        self.expire_sessions(|node| members.iter().all(|member| member["id"] != *node)).await?;
        Ok(())
    }

    /// Declares the session dead of a node that lives, as an operator may who takes a pause for an end. Says how many: only those that hold something are known.
    ///
    /// # Errors
    /// None of the nodes does it.
    pub(crate) async fn expire_live_sessions(&self, name: &str) -> Result<usize> {
        let members = self.list("/nodes").await?;
        let member = members.iter().find(|member| member["name"] == name).context("it is no member")?;
        self.expire_sessions(|node| *node == member["id"]).await
    }

    /// Of those nodes, all sessions that hold something.
    async fn expire_sessions(&self, is_target: impl Fn(&Value) -> bool) -> Result<usize> {
        let mut dead = BTreeSet::new();
        for budget in self.list("/budgets").await? {
            let path = format!("/budgets/{}/explain", budget["id"]);
            let explained = self.retry(RETRY_TIMEOUT, Method::GET, &path, &Value::Null).await?;
            let holdings = explained["holdings"].as_array().into_iter().flatten();
            dead.extend(
                holdings.filter(|held| is_target(&held["node"])).filter_map(|held| held["session"].as_u64()),
            );
        }
        for session in &dead {
            let path = format!("/sessions/{session}/expire");
            // Its node may have come back and closed it meanwhile.
            let gone_or_done = |reply: &Reply| {
                if reply.status == StatusCode::NOT_FOUND { Ok(Value::Null) } else { reply.ok_json() }
            };
            self.round_robin(RETRY_TIMEOUT, (Method::POST, &path), &json!({}), gone_or_done).await?;
        }
        Ok(dead.len())
    }

    async fn list(&self, path: &str) -> Result<Vec<Value>> {
        let list = self.retry(RETRY_TIMEOUT, Method::GET, path, &Value::Null).await?;
        Ok(list["items"].as_array().cloned().unwrap_or_default())
    }

    /// Makes something.
    ///
    /// # Errors
    /// Says why not.
    pub(crate) async fn create(&self, path: &str, object: &Value) -> Result<Value> {
        self.call(Method::POST, path, Some(object)).await
    }

    /// What one node knows, without asking others.
    ///
    /// # Errors
    /// It does not answer.
    pub(crate) async fn status(&self, node: usize) -> Result<Value> {
        self.send(node, Method::GET, STATUS, None).await.ok().context("no answer")?.ok_json()
    }

    /// Every node is ready, and all vote.
    async fn all_healthy(&self) -> Result<()> {
        for node in 0..self.urls.len() {
            self.is_ready(node).await?;
        }
        self.all_vote().await
    }

    /// Every node knows that all vote, but for one if their number is even, and that nobody is still there who is to be replaced.
    ///
    /// # Errors
    /// One does not, or does not answer.
    pub(crate) async fn all_vote(&self) -> Result<()> {
        let n_nodes = self.urls.len();
        for node in 0..n_nodes {
            let members =
                self.send(node, Method::GET, "/nodes", None).await.ok().context("no answer")?.ok_json()?;
            let members = members["items"].as_array().cloned().unwrap_or_default();
            let votes = members.iter().filter(|member| member["role"] != "learner").count();
            let none_replaced = members.iter().all(|member| member["is_to_be_replaced"] == false);
            let is_settled = none_replaced && members.len() == n_nodes && votes + 1 - n_nodes % 2 == n_nodes;
            ensure!(is_settled, "{votes} of {} members vote, and {n_nodes} should", members.len());
        }
        Ok(())
    }

    /// Whether a node would be sent requests by a load balancer.
    ///
    /// # Errors
    /// It would not.
    pub(crate) async fn is_ready(&self, node: usize) -> Result<()> {
        let request = request(Method::GET, &format!("{}/readyz", self.urls[node]), "", None)?;
        self.http.send(request, TIMEOUT).await.ok().context("no answer")?.ok_json()?;
        Ok(())
    }
}

/// What is certain of a change: docs/errors/admin.md says which errors mean that nothing was changed.
pub(crate) fn outcome(reply: &Result<Reply, SendError>) -> Kind {
    let reply = match reply {
        Ok(reply) => reply,
        Err(SendError::Unsent) => return Kind::Fail,
        Err(SendError::Unknown) => return Kind::Info,
    };
    let is_refused = reply.status.is_client_error()
        || matches!(reply.code().as_deref(), Some("unavailable" | "disk_almost_full" | "not_initialised"));
    match (reply.status.is_success(), is_refused) {
        (true, _) => Kind::Ok,
        (false, true) => Kind::Fail,
        (false, false) => Kind::Info,
    }
}
