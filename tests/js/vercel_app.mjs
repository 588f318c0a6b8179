// Vercel's AI SDK for tests/frameworks. It reads one task per line, and prints one result per line.

import { createInterface } from "node:readline";
import { createAnthropic } from "@ai-sdk/anthropic";
import { createGoogle } from "@ai-sdk/google";
import { createOpenAI } from "@ai-sdk/openai";
import { Output, ToolLoopAgent, generateText, tool } from "ai";
import { z } from "zod";

const url = process.env.QUORATE_URL;
const prompt = "Read the notes first and second, and tell me their words.";
const user = (content) => ({ role: "user", content });

const providers = {
  responses: (apiKey) => createOpenAI({ baseURL: `${url}/v1`, apiKey }),
  messages: (apiKey) => createAnthropic({ baseURL: `${url}/v1`, apiKey }),
  gemini: (apiKey) => createGoogle({ baseURL: `${url}/v1beta`, apiKey }),
};

const tools = {
  read_note: tool({
    description: "Returns the word in a note.",
    inputSchema: z.object({ name: z.string() }),
    execute: ({ name }) => ({ first: "wombat", second: "quokka" })[name],
  }),
};

const tasks = {
  async tool_loop(model) {
    const agent = new ToolLoopAgent({ model, tools });
    const { responseMessages } = await agent.generate({ prompt });
    return (await agent.generate({ messages: [user(prompt), ...responseMessages, user("Say that again.")] })).text;
  },
  async stream(model) {
    const deltas = [];
    for await (const part of (await new ToolLoopAgent({ model, tools }).stream({ prompt })).fullStream) {
      if (part.type === "error") throw part.error;
      if (part.type === "text-delta") deltas.push(part.text);
    }
    return deltas;
  },
  async structured_output(model) {
    const output = Output.object({ schema: z.object({ of: z.string() }) });
    return (await generateText({ model, prompt, output })).output;
  },
};

// Standard output is for results alone.
console.info = console.error;
for await (const line of createInterface({ input: process.stdin })) {
  const { task, api, model, key } = JSON.parse(line);
  const reply = await tasks[task](providers[api](key)(model)).then(
    (result) => ({ result }),
    (error) => ({ error: `${error.name}: ${error.message}` }),
  );
  console.log(JSON.stringify(reply));
}
