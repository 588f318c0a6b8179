"""Shapes of traffic, which wrap questions into conversations.

Each shape takes an iterator of examples and a conversation's number. The scores are always those of the bare question.
"""

import random
from dataclasses import dataclass

from caching_provider import TURNS_MAX
from prose import AFTER, BEFORE, filler

DOCUMENT_TOKENS = 10_000
AGENT_PROMPT_TOKENS = 3_000
APPROVALS = ("Yes, go ahead.", "Yes, go ahead.", "OK, do it", "continue")
SEARCH = {
    "name": "search",
    "description": "Searches the college's library, and returns the passages that match a query.",
    "parameters": {"type": "object", "properties": {"query": {"type": "string"}}},
}


@dataclass(frozen=True)
class Conversation:
    """What a client has to say. Each turn is a list of new messages, and the scores that the targets get for it."""

    number: int
    turns: list
    has_tools: bool = False

    def requests(self):
        """Yields each request's body and scores, and must be sent the reply, which joins the history."""
        history, seed = [], self.number * TURNS_MAX
        fields = {"tools": [{"type": "function", "function": SEARCH}]} if self.has_tools else {}
        for messages, scores in self.turns:
            while messages:
                history = history + messages
                reply = yield {"messages": history, "seed": seed, "max_tokens": 4_000, **fields}, scores
                history, seed = [*history, reply], seed + 1
                messages = [tool_result(call, seed) for call in reply.get("tool_calls") or ()]


def tool_result(call, seed):
    """Later results are longer."""
    rng = random.Random(f"result {seed}")
    text = filler(rng, rng.randint(200, 600) + 150 * (seed % TURNS_MAX))
    return {"role": "tool", "tool_call_id": call["id"], "content": text}


def user(text):
    return {"role": "user", "content": text}


def system(text):
    return {"role": "system", "content": text}


def document(number):
    return f"Report {number}\n\n{filler(random.Random(f'document {number}'), DOCUMENT_TOKENS)}"


def one_turn(examples, number, messages_of, has_tools=False):
    example = next(examples)
    return Conversation(number, [(messages_of(example["prompt"]), example["scores"])], has_tools)


def bare_turns(examples, count):
    return [([user(it["prompt"])], it["scores"]) for it in (next(examples) for _ in range(count))]


def single(examples, number):
    return Conversation(number, bare_turns(examples, 1))


def short_chat(examples, number):
    return Conversation(number, bare_turns(examples, 2 + number % 3))


def document_chat(examples, number):
    (messages, scores), *later = bare_turns(examples, 3 + number % 3)
    return Conversation(number, [([user(document(number)), *messages], scores), *later])


def document_question(examples, number):
    return one_turn(examples, number, lambda it: [user(f"{document(number)}\n\n{it}")])


def shared_document_question(examples, number):
    """Four conversations in a row have the same document, so one model alone reads it from its cache three times."""
    return one_turn(examples, number, lambda it: [system(document(number // 4)), user(it)])


def template(examples, number):
    return one_turn(examples, number, lambda it: [user(f"{BEFORE}\n{it}\n{AFTER}")])


def system_prompt(examples, number):
    return one_turn(examples, number, lambda it: [system(it), user("Please give your answer now.")])


def approval(examples, number):
    """The work is done after the approval, so that turn has the task's scores."""
    ((task, scores),) = bare_turns(examples, 1)
    return Conversation(number, [(task, scores), ([user(APPROVALS[number % len(APPROVALS)])], scores)])


def tool_loop(examples, number):
    """The model decides how often it calls the tool. All loops have the same long system prompt."""
    instructions = BEFORE + filler(random.Random("agent"), AGENT_PROMPT_TOKENS)
    return one_turn(examples, number, lambda it: [system(instructions), user(it)], has_tools=True)


def mix(examples, number):
    weights = {single: 55, template: 5, approval: 5, short_chat: 17, tool_loop: 15, document_chat: 3}
    (shape,) = random.Random(f"mix {number}").choices(list(weights), weights.values())
    return shape(examples, number)
