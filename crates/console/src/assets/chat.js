// Streams a chat completion through the admin port.

import { send } from "./api.js";

/** @import { Json } from "./api.js" */
/** @typedef {{text: string, reasoning: string, headers: Record<string, string>, finishReason?: string, firstTokenMs?: number}} Reply */

/**
 * Yields the data of each server-sent event.
 * @param {Response} response
 * @returns {AsyncGenerator<string>}
 */
async function* events(response) {
  const reader = /** @type {ReadableStream} */ (response.body).pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    yield* lines.filter((line) => line.startsWith("data:")).map((line) => line.slice(5).trim());
  }
}

/**
 * Fills `reply` as the response arrives, and calls `show` after each chunk. Throws unless the response is complete.
 * @type {(key: string, request: Json, signal: AbortSignal, reply: Reply, show: () => void) => Promise<void>}
 */
export async function streamChat(key, request, signal, reply, show) {
  const began = performance.now();
  const response = await send("POST", "/playground", { key, request: { ...request, stream: true } }, { signal });
  if (!response.headers.get("content-type")?.includes("event-stream")) {
    const { status, headers, body } = await response.json();
    reply.headers = headers;
    throw new Error(body.error?.message ?? `The gateway responded with ${status}, and no stream.`);
  }
  reply.headers = Object.fromEntries(response.headers);
  for await (const data of events(response)) {
    if (data === "[DONE]") {
      reply.finishReason ??= "stop";
      continue;
    }
    const { error, choices } = JSON.parse(data);
    if (error) throw new Error(error.message);
    const { delta, finish_reason } = choices?.[0] ?? {};
    reply.text += delta?.content ?? delta?.refusal ?? "";
    reply.reasoning += delta?.reasoning_content ?? delta?.reasoning ?? "";
    reply.finishReason ??= finish_reason;
    if (reply.text || reply.reasoning) reply.firstTokenMs ??= performance.now() - began;
    show();
  }
  if (!reply.finishReason) throw new Error("The response broke off.");
}
