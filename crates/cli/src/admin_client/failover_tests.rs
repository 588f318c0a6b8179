//! Tests failover and error reporting against local sockets that imitate nodes.

use super::*;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// The behaviour of a fake node.
#[derive(Clone, Copy)]
enum Node {
    /// Accepts connections and never responds, like a paused process.
    Paused,
    /// Closes the connection in the middle of its response.
    ClosesEarly,
    Responds(&'static str, &'static str),
}

const HEALTHY: Node = Node::Responds("200 OK", r#"{"leader":2}"#);
const NO_LEADER: Node = Node::Responds(
    "503 Service Unavailable",
    r#"{"error":{"code":"unavailable","message":"no leader","next":"wait"}}"#,
);
const NOT_FOUND: Node = Node::Responds(
    "404 Not Found",
    r#"{"error":{"code":"not_found","message":"no such thing","next":"list what there is"}}"#,
);

/// Nodes that run until they are dropped.
#[derive(Default)]
struct Nodes(JoinSet<()>, Vec<SocketAddr>);

impl Nodes {
    async fn of(kinds: &[Node]) -> Self {
        let mut nodes = Self::default();
        for kind in kinds {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            nodes.1.push(listener.local_addr().unwrap());
            nodes.0.spawn(run(listener, *kind));
        }
        nodes
    }

    fn client(&self) -> Client {
        let server = self.1.iter().map(|address| format!("http://{address}")).collect();
        Client::new(Connection { server, token: None, ..Connection::default() }).unwrap()
    }
}

async fn run(listener: TcpListener, kind: Node) {
    let mut open = Vec::new();
    while let Ok((mut caller, _)) = listener.accept().await {
        let (status, body, length) = match kind {
            Node::Paused => {
                open.push(caller);
                continue;
            }
            Node::ClosesEarly => ("200 OK", "{", 99),
            Node::Responds(status, body) => (status, body, body.len()),
        };
        let _ = caller.read(&mut [0; 4_096]).await;
        let response =
            format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}");
        caller.write_all(response.as_bytes()).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "campaign: bounds the duration of twenty requests"]
async fn a_paused_node_is_waited_for_once() {
    let nodes = Nodes::of(&[Node::Paused, HEALTHY]).await;
    let client = nodes.client();
    let many = async {
        for _ in 0..20 {
            assert_eq!(client.get("/cluster").await.unwrap()["leader"], 2);
        }
        client.preview("/nodes/b/drain", &json!({})).await.unwrap();
    };
    // The bound allows for a busy machine, but not for one wait per request.
    tokio::time::timeout(HEDGE_DELAY * 10, many).await.expect("one wait, not twenty");
}

#[tokio::test]
async fn a_read_fails_over_until_a_node_gives_a_definite_response() {
    let known = async |kinds: &[Node]| Nodes::of(kinds).await.client().get("/nodes/b").await;
    assert_eq!(known(&[NO_LEADER, HEALTHY]).await.unwrap()["leader"], 2);
    assert_eq!(known(&[NOT_FOUND, HEALTHY]).await.unwrap_err().exit_code(), 3);
    assert_eq!(known(&[NO_LEADER]).await.unwrap_err().exit_code(), 11);
    assert_eq!(known(&[]).await.unwrap_err().exit_code(), 5);
}

#[tokio::test]
async fn only_a_write_without_a_response_has_an_unknown_outcome() {
    let nodes = Nodes::of(&[Node::Paused, HEALTHY]).await;
    let client = nodes.client();
    let timeout = Duration::from_millis(200);
    let changed = client.write(timeout, Method::POST, "/keys", Some(&json!({}))).await.unwrap_err();
    assert!(changed.to_string().contains("may or may not have been made"), "{changed}");

    let broken = Nodes::of(&[Node::ClosesEarly]).await;
    let read = broken.client().get("/keys").await.unwrap_err();
    assert!(!read.to_text().contains("change"), "{}", read.to_text());
    let changed = broken.client().post("/keys", &json!({})).await.unwrap_err();
    assert_eq!(changed.exit_code(), 6, "{changed}");
}

#[tokio::test]
async fn a_node_that_responds_much_later_than_the_others_is_left_out() {
    let nodes = Nodes::of(&[HEALTHY, Node::Paused, HEALTHY]).await;
    let known = nodes.1.iter().zip(1..).map(|(address, id)| (id, address.to_string()));
    let responses = nodes.client().try_get_from_each(known, "/machines").await;
    assert_eq!(
        responses.iter().map(|(id, response)| (*id, response.is_ok())).collect::<Vec<_>>(),
        [(1, true), (2, false), (3, true)]
    );
    assert_eq!(responses[&2], Err("no response".to_owned()));
}

#[test]
fn a_key_goes_over_tls_to_all_nodes_if_it_does_to_one() {
    let url = |servers: &[&str]| Servers::new(servers.iter().map(ToString::to_string)).url_of("b:8081");
    assert_eq!(url(&["http://a:8081"]), "http://b:8081");
    assert_eq!(url(&["https://a:8081"]), "https://b:8081");
    assert_eq!(url(&["http://127.0.0.1:8081", "HTTPS://a:8081/"]), "https://b:8081");
}

#[test]
fn only_first_keeps_only_the_first_server() {
    let server = ["http://a:1", "http://b:1"].map(str::to_owned).into();
    let client = Client::new(Connection { server, token: None, ..Connection::default() }).unwrap();
    assert_eq!(client.only_first().servers(), ["http://a:1"]);
}
