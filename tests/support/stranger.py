"""Somebody at a node's peer port who has no certificate, and speaks as nodes do."""

import socket
import ssl
import struct
import zlib

HANDSHAKE, FRAME = 16, 17
# Numbers of a question and of answers, as crates/consensus/src/transport/message.rs has them.
JOIN, JOINED, NOT_ADMITTED = 9, 7, 15
HEADER = 12


def record(kind, payload):
    """A record in its envelope, as crates/consensus/src/codec/envelope.rs has it."""
    head = struct.pack("<BBBBI", 0xD7, 1, kind, 0, len(payload))
    return head + struct.pack("<I", zlib.crc32(head + payload)) + payload


def text(said):
    return struct.pack("<Q", len(said)) + said.encode()


class Stranger:
    """A connection that was greeted. `verdict` is all that the node said of itself."""

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.connection = context.wrap_socket(socket.create_connection((host, int(port)), timeout=20))
        # The protocol; then group, nobody in particular, no card.
        self.connection.sendall(record(HANDSHAKE, struct.pack("<H", 3)) + record(HANDSHAKE, struct.pack("<HBB", 0, 0, 0)))
        self.verdict = self.read()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()

    def take(self, count):
        taken = b""
        while len(taken) < count:
            piece = self.connection.recv(count - len(taken))
            assert piece, "the node hung up"
            taken += piece
        return taken

    def read(self):
        (length,) = struct.unpack("<I", self.take(HEADER)[4:8])
        return self.take(length)

    def ask_for_place(self, token, storage):
        """Asks for a certificate of the node that has this storage. What kind of answer that gets."""
        _, _, _, name, secret, _ = token.split(".", 5)
        profile = b"\0\0" + text("127.0.0.1:9") + text("127.0.0.1:9") + text("1") + struct.pack("<II", 1, 99)
        asked = struct.pack("<QIQ", 1, JOIN, int(name, 16)) + bytes.fromhex(secret)
        self.connection.sendall(record(FRAME, asked + struct.pack("<Q", storage) + profile + bytes(32)))
        return struct.unpack("<QI", self.read()[:12])[1]


def storage_of(data_dir):
    """The number of a data directory, which nobody should know who cannot read it."""
    return struct.unpack("<Q", data_dir.joinpath("identity").read_bytes()[HEADER : HEADER + 8])[0]
