// Official SDKs for JavaScript as clients: `node clients.mjs SDK JSON`. Plays all requests of `support/sdks.py` at once, and prints as JSON what became of each.

const { url, key, tool, plays } = JSON.parse(process.argv[3]);
const result = "rain";

const joined = async (chunks) => {
  const all = [];
  for await (const chunk of chunks) all.push(chunk);
  return all;
};

// Each makes a client that is asked for one answer. `more` is what it has to send back after that, with the results of tools.
const sdks = {
  async openai({ maxRetries, timeout }) {
    const { OpenAI } = await import("openai");
    const { completions } = new OpenAI({ baseURL: `${url}/v1`, apiKey: key, maxRetries, timeout }).chat;
    return async ({ model, said, isStream, mustCall }) => {
      const wishes = { model, messages: said, tools: [{ type: "function", function: tool }], ...(mustCall && { tool_choice: "required" }) };
      const answer = isStream
        ? await completions.stream({ ...wishes, stream_options: { include_usage: true } }).finalChatCompletion()
        : await completions.create(wishes);
      const { message } = answer.choices[0];
      const calls = message.tool_calls ?? [];
      return {
        text: message.content,
        tokens: [answer.usage.prompt_tokens, answer.usage.completion_tokens],
        calls: calls.map((call) => [call.function.name, JSON.parse(call.function.arguments)]),
        more: [message, ...calls.map(({ id }) => ({ role: "tool", tool_call_id: id, content: result }))],
      };
    };
  },
  async responses({ maxRetries, timeout }) {
    const { OpenAI } = await import("openai");
    const { responses } = new OpenAI({ baseURL: `${url}/v1`, apiKey: key, maxRetries, timeout });
    return async ({ model, said, isStream, mustCall }) => {
      const wishes = { model, input: said, tools: [{ type: "function", ...tool }], ...(mustCall && { tool_choice: "required" }) };
      const answer = await (isStream ? responses.stream(wishes).finalResponse() : responses.create(wishes));
      const calls = answer.output.filter((item) => item.type === "function_call");
      return {
        text: answer.output_text,
        tokens: [answer.usage.input_tokens, answer.usage.output_tokens],
        calls: calls.map((call) => [call.name, JSON.parse(call.arguments)]),
        more: [...answer.output, ...calls.map(({ call_id }) => ({ type: "function_call_output", call_id, output: result }))],
      };
    };
  },
  async anthropic({ maxRetries, timeout }) {
    const { Anthropic } = await import("@anthropic-ai/sdk");
    const { messages } = new Anthropic({ baseURL: url, apiKey: key, maxRetries, timeout });
    return async ({ model, said, isStream, mustCall }) => {
      const tools = [{ name: tool.name, description: tool.description, input_schema: tool.parameters }];
      const wishes = { model, messages: said, max_tokens: 500, tools, ...(mustCall && { tool_choice: { type: "any" } }) };
      const { content, usage } = await (isStream ? messages.stream(wishes).finalMessage() : messages.create(wishes));
      const calls = content.filter((block) => block.type === "tool_use");
      return {
        text: content.map((block) => block.text ?? "").join(""),
        tokens: [usage.input_tokens, usage.output_tokens],
        calls: calls.map((call) => [call.name, call.input]),
        more: [
          { role: "assistant", content },
          { role: "user", content: calls.map(({ id }) => ({ type: "tool_result", tool_use_id: id, content: result })) },
        ],
      };
    };
  },
  async google({ maxRetries, timeout }) {
    const { GoogleGenAI } = await import("@google/genai");
    const retryOptions = { attempts: maxRetries + 1, initialDelay: 0.1 };
    const { models } = new GoogleGenAI({ apiKey: key, httpOptions: { baseUrl: url, timeout, retryOptions } });
    return async ({ model, said: [{ content }, ...more], isStream, mustCall }) => {
      const declaration = { name: tool.name, description: tool.description, parametersJsonSchema: tool.parameters };
      const config = { tools: [{ functionDeclarations: [declaration] }], ...(mustCall && { toolConfig: { functionCallingConfig: { mode: "ANY" } } }) };
      const wishes = { model, contents: [{ role: "user", parts: [{ text: content }] }, ...more], config };
      const chunks = isStream ? await joined(await models.generateContentStream(wishes)) : [await models.generateContent(wishes)];
      const parts = chunks.flatMap((chunk) => chunk.candidates[0].content?.parts ?? []);
      const calls = parts.flatMap((part) => part.functionCall ?? []);
      const { promptTokenCount, candidatesTokenCount } = chunks.at(-1).usageMetadata;
      return {
        text: parts.map((part) => part.text ?? "").join(""),
        tokens: [promptTokenCount, candidatesTokenCount],
        calls: calls.map((call) => [call.name, call.args]),
        more: [
          { role: "model", parts },
          { role: "user", parts: calls.map(({ id, name }) => ({ functionResponse: { id, name, response: { result } } })) },
        ],
      };
    };
  },
  "vercel-compatible": async (options) =>
    vercel((await import("@ai-sdk/openai-compatible")).createOpenAICompatible({ name: "quorate", includeUsage: true, baseURL: `${url}/v1`, apiKey: key }), options),
  "vercel-openai": async (options) => vercel((await import("@ai-sdk/openai")).createOpenAI({ baseURL: `${url}/v1`, apiKey: key }), options),
  "vercel-anthropic": async (options) => vercel((await import("@ai-sdk/anthropic")).createAnthropic({ baseURL: `${url}/v1`, apiKey: key }), options),
  "vercel-google": async (options) => vercel((await import("@ai-sdk/google")).createGoogle({ baseURL: `${url}/v1beta`, apiKey: key }), options),
};

async function vercel(provider, options) {
  const { generateText, jsonSchema, streamText } = await import("ai");
  return async ({ model, said, isStream, mustCall }) => {
    const tools = { [tool.name]: { description: tool.description, inputSchema: jsonSchema(tool.parameters) } };
    const wishes = { model: provider(model), messages: said, tools, maxOutputTokens: 500, ...options, ...(mustCall && { toolChoice: "required" }) };
    const answer = isStream ? streamText({ ...wishes, onError() {} }) : await generateText(wishes);
    if (isStream) for await (const part of answer.fullStream) if (part.type === "error") throw part.error;
    const [calls, usage] = [await answer.toolCalls, await answer.usage];
    const results = calls.map(({ toolCallId, toolName }) => ({ type: "tool-result", toolCallId, toolName, output: { type: "text", value: result } }));
    return {
      text: await answer.text,
      tokens: [usage.inputTokens, usage.outputTokens],
      calls: calls.map((call) => [call.toolName, call.input]),
      more: [...(await answer.responseMessages), { role: "tool", content: results }],
    };
  };
}

async function played({ model, prompt, is_stream: isStream, must_call: mustCall, retries: maxRetries, timeout_s }) {
  try {
    const ask = await sdks[process.argv[2]]({ maxRetries, timeout: timeout_s * 1000 });
    const said = [{ role: "user", content: prompt }];
    const { more, ...answer } = await ask({ model, said, isStream, mustCall });
    return mustCall ? { ...answer, after: (await ask({ model, said: [...said, ...more], isStream })).text } : answer;
  } catch (error) {
    return { error: `${error.constructor.name}: ${error.message}` };
  }
}

console.log(JSON.stringify(await Promise.all(plays.map(played))));
