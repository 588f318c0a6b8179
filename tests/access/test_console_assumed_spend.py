"""The console's spend page says how much of its total was assumed."""

from access_site import chat

from support.gateway import echo_model
from support.scripted import ScriptedProvider
from support.wait import eventually


def without_usage(request):
    status, reply = echo_model(request)
    del reply["usage"]
    return status, reply


def test_the_spend_page_shows_what_was_assumed(console, gateway, request):
    console.open("spend")
    assert "Assumed" not in console.front.inner_text()
    provider = ScriptedProvider(without_usage)
    request.addfinalizer(provider.stop)
    gateway.admin.serve("chat", provider.url)
    assert chat(gateway.admin.get("/me")["client_url"], gateway.admin.key()["secret"]).is_success
    eventually(lambda: gateway.admin.get("/spend")["total"]["requests"] == 1, what="the request's record")
    console.open("spend")
    console.shows("of the spend had no usage report")
    assert console.front.get_by_role("columnheader", name="Assumed").count() == 1
    console.check_accessibility()
