"""The client and the load balancer that every gateway gets."""

import asyncio
import time
from collections import deque
from collections.abc import Iterable
from contextlib import closing

from .answers import Answer, Script
from .connection import Connection, Key, Response
from .provider import Provider

# The retries and pauses of OpenAI's and Anthropic's SDKs, without their jitter.
BACKOFFS_S = (0.5, 1.0)
# For the response to begin, over all attempts.
PATIENCE_S = 10
ANSWER_WITHIN_S = 60


def should_retry(response: Response) -> bool:
    """Applies the rule of those SDKs. Status 0 stands for a broken connection."""
    advice = response.headers.get("x-should-retry")
    return advice == "true" if advice else response.status in (0, 408, 409, 429) or response.status >= 500


class Client:
    """Sends each attempt to the next process, on a new connection."""

    def __init__(self, provider: Provider, ports: Iterable[int]) -> None:
        self.provider = provider
        self._ports = deque(ports)
        self._open: list[Connection] = []

    def take_out(self, port: int) -> None:
        """Stops using a process and breaks its connections, as a load balancer does when its probes fail."""
        self._ports.remove(port)
        for connection in self._open:
            if connection.port == port:
                connection.writer.transport.abort()

    async def ask(self, key: Key, script: Script) -> Answer:
        answer = self.provider.expect(script)
        await self.fetch(key, answer)
        return answer

    async def fetch(self, key: Key, answer: Answer) -> None:
        """Tries until the answer has arrived or finally failed. Cancelling it closes the connection."""
        start = time.monotonic()
        try:
            for backoff_s in (*BACKOFFS_S, None):
                response = await self._attempt(key, answer, start + PATIENCE_S)
                if answer.is_delivered or backoff_s is None or not should_retry(response):
                    break
                async with asyncio.timeout_at(start + PATIENCE_S):
                    await asyncio.sleep(float(response.headers.get("retry-after", backoff_s)))
        except TimeoutError:
            answer.error = "timeout"
        answer.seconds = time.monotonic() - start

    async def _attempt(self, key: Key, answer: Answer, deadline: float) -> Response:
        self._ports.rotate()
        async with asyncio.timeout_at(deadline) as timeout:
            with closing(await Connection.open(self._ports[0])) as connection:
                self._open.append(connection)
                try:
                    response = await connection.ask(key, answer)
                    timeout.reschedule(time.monotonic() + ANSWER_WITHIN_S)
                    await connection.receive(response, answer)
                    return response
                except (EOFError, ConnectionError):
                    answer.error = "broken connection"
                    return Response(0)
                finally:
                    self._open.remove(connection)
