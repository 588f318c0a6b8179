"""The fixtures of the configuration tests."""

import itertools

import pytest
from config_site import chat_route, many_sites

from support.gateway import echo_model
from support.scripted import ScriptedProvider

NUMBERS = itertools.count(100)


@pytest.fixture(name="provider", scope="module")
def provider_fixture():
    provider = ScriptedProvider(echo_model)
    yield provider
    provider.stop()


@pytest.fixture(name="site", scope="module")
def site_fixture(tmp_path_factory, provider):
    """A single node with the route `chat`, which the tests of a file share."""
    with many_sites(tmp_path_factory.mktemp("site")) as sites:
        yield sites(chat_route(provider)).start()


@pytest.fixture(name="sites")
def sites_fixture(tmp_path):
    with many_sites(tmp_path) as sites:
        yield sites


@pytest.fixture(name="name")
def name_fixture():
    """A name that no other test gives to an object or a file."""
    return f"n{next(NUMBERS)}"


@pytest.fixture(name="apply")
def apply_fixture(site, name):
    """Applies tables as the test's own file."""
    return lambda *flags, **tables: site.apply(tables, *flags, name=f"{name}.toml")
