"""Seeded random configurations of LiteLLM, and a provider whose models fail as their names say.

A file has many families of model names, which share no deployment. Each family gets one request, so that no
cooldown carries over. The deployments of one tier behave alike, because both gateways choose among them at random.
"""

import collections
import random
import time

from support.gateway import echo_model
from support.litellm import MASTER_KEY

BEHAVIOURS = ["ok", "ok", "once", "500", "500", "503", "429", "404", "400", "long", "slow"]
PARAMETERS = {"temperature": [0.1, 0.7], "top_p": [0.5, 0.9], "max_tokens": [30, 60], "seed": [1, 2], "stop": [["x"]]}
TOO_LONG = "This model's maximum context length is 10 tokens. However, your messages resulted in 20 tokens."
TIMEOUT_SECONDS = 4


class Script:
    """Notes the tier and the parameters of each attempt, under the request's prompt."""

    def __init__(self):
        self.attempts = collections.defaultdict(list)

    def __call__(self, request):
        body = request.json()
        tier, content = body["model"].rpartition(".")[0], body["messages"][0]["content"]
        attempts = self.attempts[content if isinstance(content, str) else content[0]["text"]]
        is_first = all(earlier != tier for earlier, _ in attempts)
        ignored = ("model", "messages", "stream", "stream_options")
        attempts.append((tier, {name: value for name, value in body.items() if name not in ignored}))
        behaviour = tier.rpartition(".")[2]
        if behaviour == "slow":
            time.sleep(TIMEOUT_SECONDS * 3)
        if behaviour == "long":
            return 400, {"error": {"message": TOO_LONG, "code": "context_length_exceeded"}}
        if behaviour.isdigit() or (behaviour == "once" and is_first):
            return int(behaviour) if behaviour.isdigit() else 500, {"error": {"message": "scripted"}}
        if request.path.endswith("/messages"):
            message = {"id": "1", "type": "message", "role": "assistant", "model": body["model"]}
            ending = {"stop_reason": "end_turn", "usage": {"input_tokens": 10, "output_tokens": 2}}
            return 200, {**message, "content": [{"type": "text", "text": "ok"}], **ending}
        return echo_model(request)


class Scenario:
    """`config` is the file, and `requests` has the fields of one request for each family."""

    def __init__(self, seed, url, families):
        self.random, self.url, self.entries = random.Random(seed), url, []
        self.router = {"fallbacks": [], "context_window_fallbacks": [], "model_group_alias": {}}
        library = {"drop_params": self.chance(0.7), "set_verbose": False}
        if self.chance(0.8):
            self.random.choice([self.router, library])["num_retries"] = self.random.randrange(4)
        if self.chance(0.3):
            self.router["default_litellm_params"] = {"top_p": 0.3}
        if self.chance(0.3):
            self.router["max_fallbacks"] = 2
        if self.chance(0.3):
            self.deploy("spare", "spare", "spare.ok.0")
            self.router["default_fallbacks"] = ["spare"]
        self.requests = {f"f{number:02}": self.family(f"f{number:02}") for number in range(families)}
        self.deploy("claude", "claude", "", model="anthropic/claude.ok.0", api_base=url, max_tokens=40)
        self.requests["claude"] = {"model": "claude", **self.random.choice([{"logprobs": True}, {"n": 2}])}
        if self.chance(0.5):
            library |= {key: self.router.pop(key) for key in ("fallbacks", "context_window_fallbacks")}
        settings = {"router_settings": self.router, "litellm_settings": library}
        self.config = {"model_list": self.entries, **settings, "general_settings": {"master_key": MASTER_KEY}}

    def chance(self, share):
        return self.random.random() < share

    def parameters(self):
        return {name: self.random.choice(values) for name, values in PARAMETERS.items() if self.chance(0.25)}

    def deploy(self, family, name, upstream, **params):
        address = {"model": f"openai/{upstream}", "api_base": f"{self.url}/{family}/v1", "api_key": "x"}
        self.entries.append({"model_name": name, "litellm_params": address | params})

    def family(self, family):
        names = [self.group(family, letter) for letter in "abcde"[: self.random.randint(1, 5)]]
        if self.chance(0.2):
            self.router["model_group_alias"][f"{family} alias"] = names[0]
            names.insert(0, f"{family} alias")
        for key, share in (("fallbacks", 0.7), ("context_window_fallbacks", 0.15)):
            for name in names:
                others = [other for other in names if other != name and not other.endswith("alias")]
                if name.endswith("alias"):
                    others = others[1:]
                if others and self.chance(share):
                    self.router[key].append({name: self.random.sample(others, min(len(others), 1 + self.chance(0.4)))})
        return {"model": names[0], "stream": self.chance(0.25), **self.parameters()}

    def group(self, family, letter):
        """Adds the deployments of one model name, and returns the name."""
        if self.chance(0.15):
            self.deploy(family, f"{family}{letter}/*", f"{letter}*", **self.parameters())
            return f"{family}{letter}/0.{self.random.choice(BEHAVIOURS[:-1])}.0"
        name, tiers = self.random.choice(["{}-{}", "{} Team [{}]"]).format(family, letter), 1 + self.chance(0.25)
        for tier in range(tiers):
            behaviour, params = self.random.choice(BEHAVIOURS), self.parameters()
            options = [
                (tiers > 1, {"order": tier + 1}),
                (behaviour == "slow", {"timeout": TIMEOUT_SECONDS, "api_key": f"{letter}{tier}"}),
                (self.chance(0.2), {"extra_body": {"seed": 9, "chat_template_kwargs": {"think": False}}}),
                (self.chance(0.2), {"additional_drop_params": [self.random.choice(["seed", "temperature"])]}),
            ]
            for is_used, more in options:
                params |= more if is_used else {}
            for number in range(1 + self.chance(0.3)):
                self.deploy(family, name, f"{letter}{tier}.{behaviour}.{number}", **params)
        return name
