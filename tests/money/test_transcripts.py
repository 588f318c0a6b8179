"""A transcript costs its duration in every response format (docs/charging.md)."""

import re

import httpx
import openai
import pytest
from listed_models import listed_model

pytestmark = pytest.mark.one_node

AUDIO = ("tide.mp3", bytes(400_000))
TEXT = "High at six. Low at noon."
SEGMENTS = [{"start": 0, "end": 2.5, "text": " High at six."}, {"start": 2.5, "end": 89.2, "text": " Low at noon."}]
VERBOSE = {"task": "transcribe", "language": "english", "duration": 89.2, "text": TEXT, "segments": SEGMENTS}
RENDERED = {
    "text": f"{TEXT}\n",
    "srt": "1\n00:00:00,000 --> 00:00:02,500\nHigh at six.\n\n2\n00:00:02,500 --> 00:01:29,200\nLow at noon.\n\n",
    "vtt": "WEBVTT\n\n00:00:00.000 --> 00:00:02.500\nHigh at six.\n\n00:00:02.500 --> 00:01:29.200\nLow at noon.\n\n",
}


def format_of(request):
    field = re.search(rb'name="response_format"\r\n\r\n(\w+)', request.body)
    return field[1].decode() if field else "json"


def whisper(request):
    """OpenAI reports usage in the JSON of a transcription, but not in that of a translation."""
    usage = {"usage": {"type": "duration", "seconds": 90}} if request.path.endswith("transcriptions") else {}
    return 200, {"verbose_json": VERBOSE, "json": {"text": TEXT}}[format_of(request)] | usage


@pytest.mark.parametrize("operation", ["transcriptions", "translations"])
def test_every_format_costs_the_same_seconds(cluster, operation):
    with listed_model(cluster, "openai/whisper-1", whisper) as model:
        create = getattr(model.sdk.audio, operation).create
        for name, expected in RENDERED.items():
            assert create(model=model.name, file=AUDIO, response_format=name) == expected
        plain = create(model=model.name, file=AUDIO).to_dict()
        assert plain["text"] == TEXT
        assert "segments" not in plain
        assert len(create(model=model.name, file=AUDIO, response_format="verbose_json").segments) == 2
        model.assert_used("0.045")
        assert all(AUDIO[1] in request.body for request in model.provider.received)


def test_text_from_a_model_that_is_billed_by_tokens_costs_its_tokens(cluster):
    usage = {"type": "tokens", "input_tokens": 100, "input_token_details": {"audio_tokens": 100}, "output_tokens": 10}
    with listed_model(cluster, "openai/gpt-4o-transcribe", lambda _: (200, {"text": TEXT, "usage": usage})) as model:
        assert (
            model.sdk.audio.transcriptions.create(model=model.name, file=AUDIO, response_format="text") == f"{TEXT}\n"
        )
        assert list(map(format_of, model.provider.received)) == ["json"]
        model.assert_used("0.0007")


def test_groq_bills_at_least_ten_seconds(cluster):
    with listed_model(cluster, "groq/whisper-large-v3-turbo", lambda _: (200, VERBOSE | {"duration": 2})) as model:
        assert model.sdk.audio.transcriptions.create(model=model.name, file=AUDIO).to_dict() == {"text": TEXT}
        model.assert_used("0.000111112")


def test_a_provider_without_verbose_json_gets_the_clients_own_request(cluster):
    def only_json(request):
        if format_of(request) != "json":
            return 400, {"error": {"message": "response_format 'verbose_json' is not supported"}}
        return 200, {"text": TEXT, "usage": {"type": "duration", "seconds": 90}}

    with listed_model(cluster, "azure/whisper", only_json) as model:
        assert model.sdk.audio.transcriptions.create(model=model.name, file=AUDIO).text == TEXT
        with pytest.raises(openai.BadRequestError):
            model.sdk.audio.transcriptions.create(model=model.name, file=AUDIO, response_format="srt")
        assert list(map(format_of, model.provider.received)) == ["verbose_json", "json", "verbose_json", "srt"]
        model.assert_used("0.009")


@pytest.mark.parametrize("form", [{"url": (None, "a.mp3")}, {"file_url": (None, "a.mp3"), "file": ("empty.mp3", b"0")}])
def test_linked_audio_has_no_bound(cluster, form):
    with listed_model(cluster, "groq/whisper-large-v3-turbo", whisper) as model:
        url = f"{model.sdk.base_url}audio/transcriptions"
        response = httpx.post(url, data={"model": model.name}, files=form, headers=model.sdk.auth_headers)
        assert response.json()["error"]["code"] == "unbounded_cost" and not model.provider.received


def test_the_json_of_an_unknown_server_keeps_all_its_fields(cluster):
    with listed_model(cluster, "openai/whisper-1", lambda _: (200, VERBOSE)) as model:
        cluster.admin.provider("own", model.provider.url)
        cluster.admin.model("own", "own", price={"per_second": "0.001"})
        cluster.admin.route("own", "own")
        assert model.sdk.audio.transcriptions.create(model="own", file=AUDIO).to_dict() == VERBOSE
        model.assert_used("0.09")


def test_a_duration_from_a_model_that_is_billed_by_tokens_counts_32_tokens_a_second(cluster):
    response = {"text": TEXT, "usage": {"type": "duration", "seconds": 10}}
    with listed_model(cluster, "openai/gpt-4o-transcribe", lambda _: (200, response)) as model:
        model.sdk.audio.transcriptions.create(model=model.name, file=AUDIO)
        model.assert_used("0.00192")
