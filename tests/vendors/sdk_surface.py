"""Reads what the pinned SDKs can send and receive: request fields, tools, items, tiers, stored ids and counters.

Each name comes with samples. A sample is the smallest part of a request or a response that has the thing.
"""

import ast
import collections.abc
import enum
import functools
import inspect
import pkgutil
import re
from collections import defaultdict
from dataclasses import dataclass
from typing import Literal, get_args, get_origin

from google.genai import models, types
from typing_extensions import TypeAliasType, get_type_hints, is_typeddict

# The fields that hold the conversation. Their types of items are classified, and not each of their fields.
CONVERSATION = {"messages", "input", "contents", "system", "systemInstruction", "items"}
# The fields whose content the client defines, those that an SDK sends as headers, and tools that are taken away.
SKIPPED = {"responseSchema", "parameters", "response", "input_schema"}
SKIPPED |= {"betas", "user_profile_id", "workspace_id", "removed_tools"}
TIER_FIELDS = {"service_tier", "serviceTier", "speed", "trafficType"}
ID_FIELD = re.compile(
    r"(^|_)(ids?|uris?|uri_prefix|token|secret|version|credential|container|conversation|environment|voice|agent"
    r"|cached_content|corpus|corpora|datastores?|data_store|engine|(store|template)_names?)$"
)
# An id with one of these names is known only together with its object.
PLAIN_NAMES = {"id", "uri", "token", "version"}
LISTS = (list, collections.abc.Iterable, collections.abc.Sequence)
# The value of an id in a sample.
ID = "<id>"
COUNT = 100


@dataclass(frozen=True)
class Api:
    """The SDK's types of the requests and responses of a call, as `MODULE:CLASS`."""

    requests: tuple = ()
    responses: tuple = ()


def openai(*names):
    return tuple(f"openai.types.{name}" for name in names)


def stable_and_beta(name):
    return f"anthropic.types.{name}", f"anthropic.types.beta.{name}"


INTERACTIONS = "google.genai._gaos.types.interactions"
APIS = {
    "chat": Api(
        openai("chat.completion_create_params:CompletionCreateParamsStreaming"),
        openai("chat:ChatCompletion", "chat:ChatCompletionChunk"),
    ),
    "responses": Api(
        openai(*(f"{it}.response_create_params:ResponseCreateParamsStreaming" for it in ("responses", "beta"))),
        openai("responses:Response", "beta:BetaResponse"),
    ),
    "compact": Api(openai(*(f"{it}.response_compact_params:ResponseCompactParams" for it in ("responses", "beta")))),
    "input_tokens": Api(openai("responses.input_token_count_params:InputTokenCountParams")),
    "completions": Api(openai("completion_create_params:CompletionCreateParamsStreaming")),
    "embeddings": Api(
        openai("embedding_create_params:EmbeddingCreateParams"),
        openai("create_embedding_response:CreateEmbeddingResponse"),
    ),
    "moderations": Api(openai("moderation_create_params:ModerationCreateParams")),
    "images": Api(
        openai("image_generate_params:ImageGenerateParamsStreaming"), openai("images_response:ImagesResponse")
    ),
    "edits": Api(
        openai("image_edit_params:ImageEditParamsStreaming", "image_create_variation_params:ImageCreateVariationParams")
    ),
    "speech": Api(openai("audio.speech_create_params:SpeechCreateParams")),
    "transcriptions": Api(
        openai(
            "audio.transcription_create_params:TranscriptionCreateParamsStreaming",
            "audio.translation_create_params:TranslationCreateParams",
        ),
        openai("audio:Transcription"),
    ),
    "realtime": Api(
        openai("realtime:RealtimeSessionCreateRequestParam", "realtime:RealtimeResponseCreateParamsParam"),
        openai("realtime:RealtimeResponse"),
    ),
    "messages": Api(
        stable_and_beta("message_create_params:MessageCreateParamsStreaming"),
        ("anthropic.types:Message", "anthropic.types.beta:BetaMessage"),
    ),
    "count_tokens": Api(stable_and_beta("message_count_tokens_params:MessageCountTokensParams")),
    "gemini": Api((f"{__name__}:generate_content",), ("google.genai.types:GenerateContentResponse",)),
    "interactions": Api(
        (f"{INTERACTIONS}.createmodelinteraction:CreateModelInteraction",), (f"{INTERACTIONS}.interaction:Interaction",)
    ),
    "storage": Api(
        (
            *openai("file_create_params:FileCreateParams", "batch_create_params:BatchCreateParams"),
            *openai("conversations.conversation_create_params:ConversationCreateParams"),
            *stable_and_beta("file_upload_params:FileUploadParams"),
            "anthropic.types.messages.batch_create_params:BatchCreateParams",
            *(f"google.genai.types:{it}Config" for it in ("CreateCachedContent", "CreateBatchJob", "EmbedContent")),
        )
    ),
}
# These calls share the conversation and the tools of another one, so only their own fields are read.
SHALLOW = {"compact", "input_tokens", "count_tokens", "storage"}


def generate_content():
    """Returns the shape of Gemini's request. The SDK's converters move each option to its place in it."""
    shape, options = {"contents": list[types.Content], "generationConfig": {}}, fields(types.GenerateContentConfig)
    for converter in (models._GenerateContentConfig_to_mldev, models._GenerateContentConfig_to_vertex):
        for branch in ast.parse(inspect.getsource(converter)).body[0].body:
            text = ast.unparse(branch)
            if moved := re.search(r"getv\(from_object, \['(\w+)'\]\).*?setv\((\w+), \['(\w+)'", text, re.DOTALL):
                place = shape if moved[2] == "parent_object" else shape["generationConfig"]
                place[moved[3]] = options[types.GenerateContentConfig.model_fields[moved[1]].alias]
    # The SDK also takes Python's functions and objects here, and converts them.
    return shape | {"tools": list[types.Tool], "systemInstruction": types.Content}


def fields(shape):
    """Returns the type of each field of an object, by its name in JSON."""
    if isinstance(shape, dict):
        return shape
    return declared_fields(shape)


@functools.cache
def declared_fields(shape):
    if is_typeddict(shape):
        return get_type_hints(shape)
    shape.model_rebuild(raise_errors=False)
    return {field.alias or name: field.annotation for name, field in shape.model_fields.items()}


def alternatives(hint, is_listed=False):
    """Yields each object, plain type and constant that a type allows, and whether it stands in a list."""
    origin, arguments = get_origin(hint), get_args(hint)
    if isinstance(hint, TypeAliasType):
        yield from alternatives(hint.__value__, is_listed)
    elif origin is Literal:
        yield from ((constant, is_listed) for constant in arguments)
    elif isinstance(hint, type) and issubclass(hint, enum.Enum):
        yield from ((member.value, is_listed) for member in hint)
    elif origin in (dict, collections.abc.Mapping):
        yield dict, is_listed
    elif origin:
        is_list = origin in LISTS or getattr(origin, "__name__", "") == "SequenceNotStr"
        for argument in arguments[:1] if hasattr(hint, "__metadata__") else arguments:
            yield from alternatives(argument, is_listed or is_list)
    elif hint is not type(None):
        yield hint, is_listed


def is_object(hint):
    is_model = isinstance(hint, type) and bool(getattr(hint, "model_fields", None))
    # Google's SDK has a class for each union's unknown members.
    return isinstance(hint, dict) or is_typeddict(hint) or (is_model and not hint.__name__.startswith("Unknown"))


def constants(hint):
    return [it for it, _ in alternatives(hint) if isinstance(it, str)]


def tags(shape):
    """Returns the fields that tell an object from the others in its place."""
    named = {name: constants(fields(shape).get(name)) for name in ("type", "role", "execution")}
    return {name: values[0] for name, values in named.items() if values}


def example(hint):
    """Returns a value of a type that switches on whatever the field offers."""
    choices = list(alternatives(hint))
    named = [it for it in choices if isinstance(it[0], str | bool)]
    choice, is_listed = named[-1] if named else choices[0]
    if is_object(choice):
        value = tags(choice)
    else:
        value = choice if named else {bool: True, int: 2, float: 1.0, dict: {}}.get(choice, "x")
    return [value] if is_listed else value


@dataclass(frozen=True)
class Field:
    """A field at one place in a request or a response. `sample` builds the smallest body with a value in it."""

    path: tuple
    hint: object
    owner: object
    sample: collections.abc.Callable


def walk(shape, path=(), wrap=lambda it: it, above=(), depth_max=9):
    own_tags = tags(shape) if path else {}
    for name, hint in fields(shape).items():
        if name in SKIPPED:
            continue
        field = Field((*path, name), hint, shape, lambda it, name=name: wrap(own_tags | {name: it}))
        yield field
        for inner, is_listed in alternatives(hint):
            if is_object(inner) and inner not in above and len(field.path) < depth_max:
                place = (lambda it, field=field: field.sample([it])) if is_listed else field.sample
                yield from walk(inner, field.path, place, (*above, shape), depth_max)


def request_names(field):
    """Yields the kind, the name and a sample of everything that a field of a request offers."""
    path, name = field.path, field.path[-1]
    is_google = getattr(field.owner, "__module__", "") == "google.genai.types"
    if path[0] == "tools" and len(path) == 2 and (name == "type" or is_google):
        for value in [example(field.hint)] if is_google else constants(field.hint):
            yield "tools", name if is_google else value, field.sample(value)
    elif path[-2:] in (("tools", "type"), ("definition", "type")) and path[0] in CONVERSATION:
        # A turn can add tools too. Some lists of tools only name those that are defined elsewhere.
        if "name" not in fields(field.owner) or len(fields(field.owner)) > 2:
            yield from (("tools", value, field.sample(value)) for value in constants(field.hint))
    elif path[0] in CONVERSATION and len(path) > 1:
        if is_google and path[-2] == "parts" and len(path) == 3:
            yield "items", name, field.sample(example(field.hint))
        elif name == "type" and len(path) <= 3 and set(path[1:-1]) <= {"content", "output"}:
            yield from (("items", value, field.sample(value)) for value in constants(field.hint))
    elif len(path) <= 2 + (path[0] == "generationConfig") and (name != "type" or len(path) == 1):
        yield "fields", ".".join(path).removeprefix("generationConfig."), field.sample(example(field.hint))
    lists = [is_listed for choice, is_listed in alternatives(field.hint) if choice is str]
    if lists and ID_FIELD.search(re.sub("([A-Z])", r"_\1", name).lower()):
        owner = tags(field.owner).get("type", path[-2]) if name in PLAIN_NAMES and len(path) > 1 else None
        yield "ids", f"{owner}.{name}" if owner else name, field.sample([ID] if lists[0] else ID)


def counter_names(field):
    """Yields the name and a sample of a counter. One that is listed by modality or tool has a name for each."""
    if not any(choice in (int, float) for choice, _ in alternatives(field.hint)):
        return
    path = field.path[1:] if field.path[0] in ("usage", "usageMetadata") else field.path
    tag = next((it for it in ("modality", "type") if it in fields(field.owner)), None)
    values = constants(fields(field.owner)[tag]) if tag else []
    if len(values) < 2:
        yield ".".join(path), field.sample(COUNT)
        return
    for value in values:
        sample = leaf = field.sample(COUNT)
        for step in field.path[:-1]:
            leaf = leaf[step][0] if isinstance(leaf[step], list) else leaf[step]
        leaf[tag] = value
        yield ".".join((*path[:-1], value)), sample


def read(api):
    """Returns the samples of one call's names, by kind and name. A tier's sample says whether it is a response."""
    found = defaultdict(lambda: defaultdict(list))
    declared_fields.cache_clear()

    def add(kind, name, sample):
        if sample not in found[kind][name]:
            found[kind][name].append(sample)

    for is_response, names in ((False, APIS[api].requests), (True, APIS[api].responses)):
        for shape in map(pkgutil.resolve_name, names):
            for field in walk(shape() if inspect.isfunction(shape) else shape, depth_max=1 if api in SHALLOW else 9):
                name = field.path[-1]
                if name in TIER_FIELDS and len(field.path) <= 1 + is_response:
                    for tier in constants(field.hint):
                        add("tiers", f"{name}={tier}", (is_response, field.sample(tier)))
                if not is_response:
                    for named in request_names(field):
                        add(*named)
                elif any("usage" in step.lower() for step in field.path):
                    for named in counter_names(field):
                        add("counters", *named)
    return {kind: dict(names) for kind, names in found.items()}
