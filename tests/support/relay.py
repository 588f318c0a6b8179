"""A network between nodes that can be cut, and that may be slow: every peer address is a relay's, which holds bytes back, and loses none."""

import contextlib
import os
import queue
import re
import socket
import threading
import time
from pathlib import Path

READINGS = 3


class Network:
    """The relays of a cluster. A node that is cut off neither hears its peers nor is heard by them; connections stay open. Each byte is
    `delay_s` on its way."""

    def __init__(self, delay_s=0):
        self._delay_s = delay_s
        self._pids = {}
        self._cut = set()
        self._changed = threading.Condition()

    def relay(self, name, target):
        """The address under which peers reach the node of this name, which listens at `target`."""
        listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self._accept, args=(listener, name, target), daemon=True).start()
        return "127.0.0.1:{}".format(listener.getsockname()[1])

    def runs(self, name, pid):
        """Tells which process the node of this name is."""
        with self._changed:
            self._pids[name] = pid
            self._changed.notify_all()

    def cut_off(self, name):
        self._cut.add(name)

    def is_cut_off(self, name):
        return name in self._cut

    def heal(self):
        with self._changed:
            self._cut.clear()
            self._changed.notify_all()

    def _accept(self, listener, name, target):
        host, port = target.split(":")
        while True:
            caller, (_, caller_port) = listener.accept()
            try:
                node = socket.create_connection((host, int(port)))
            except OSError:
                caller.close()
                continue
            ends = Ends(name, (caller_port, listener.getsockname()[1]), self._pids)
            for source, sink in ((caller, node), (node, caller)):
                threading.Thread(target=self._pass_on, args=(self._on_the_way(source), sink, ends), daemon=True).start()

    def _on_the_way(self, source):
        """What a socket says, each piece as late as the network is slow, however many follow it."""
        if not self._delay_s:
            return iter(lambda: source.recv(65_536), b"")
        pieces = queue.SimpleQueue()
        threading.Thread(target=self._take, args=(source, pieces), daemon=True).start()
        return arrivals(pieces)

    def _take(self, source, pieces):
        data = b""
        with contextlib.suppress(OSError):
            while data := source.recv(65_536):
                pieces.put((time.monotonic() + self._delay_s, data))
        pieces.put((time.monotonic() + self._delay_s, b""))

    def _pass_on(self, pieces, sink, ends):
        try:
            for data in pieces:
                with self._changed:
                    self._changed.wait_for(lambda: not ends.may_be_among(self._cut))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
        except OSError:
            sink.close()


def arrivals(pieces):
    """Each piece when it is due."""
    while True:
        due, data = pieces.get()
        time.sleep(max(0, due - time.monotonic()))
        if not data:
            return
        yield data


class Ends:
    """The two nodes of a connection: the one that was dialled, and the one whose process holds the other end. A node dials before the
    test knows its process.
    """

    def __init__(self, dialled, ports, pids):
        self._dialled, self._caller, self._pids = dialled, None, pids
        self._socket = _socket_between(*ports)

    def may_be_among(self, names):
        """Whether one of the two has such a name. A caller that is not known may have any."""
        if not names:
            return False
        if self._caller is None:
            self._caller = next((name for name, pid in self._pids.items() if self._socket in _open_by(pid)), None)
        return self._caller is None or self._caller in names or self._dialled in names


def _socket_between(port, remote_port):
    """What the calling socket is called among the files of its process. One port does not say which it is: the system gives the same to
    connections that go elsewhere, and lists closed ones for another minute.
    """
    row = re.compile(rf":{port:04X} \w+:{remote_port:04X} .*")
    # The table is read in pieces, and a row is passed over when one before it goes meanwhile.
    for _ in range(READINGS):
        if found := row.search(Path("/proc/net/tcp").read_text()):
            return f"socket:[{found[0].split()[8]}]"
    return None


def _open_by(pid):
    found = set()
    with contextlib.suppress(FileNotFoundError):  # It has just died.
        for handle in Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                found.add(os.readlink(handle))
    return found
