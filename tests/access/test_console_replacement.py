"""The console names a retired model, and replaces it after a comparison."""

import re

from support.admin import Admin


def test_a_retired_model_is_replaced_in_one_dialog(console, gateway):
    admin = Admin(gateway.node.admin_url, gateway.token)
    admin.provider("openai", gateway.provider.url, vendor="openai", credential="test")
    admin.model("small", "openai", context_tokens=8_000)
    for route in ("chat", "search"):
        admin.route(route, "openai/gpt-5-mini")
    console.open("routing")
    console.shows("Model openai/gpt-5-mini of routes chat, search was retired on")
    console.open_dialog("Replace it")
    console.shows("This changes 2 routes: chat, search.")

    console.type("New model", "small")
    console.press("Compare")
    console.shows("has a smaller context window: 8000 tokens")
    assert not re.search(r"undefined|NaN|null|\[object", console.page.inner_text("dialog"))
    console.check_accessibility()
    assert admin.get("/routes/chat")["targets"][0]["model"] == "openai/gpt-5-mini"
    console.submit("Replace")
    assert [it["targets"][0]["model"] for it in admin.items("/routes")] == ["small", "small"]
