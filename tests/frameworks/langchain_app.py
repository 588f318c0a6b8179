"""LangChain's agent, which is a LangGraph graph."""

from framework_app import FOLLOW_UP, PROMPT, URL, Answer, read_note, serve
from langchain.agents import create_agent
from langchain_anthropic import ChatAnthropic
from langchain_openai import ChatOpenAI


def connect(api, model, key):
    if api == "messages":
        return ChatAnthropic(model=model, base_url=URL, api_key=key)
    return ChatOpenAI(model=model, base_url=f"{URL}/v1", api_key=key, use_responses_api=api == "responses")


async def tool_loop(model):
    agent = create_agent(model, [read_note])
    state = await agent.ainvoke({"messages": [PROMPT]})
    state = await agent.ainvoke({"messages": [*state["messages"], FOLLOW_UP]})
    return state["messages"][-1].text


async def stream(model):
    chunks = create_agent(model, [read_note]).astream({"messages": [PROMPT]}, stream_mode="messages")
    return [chunk.text async for chunk, origin in chunks if origin["langgraph_node"] == "model"]


async def structured_output(model):
    return (await model.with_structured_output(Answer).ainvoke(PROMPT)).model_dump()


serve(connect, tool_loop, stream, structured_output)
