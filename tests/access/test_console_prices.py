"""The console loads a price file after showing its differences, approves a lower price, and rolls back."""

import json

from support.admin import Admin


def test_a_price_file_is_reviewed_loaded_approved_and_rolled_back(console, gateway, tmp_path):
    admin = Admin(gateway.node.admin_url, gateway.token)
    admin.provider("openai", gateway.provider.url, vendor="openai", credential="test")
    admin.route("chat", "openai/gpt-6.1-sol")

    def rates():
        price = admin.get("/models/openai/gpt-6.1-sol")["price"]
        return price["input"], price["output"]

    entry = {"litellm_provider": "openai", "mode": "chat", "input_cost_per_token": 1e-6, "output_cost_per_token": 3e-5}
    (tmp_path / "prices.json").write_text(json.dumps({"gpt-6.1-sol": entry}), encoding="utf-16")
    console.open("prices")
    console.open_dialog("Load a file")
    console.field("Price file").set_input_files(tmp_path / "prices.json")
    console.press("Show the differences")
    console.shows("These will wait for approval")
    console.check_accessibility()
    assert rates() == ("2", "10")
    console.submit("Load")
    assert rates() == ("2", "30")

    console.shows("price.input: 2 to 1")
    console.open_dialog("Approve")
    console.submit("Approve")
    assert rates() == ("1", "30")
    console.shows("No price waits for approval.")
    console.open_dialog("Roll back the latest")
    console.submit("Roll back the latest")
    assert rates() == ("2", "30")

    console.open_dialog("Edit the schedule")
    console.shows("Load prices on a schedule")
