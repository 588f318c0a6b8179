"""The fixtures with third-party programs."""

import contextlib

import pytest
from access_browser import Console, chromium
from access_site import Site, require

from support.nodes import Town
from support.provider import OwnProvider


def running_site(config, folder):
    require(config, ".npm-access", ".node")
    with contextlib.ExitStack() as stack:
        yield Site(folder).begin(stack)


@pytest.fixture(scope="module")
def site(pytestconfig, tmp_path_factory):
    yield from running_site(pytestconfig, tmp_path_factory.mktemp("site"))


@pytest.fixture
def own_site(pytestconfig, tmp_path):
    yield from running_site(pytestconfig, tmp_path)


@pytest.fixture(scope="module")
def browser(pytestconfig, tmp_path_factory):
    require(pytestconfig, ".npm-access")
    with chromium(tmp_path_factory.mktemp("browser")) as browser:
        yield browser


@pytest.fixture(scope="module")
def gateway(tmp_path_factory):
    """One node without any object, and a provider that it does not know yet."""
    town = Town(tmp_path_factory.mktemp("gateway"))
    with contextlib.ExitStack() as stack:
        stack.callback(town.stop)
        town.node, town.provider = town.come("gw-1"), OwnProvider(town.folder, "provider")
        stack.callback(town.provider.process.stop)
        yield town


@pytest.fixture(scope="module")
def admin_tab(browser, gateway):
    console = Console(browser, gateway.node.admin_url, by_tab=False)
    console.log_in(gateway.token)
    yield console
    console.close()


@pytest.fixture
def console(admin_tab, gateway):
    """The admin's console of `gateway`. Tests share the tab, because loading it takes longer than most of them."""
    gateway.provider.reset()
    yield admin_tab
    admin_tab.page.evaluate("document.querySelectorAll('dialog').forEach(dialog => dialog.remove())")
