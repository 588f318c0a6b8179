"""The console sets a key's class and a provider's background share."""

import pytest
from access_browser import Console


@pytest.mark.campaign
def test_the_forms_set_the_class_and_the_share(browser, cluster):
    admin, console = cluster.admin, Console(browser, cluster.nodes[0].admin_url)
    console.log_in(cluster.token)
    console.open("routing?tab=providers")
    console.open_dialog("Connect a provider")
    console.front.get_by_text("More settings").click()
    for label, text in {"Name": "shared", "Address": f"{cluster.provider.url}/v1", "Background share": "30%"}.items():
        console.type(label, text)
    console.press("Save and pick models")
    console.shows("Search models")
    console.submit("Cancel")
    assert admin.get("/providers/shared")["background_share"] == 0.3

    console.open("keys")
    console.open_dialog("New key")
    console.type("Label", "nightly")
    console.front.get_by_text("More settings").last.click()
    console.choose("Class", "Background")
    console.press("Create")
    console.shows("qk_")
    assert [key["class"] for key in admin.items("/keys?search=nightly")] == ["background"]
    console.close()
