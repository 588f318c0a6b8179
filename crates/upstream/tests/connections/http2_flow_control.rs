//! One response cannot stall or break the others on its HTTP/2 connection.

use super::*;

/// A provider that fills the window of its first `n_long` responses with frames of `frame_bytes`, and never ends
/// them. Each later response has two empty frames and `{}`. It accepts one connection.
async fn start(tls: ServerConfig, n_long: usize, frame_bytes: usize) -> Fixture {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has free ports");
    let base_url = format!("https://{}/v1", listener.local_addr().expect("it is bound"));
    let mut server = JoinSet::new();
    server.spawn(async move {
        let (socket, _) = listener.accept().await.expect("a connection arrives");
        drop(listener);
        socket.set_nodelay(true).expect("it is a TCP socket");
        let socket = TlsAcceptor::from(Arc::new(tls)).accept(socket).await.expect("a handshake");
        let mut builder = h2::server::Builder::new();
        let handshake = builder.max_concurrent_streams(100).max_send_buffer_size(4 << 20).handshake(socket);
        let (mut connection, mut open) = (handshake.await.expect("a preface"), Vec::new());
        while let Some(Ok((request, mut respond))) = connection.accept().await {
            let mut body = respond.send_response(http::Response::new(()), false).expect("it is open");
            if open.len() < n_long {
                body.reserve_capacity(4 << 20);
                let frames =
                    std::iter::repeat_n(Bytes::from(vec![b' '; frame_bytes]), body.capacity() / frame_bytes);
                frames.for_each(|frame| body.send_data(frame, false).expect("it is open"));
            } else {
                (0..2).for_each(|_| body.send_data(Bytes::new(), false).expect("it is open"));
                body.send_data(Bytes::from_static(b"{}"), true).expect("it is open");
            }
            open.push((request, body));
        }
    });
    Fixture::at(base_url, HttpVersion::Negotiated, server)
}

#[tokio::test]
async fn unread_responses_and_empty_frames_harm_no_other_response() {
    let test = "http2_flow_control::unread_responses_and_empty_frames_harm_no_other_response";
    let Some(tls) = with_trusted_certificate(test) else { return };
    for (n_unread, frame_bytes) in [(99, 16_384), (4, 32)] {
        let fixture = start(tls.clone(), n_unread, frame_bytes).await;
        let unread = join_all((0..n_unread).map(|_| fixture.send())).await;
        for _ in 0..150 {
            fixture.finish(vec![fixture.send().await]).await;
        }
        for mut response in unread {
            assert_eq!(response.body.next_chunk().await.unwrap().unwrap().len(), frame_bytes);
        }
    }
}
