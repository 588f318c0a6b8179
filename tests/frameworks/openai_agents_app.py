"""An agent of the OpenAI Agents SDK, which uses the Responses API."""

from agents import Agent, OpenAIProvider, Runner, function_tool
from framework_app import FOLLOW_UP, PROMPT, URL, Answer, read_note, serve

TOOLS = [function_tool(read_note)]


def connect(api, model, key):
    return OpenAIProvider(base_url=f"{URL}/v1", api_key=key, use_responses=api == "responses").get_model(model)


async def tool_loop(model):
    agent = Agent("reader", model=model, tools=TOOLS)
    history = (await Runner.run(agent, PROMPT)).to_input_list()
    return (await Runner.run(agent, [*history, {"role": "user", "content": FOLLOW_UP}])).final_output


async def stream(model):
    run = Runner.run_streamed(Agent("reader", model=model, tools=TOOLS), PROMPT)
    events = [event.data async for event in run.stream_events() if event.type == "raw_response_event"]
    return [event.delta for event in events if event.type == "response.output_text.delta"]


async def structured_output(model):
    return (await Runner.run(Agent("reader", model=model, output_type=Answer), PROMPT)).final_output.model_dump()


serve(connect, tool_loop, stream, structured_output)
