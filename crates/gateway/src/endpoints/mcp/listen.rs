//! The streams that wait for notifications: a session's GET, and `subscriptions/listen`.
//!
//! The client's stream ends with the first of its servers' streams. The client then opens a new one.

use super::context::{Context, Member};
use super::fan_out::{ask_all, sort_out};
use super::links::Links;
use super::progress::{Progress, Reply};
use super::relay::Relay;
use crate::error::{McpError, RequestError};
use crate::mcp_servers::{Link, Responses};
use futures_util::future::{join_all, select_all};
use http::{HeaderMap, Method, StatusCode};
use quorate_mcp::headers::LAST_EVENT_ID;
use quorate_mcp::internal::tools_changed;
use quorate_mcp::{ListKind, Mode, ServerMessage, handshake, names, subscriptions};
use std::time::Duration;

/// A stream that lacks a failed server ends after these checks, so that the next one tries that server again.
const CHECKS: usize = 6;
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

type Source<'a> = (Relay<'a>, Responses);

pub(super) async fn serve(context: &Context, progress: &mut Progress) -> Result<Reply, RequestError> {
    let results = ask_all(context, |member| open(context, member)).await;
    let failed = results.iter().filter_map(|(member, it)| Some((*member, it.as_ref().err()?)));
    let (missing, failures): (Vec<_>, Vec<_>) =
        failed.filter(|(_, it)| matches!(it, RequestError::Mcp(McpError::Server(..)))).unzip();
    let failure = failures.first().copied().cloned();
    let mut sources: Vec<_> = sort_out(context, progress, results)?.0.into_iter().flatten().collect();
    let is_single = !context.is_merged() && context.is_stateless;
    if let Some((mut relay, refusal)) = sources.pop_if(|(_, it)| is_single && !it.is_stream()) {
        return Box::pin(relay.forward(progress, refusal)).await;
    }
    sources.retain(|(_, responses)| responses.is_stream());
    sources.shrink_to_fit();
    if sources.is_empty() && !context.is_stateless {
        // After a 405, the client would never ask again.
        return failure.map_or_else(|| Ok(Reply::empty(StatusCode::METHOD_NOT_ALLOWED)), Err);
    }
    // The request's own claim covers one server's connection.
    let mut memory = Vec::new();
    for _ in 1..sources.len() {
        memory.push_mut(context.services.node.memory.claim(context.caller.key.id)).cover(0)?;
    }
    progress.start_stream(context);
    let acknowledgement =
        context.message.as_ref().filter(|_| context.is_merged()).map(subscriptions::acknowledgement);
    // Otherwise this is a comment, which makes proxies pass the head on.
    progress.send(&acknowledgement.unwrap_or_default().into()).await;
    tokio::select! {
        result = forward(context, progress, sources) => result?,
        is_back = Box::pin(wait_for_any(context, &missing)), if !missing.is_empty() => {
            if let Some(notification) = tools_changed(context.message.as_ref()).filter(|_| is_back) {
                progress.send(&notification.into()).await;
            }
        }
    }
    Ok(Reply::empty(StatusCode::OK))
}

/// Returns whether one of the missing servers lists its tools again, before the stream must end.
async fn wait_for_any(context: &Context, missing: &[&Member]) -> bool {
    let own = handshake::own_initialize();
    let cause = context.message.as_ref().unwrap_or(&own);
    for _ in 0..CHECKS {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let mut checks = Vec::new();
        for member in missing {
            let list = Links::new(context, member)
                .run(|link| async move { link.list(ListKind::TOOLS, cause).await });
            checks.push(member.connection.unless_hanging(&context.caller, true, list));
        }
        if join_all(checks).await.iter().any(Result::is_ok) {
            return true;
        }
    }
    false
}

/// Returns `None` if the request needs no stream of this server.
async fn open<'a>(context: &'a Context, member: &'a Member) -> Result<Option<Source<'a>>, RequestError> {
    let links = Links::new(context, member);
    if context.is_merged() && resumes_after(context).is_none() {
        return links.run(|link| open_over(context, member, link)).await;
    }
    // A new session has no events to resume.
    let Some(link) = links.latest().await else { return Ok(None) };
    match open_over(context, member, link).await {
        Err(RequestError::Mcp(McpError::SessionGone(_))) if context.is_merged() => Ok(None),
        source => source,
    }
}

async fn open_over<'a>(
    context: &'a Context,
    member: &'a Member,
    link: Link<'a>,
) -> Result<Option<Source<'a>>, RequestError> {
    let mut headers = HeaderMap::new();
    if let Some(last) = resumes_after(context) {
        let (server, id) =
            if context.is_merged() { names::untag(last).unwrap_or_default() } else { (member.name(), last) };
        if server != member.name() || !link.mode.has_state() {
            return Ok(None);
        }
        headers.extend(id.as_bytes().try_into().map(|id| (LAST_EVENT_ID, id)));
    }
    let responses = match (&context.message, &link.mode) {
        (Some(request), mode) => {
            link.post(&subscriptions::for_server(request, &context.view(member, mode)), headers, None).await
        }
        (None, Mode::Bridged) => link.post(&subscriptions::for_session(), headers, None).await,
        (None, mode) if mode.has_state() => link.send(&Method::GET, None, headers, None).await,
        // A stream without a session could carry what the server says to other keys.
        (None, _) => return Ok(None),
    };
    match responses {
        // These pass: a 409, once the server notices that its previous stream is gone. A 405 would stop the retries.
        Ok(it) if matches!(it.status.as_u16(), 408 | 409 | 429 | 500..) => Err(link.unexpected(it.status)),
        responses => Ok(Some((Relay::new(context, member, link)?, responses?))),
    }
}

fn resumes_after(context: &Context) -> Option<&str> {
    context.headers().get(LAST_EVENT_ID).filter(|_| !context.is_stateless)?.to_str().ok()
}

async fn forward(
    context: &Context,
    progress: &mut Progress,
    mut sources: Vec<Source<'_>>,
) -> Result<(), RequestError> {
    // One position cannot resume the streams of several servers.
    let is_mixed = context.is_merged() && resumes_after(context).is_none();
    while !sources.is_empty() {
        let mut reads = Vec::with_capacity(sources.len());
        for (_, responses) in &mut sources {
            reads.push(Box::pin(responses.next()));
        }
        let (next, index) = tokio::select! {
            (next, index, _) = select_all(reads) => (next, index),
            () = progress.keep_alive(context) => return Ok(()),
        };
        let (Some((mut event, message)), (relay, _)) = (next?, &mut sources[index]) else { return Ok(()) };
        if message.as_ref().is_some_and(ServerMessage::is_response)
            && (is_mixed || relay.link.mode == Mode::Bridged)
        {
            // The server has ended its subscription on purpose, and would do so again.
            sources.remove(index);
            continue;
        }
        event.id.take_if(|_| is_mixed);
        let event = Box::pin(relay.adapt(progress, event, message.as_ref())).await?;
        progress.send(&event).await;
        // A busy server must not starve the others.
        sources.rotate_left(index + 1);
    }
    progress.keep_alive(context).await;
    Ok(())
}
