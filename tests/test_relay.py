"""The network of the tests themselves: a cut that leaks would make every test of a partition say something else than it means."""

import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest

# Nothing arrives for so long: on loopback it would within a millisecond.
SILENCE_S = 0.5


@pytest.fixture
def ends():
    """Closes what is entered when the test ends."""
    with ExitStack() as stack:
        yield stack


def dial(address, port):
    """A connection from this port, which others may have too."""
    caller = socket.socket()
    caller.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    caller.bind(("127.0.0.1", port))
    caller.connect(address)
    return caller


def crowded_port(ends):
    """A port from which many connections go, each to another place, as after a test that opened thousands."""
    port = 0
    for _ in range(100):
        elsewhere = ends.enter_context(socket.create_server(("127.0.0.1", 0)))
        port = ends.enter_context(dial(elsewhere.getsockname(), port)).getsockname()[1]
    return port


def link(network, ends, port=0):
    """Both ends of a connection through a relay, and the id of a process which holds the calling end and no other socket."""
    listener = ends.enter_context(socket.create_server(("127.0.0.1", 0)))
    host, relay = network.relay("callee", "{}:{}".format(*listener.getsockname())).split(":")
    caller = ends.enter_context(dial((host, int(relay)), port))
    waits = [sys.executable, "-c", "import sys; sys.stdin.read()"]
    holder = ends.enter_context(subprocess.Popen(waits, stdin=subprocess.PIPE, pass_fds=[caller.fileno()]))
    return caller, ends.enter_context(listener.accept()[0]), holder.pid


def heard(end, within_s):
    end.settimeout(within_s)
    try:
        return end.recv(100)
    except TimeoutError:
        return None


def test_a_caller_is_cut_off_and_only_that_one_though_its_port_is_that_of_other_connections_too(network, ends):
    caller, callee, pid = link(network, ends, crowded_port(ends))
    network.runs("caller", pid)
    network.cut_off("somebody else")
    caller.sendall(b"before")
    assert heard(callee, 20) == b"before"
    network.cut_off("caller")
    caller.sendall(b"after")
    assert heard(callee, SILENCE_S) is None
    network.heal()
    assert heard(callee, 20) == b"after"


def test_a_caller_that_is_not_known_yet_may_be_the_one_that_is_cut_off(network, ends):
    caller, callee, pid = link(network, ends)
    network.cut_off("somebody else")
    caller.sendall(b"hello")
    assert heard(callee, SILENCE_S) is None
    network.runs("caller", pid)
    assert heard(callee, 20) == b"hello"
