"""The console adds a deployment by its base model, and suggests the catalogue's names for that."""

from playwright.sync_api import expect


def test_a_deployment_is_added_by_its_base_model(console, gateway):
    gateway.admin.provider("east", gateway.provider.url, vendor="azure", credential="x")
    console.open("routing?tab=models")
    console.open_dialog("Add models")
    console.press("Enter one by hand")
    console.type("Name", "east/prod")
    console.type("Name at the provider", "prod")
    for typed, suggested in [("openai/", "openai/gpt-6.1-sol"), ("gpt-4o", "gpt-4o-mini")]:
        console.type("Base model", typed)
        expect(console.front.locator(f"datalist option[value='{suggested}']")).to_have_count(1)
    console.submit("Create")
    model = gateway.admin.get("/models/east%2Fprod")
    assert (model["base_model"], model["price"]["input"], model["context_tokens"]) == ("gpt-4o", "2.5", 128_000)
