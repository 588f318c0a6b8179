"""The fixtures with third-party programs."""

import contextlib

import pytest
from access_browser import chromium
from access_site import Site, require


def running_site(config, folder):
    require(config, ".npm-access", ".conda-access")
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
