"""A pytest plugin that pauses the garbage collector while each worker imports the SDKs, which create no garbage."""

import gc

import pytest


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    gc.disable()
    try:
        return (yield)
    finally:
        gc.enable()
