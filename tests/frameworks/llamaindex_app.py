"""LlamaIndex's function agent. Its `OpenAI` class takes only OpenAI's model names, so routes need `OpenAILike`."""

from framework_app import FOLLOW_UP, PROMPT, URL, Answer, read_note, serve
from llama_index.core import PromptTemplate
from llama_index.core.agent.workflow import AgentStream, FunctionAgent
from llama_index.core.memory import Memory
from llama_index.llms.openai_like import OpenAILike


def connect(_api, model, key):
    return OpenAILike(
        model=model, api_base=f"{URL}/v1", api_key=key, is_chat_model=True, is_function_calling_model=True
    )


async def tool_loop(model):
    agent = FunctionAgent(llm=model, tools=[read_note], streaming=False)
    memory = Memory.from_defaults()
    await agent.run(user_msg=PROMPT, memory=memory)
    return str(await agent.run(user_msg=FOLLOW_UP, memory=memory))


async def stream(model):
    run = FunctionAgent(llm=model, tools=[read_note]).run(user_msg=PROMPT)
    deltas = [event.delta async for event in run.stream_events() if isinstance(event, AgentStream)]
    await run
    return deltas


async def structured_output(model):
    return (await model.astructured_predict(Answer, PromptTemplate(PROMPT))).model_dump()


serve(connect, tool_loop, stream, structured_output)
