"""Questions with each target's score: MMLU and GSM8K if ROUTING_EXAMPLES names MMLU's file, and generated ones if not.

GSM8K's file, `gsm8k.jsonl.gz`, must lie beside MMLU's.
"""

import functools
import gzip
import itertools
import json
import os
import random
import re
import string
from pathlib import Path

PATH = os.environ.get("ROUTING_EXAMPLES")
TRAINING_EXAMPLES = 3_500
LATIN = "uzkvoptrelcmnhibwsgdafjxyq"
CYRILLIC = "абцдефгхижклмнопщрстувшчыз"
# The percentage of a subject's questions that the cheap model gets right. The strong one gets 85.
SUBJECTS = {"history": 85, "ethics": 84, "biology": 82, "geography": 79, "physics": 60, "logic": 45}
OPENINGS = ("Which of the following is true of", "What is the main cause of", "Why does", "Which term describes")
STORIES = (
    "{name} buys {a} {things} for ${b} each and sells {c} of them. How much money has {name} spent in total?",
    "{name} has {a} {things}. A friend has {b} times as many and gives away {c}. How many do they have left?",
    "Every day {name} packs {a} {things} per hour for {b} hours. How many will be packed after {c} days?",
)


def invented_words(rng, count):
    syllables = [first + second for first in "bdfgklmnprstv" for second in "aeiou"]
    return ["".join(rng.choices(syllables, k=rng.randint(2, 4))) for _ in range(count)]


def example(rng, prompt, cheap_percent):
    difficulty = rng.randrange(100)
    return {"prompt": prompt, "scores": {"cheap": int(difficulty < cheap_percent), "strong": int(difficulty < 85)}}


def generated_exam():
    rng = random.Random("exam")
    terms = {subject: invented_words(rng, 60) for subject in SUBJECTS}
    for subject in rng.choices(list(SUBJECTS), k=7_000):
        topic, *options = (" ".join(rng.choices(terms[subject], k=count)) for count in (6, 2, 2, 2, 2))
        lines = [f"{letter}. {option}" for letter, option in zip("ABCD", options, strict=True)]
        prompt = "\n".join([f"{rng.choice(OPENINGS)} {topic} in {subject}?", *lines, "Answer:"])
        yield example(rng, prompt, SUBJECTS[subject])


def generated_arithmetic():
    rng = random.Random("arithmetic")
    names, things = invented_words(rng, 40), invented_words(rng, 40)
    for story in rng.choices(STORIES, k=660):
        a, b, c = rng.sample(range(2, 99), 3)
        yield example(rng, story.format(name=rng.choice(names).title(), things=rng.choice(things), a=a, b=b, c=c), 55)


def read(path):
    with gzip.open(path) as lines:
        return [json.loads(line) for line in lines]


@functools.cache
def exam():
    """Returns MMLU's distinct questions, or their stand-ins."""
    return list({it["prompt"]: it for it in (read(PATH) if PATH else generated_exam())}.values())


@functools.cache
def arithmetic():
    """Returns GSM8K's questions, or their stand-ins."""
    return read(Path(PATH).with_name("gsm8k.jsonl.gz")) if PATH else list(generated_arithmetic())


def split(shuffle):
    """Returns the exam's questions for training, and the others."""
    examples = random.Random(shuffle).sample(exam(), len(exam()))
    return examples[:TRAINING_EXAMPLES], examples[TRAINING_EXAMPLES:]


def with_other_numbers(examples):
    """Repeats the examples without end, each time with other digits and the same scores."""
    rng = random.Random("numbers")
    for it in itertools.cycle(examples):
        yield it | {"prompt": re.sub("[1-9]", lambda _: rng.choice("123456789"), it["prompt"])}


def respelled(examples, alphabet):
    """Repeats the examples without end, in a stand-in for another language.

    This is no translation: a fixed substitution replaces each letter, and keeps digits, option letters and layout.
    The scores are assumed too: the cheap model loses half of its right answers.
    """
    rng, table = random.Random(alphabet), str.maketrans(string.ascii_letters, alphabet + alphabet.upper())
    for it in itertools.cycle(examples):
        prompt = re.sub(r"(?m)^([A-D]\. )?(.*)", lambda line: (line[1] or "") + line[2].translate(table), it["prompt"])
        yield {"prompt": prompt, "scores": it["scores"] | {"cheap": it["scores"]["cheap"] * rng.randrange(2)}}
