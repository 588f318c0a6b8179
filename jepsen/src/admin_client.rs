//! Bootstraps and operates the cluster as an operator would, through the admin API.

use crate::history::Kind;
use crate::hosts::quorate_node::{Node, join_token_file};
use crate::http_client::{Http, Reply, SendError, eventually, request};
use anyhow::{Context, Result, bail, ensure};
use hyper::header::HeaderValue;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(120);
const TIMEOUT: Duration = Duration::from_secs(15);
/// The deadline for retries. It is long enough to outlast the faults of other nemeses.
pub(crate) const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// A path that a node serves without contacting its peers, and therefore at once.
const STATUS: &str = "/cluster";
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// An admin API client with full permissions.
#[derive(Clone, Debug)]
pub(crate) struct Admin {
    http: Http,
    token: String,
    /// The admin URL of each node.
    urls: Vec<String>,
}

impl Admin {
    /// Bootstraps a cluster from freshly started nodes, and waits until all are ready and the voters are in
    /// place.
    ///
    /// # Errors
    /// Fails if the cluster is not founded or does not settle in time.
    pub(crate) async fn bootstrap(http: Http, nodes: &[Node]) -> Result<Self> {
        let urls = nodes.iter().map(|node| node.admin_url.clone()).collect();
        let mut admin = Self { http, token: String::new(), urls };
        let (empty, uses) = (json!({}), json!({ "uses": nodes.len() }));
        let init = || admin.call(Method::POST, "/cluster/init", Some(&empty));
        let founded = eventually(BOOTSTRAP_TIMEOUT, "a cluster", init).await?;
        founded["admin_token"].as_str().context("no admin key")?.clone_into(&mut admin.token);
        let create = || admin.call(Method::POST, "/tokens", Some(&uses));
        let created = eventually(BOOTSTRAP_TIMEOUT, "a join token", create).await?;
        // The other nodes poll the file, and must not read a part of it.
        let draft = format!("{}.new", join_token_file());
        fs::write(&draft, created["token"].as_str().context("no join token")?)?;
        fs::rename(draft, join_token_file())?;
        // A run is short, so promote new nodes soon after they catch up.
        admin.call(Method::PUT, "/autopilot", Some(&json!({"stable_ms": 1_000}))).await?;
        eventually(BOOTSTRAP_TIMEOUT, "votes", || admin.all_healthy()).await?;
        Ok(admin)
    }

    /// Sends one request to one node, without retrying.
    ///
    /// # Errors
    /// See [`SendError`].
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

    /// Sends a request to the first node and returns the response body.
    ///
    /// # Errors
    /// Fails unless the node responds with success.
    pub(crate) async fn call(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value> {
        let reply = self.send(0, method.clone(), path, body).await;
        let reply = reply.ok().with_context(|| format!("{method} {path}: no answer"))?;
        reply.ok_json().with_context(|| format!("{method} {path}"))
    }

    /// Sends a request to each node in turn until one responds with success.
    ///
    /// # Errors
    /// Returns the last error once `deadline` has passed.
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

    /// Checks that some node reports `value` at the JSON pointer `field` of the object at `path`.
    ///
    /// # Errors
    /// Fails if no node does.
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
    /// Fails if no node accepts the requests in time.
    pub(crate) async fn expire_removed_sessions(&self) -> Result<()> {
        let members = self.list("/nodes").await?;
        self.expire_sessions(|node| members.iter().all(|member| member["id"] != *node)).await?;
        Ok(())
    }

    /// Declares a live node's sessions dead, like an operator who mistakes a pause for a crash. Returns their
    /// number.
    ///
    /// # Errors
    /// Fails if the node is not a member, or if no node accepts the requests in time.
    pub(crate) async fn expire_live_sessions(&self, name: &str) -> Result<usize> {
        let members = self.list("/nodes").await?;
        let member = members.iter().find(|member| member["name"] == name).context("it is no member")?;
        self.expire_sessions(|node| *node == member["id"]).await
    }

    /// Declares the sessions of the selected nodes dead. Only sessions that hold part of a budget can be
    /// found.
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
            // The session's node may have returned and closed it in the meantime.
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

    /// Posts an object to the first node.
    ///
    /// # Errors
    /// Fails unless the node responds with success.
    pub(crate) async fn create(&self, path: &str, object: &Value) -> Result<Value> {
        self.call(Method::POST, path, Some(object)).await
    }

    /// Returns one node's local view of the cluster.
    ///
    /// # Errors
    /// Fails unless the node responds with success.
    pub(crate) async fn status(&self, node: usize) -> Result<Value> {
        self.send(node, Method::GET, STATUS, None).await.ok().context("no answer")?.ok_json()
    }

    /// Checks that every node is ready and that the voters are in place.
    async fn all_healthy(&self) -> Result<()> {
        for node in 0..self.urls.len() {
            self.is_ready(node).await?;
        }
        self.all_vote().await
    }

    /// Checks that every node sees all members, none of them awaiting replacement. All must vote, except one
    /// if their number is even.
    ///
    /// # Errors
    /// Fails if a node sees anything else or does not respond.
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

    /// Calls a node's readiness probe, as a load balancer would.
    ///
    /// # Errors
    /// Fails if the node is not ready.
    pub(crate) async fn is_ready(&self, node: usize) -> Result<()> {
        let request = request(Method::GET, &format!("{}/readyz", self.urls[node]), "", None)?;
        self.http.send(request, TIMEOUT).await.ok().context("no answer")?.ok_json()?;
        Ok(())
    }
}

/// Classifies the response to an admin change as `ok`, `fail` or `info`. docs/errors/admin.md lists the
/// errors that guarantee that nothing changed.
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
