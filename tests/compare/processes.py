"""The programs that a run starts. Each is measured and signalled by its process id."""

import asyncio
import os
import signal
import socket
import subprocess
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from .wire import HOST

ROOT = Path(__file__).resolve().parents[2]
START_S = 180


@dataclass
class Process:
    popen: subprocess.Popen[bytes]
    log: Path

    async def until(self, is_ready: Callable[[], Awaitable[bool]]) -> None:
        """Waits for the start, and fails with the end of the log if the process ends or takes too long."""
        deadline = time.monotonic() + START_S
        while self.popen.poll() is None and time.monotonic() < deadline:
            with suppress(OSError, EOFError):
                if await asyncio.wait_for(is_ready(), 10):
                    return
            await asyncio.sleep(0.2)
        raise RuntimeError(f"{self.popen.args!r} did not start:\n{self.log.read_text(errors='replace')[-3000:]}")


@contextmanager
def running(command: Sequence[object], log: Path, variables: Mapping[str, str] | None = None) -> Iterator[Process]:
    """Runs a program in the folder of its log, with none of our environment. Kills it and its children at the end."""
    environment = {"HOME": str(log.parent), "PATH": os.defpath, "DO_NOT_TRACK": "1", **(variables or {})}
    with log.open("wb") as output:
        popen = subprocess.Popen(
            [str(word) for word in command],
            cwd=log.parent,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
    try:
        yield Process(popen, log)
    finally:
        if popen.poll() is None:
            send(family(popen.pid), signal.SIGKILL)
        # Children that have outlived their parent are still in its group.
        with suppress(ProcessLookupError):
            os.killpg(popen.pid, signal.SIGKILL)
        popen.wait()


@contextmanager
def hanging(pids: Sequence[int]) -> Iterator[None]:
    send(pids, signal.SIGSTOP)
    try:
        yield
    finally:
        send(pids, signal.SIGCONT)


def send(pids: Sequence[int], number: signal.Signals) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def family(pid: int) -> list[int]:
    """Returns the process and all its descendants."""
    parents = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            parents[int(stat.parent.name)] = int(stat.read_bytes().rpartition(b")")[2].split()[1])
    found = [pid]
    for member in found:
        found.extend(child for child, parent in parents.items() if parent == member)
    return found


def cpu_seconds(pids: Sequence[int]) -> float:
    """Reads the clocks that `clock_getcpuclockid` names. They count nanoseconds, where `/proc` counts ticks."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def free_port() -> int:
    with socket.create_server((HOST, 0)) as server:
        return int(server.getsockname()[1])


def has_only_loopback() -> bool:
    return [name for _, name in socket.if_nameindex()] == ["lo"]
