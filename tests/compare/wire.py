"""The part of HTTP/1.1 that the client and the provider share. It is small so that it takes little CPU time."""

from asyncio import StreamReader
from collections.abc import AsyncIterator, Mapping

HOST = "127.0.0.1"


def head(first_line: str, headers: Mapping[str, str]) -> bytes:
    return "\r\n".join([first_line, *(f"{name}: {value}" for name, value in headers.items()), "", ""]).encode()


def chunk(data: bytes) -> bytes:
    """Frames a piece of a chunked body. An empty piece ends the body."""
    return b"%x\r\n%s\r\n" % (len(data), data)


async def read_head(reader: StreamReader) -> tuple[list[str], dict[str, str]]:
    """Returns the words of the first line, and the headers by their names in lower case."""
    first_line, *lines = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1").strip().split("\r\n")
    fields = (line.partition(":") for line in lines)
    return first_line.split(), {name.lower(): value.strip() for name, _, value in fields}


async def read_body(reader: StreamReader, headers: Mapping[str, str]) -> AsyncIterator[bytes]:
    if headers.get("transfer-encoding") != "chunked":
        yield await reader.readexactly(int(headers.get("content-length", 0)))
        return
    while size := int(await reader.readuntil(b"\r\n"), 16):
        yield (await reader.readexactly(size + 2))[:-2]
    await reader.readexactly(2)
