"""A pytest plugin that gives `cluster` a single node in files that are not about the cluster.

Three nodes take seconds to start, and each applies and syncs every write. A new file opts in with
`pytestmark = pytest.mark.one_node`.
"""

from pathlib import Path

import pytest

from support.cluster import Cluster

TESTS_FOLDER = Path(__file__).resolve().parents[1]
# Files that predate the marker.
UNMARKED = """anthropic auth bad_input charging fallback forms generate_content huge_amounts large media
other_operations responses sdks usage vendors""".split()


class AnyNode(list):
    """A list of one node, which also stands for the second and third in a test that picks an arbitrary node."""

    def __getitem__(self, index):
        assert isinstance(index, int), "a test that needs several nodes cannot be marked `one_node`"
        return super().__getitem__(0)


def single_node(tmp_path_factory, request):
    cluster = Cluster(tmp_path_factory.mktemp(request.module.__name__), nodes=1)
    cluster.nodes = AnyNode(cluster.nodes)
    yield cluster
    cluster.discard()


class Module(pytest.Module):
    def collect(self):
        module = self.obj
        is_listed = self.path.parent == TESTS_FOLDER and self.path.stem.removeprefix("test_") in UNMARKED
        if is_listed or self.get_closest_marker("one_node"):
            module.cluster = pytest.fixture(single_node, scope="module", name="cluster")
        return super().collect()


def pytest_pycollect_makemodule(module_path, parent):
    return Module.from_parent(parent, path=module_path)
