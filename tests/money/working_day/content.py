"""Makes text, photos and PDFs, and counts their tokens as the provider does."""

import base64
import json
import re
import struct
import zlib
from math import ceil

TOKEN_BYTES = 4
# One token of an answer.
WORD = " the"
WORDS = "the of and to in is that for with value return error request budget node table report change file".split()
MEDIA = re.compile(r"(?:data:[a-z/]+;base64,)?(?=(iVBORw0KGgo)|JVBERi0)")
PROMPT_FIELDS = ("system", "instructions", "systemInstruction", "messages", "input", "contents")
NOT_SHOWN_TO_THE_MODEL = {"type", "cache_control", "media_type", "mimeType", "detail", "thoughtSignature"}


def text(random, tokens):
    return " ".join(random.choices(WORDS, k=tokens))[: tokens * TOKEN_BYTES]


def photo(random):
    """A PNG of about 150 kB in base64, scaled down as chat applications do."""

    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    width, height = random.choice([(1024, 768), (1536, 1152), (1152, 1536)])
    rows = b"".join((b"\0" + random.randbytes(width)) * 12 for _ in range(height // 12))
    header = chunk(b"IHDR", struct.pack(">IIBBBBB", width, height, 8, 0, 0, 0, 0))
    file = b"\x89PNG\r\n\x1a\n" + header + chunk(b"IDAT", zlib.compress(rows, 1)) + chunk(b"IEND", b"")
    return base64.b64encode(file).decode()


def pdf(random, pages):
    """A PDF of text pages in base64."""
    kids = " ".join(f"{3 + 2 * page} 0 R" for page in range(pages))
    shared = "/MediaBox [0 0 595 842] /Resources <</Font <</F <</Type /Font /Subtype /Type1 /BaseFont /Courier>>>>>>"
    objects = ["<</Type /Catalog /Pages 2 0 R>>", f"<</Type /Pages /Kids [{kids}] /Count {pages} {shared}>>"]
    for page in range(pages):
        lines = "BT /F 10 Tf 20 TL 50 800 Td " + "".join(f"({text(random, 18)})' " for _ in range(30)) + "ET"
        objects.append(f"<</Type /Page /Parent 2 0 R /Contents {4 + 2 * page} 0 R>>")
        objects.append(f"<</Length {len(lines)}>>\nstream\n{lines}\nendstream")
    file, table = "%PDF-1.4\n", f"xref\n0 {len(objects) + 1}\n0000000000 65535 f \n"
    for number, body in enumerate(objects, 1):
        table += f"{len(file):010} 00000 n \n"
        file += f"{number} 0 obj\n{body}\nendobj\n"
    file += f"{table}trailer\n<</Size {len(objects) + 1} /Root 1 0 R>>\nstartxref\n{len(file)}\n%%EOF\n"
    return base64.b64encode(file.encode()).decode()


def strings(value):
    if isinstance(value, str):
        yield value
    elif isinstance(value, list):
        for item in value:
            yield from strings(item)
    elif isinstance(value, dict):
        yield from strings([item for name, item in value.items() if name not in NOT_SHOWN_TO_THE_MODEL])


def prompt_pieces(request):
    """What the model reads of a request in any API, in order."""
    request = request.get("generateContentRequest", request)
    return [*map(json.dumps, request.get("tools", ())), *strings([request.get(name) for name in PROMPT_FIELDS])]


def count_tokens(piece, vendor):
    media = MEDIA.match(piece)
    if not media:
        return ceil(len(piece) / TOKEN_BYTES)
    encoded = piece[media.end() :]
    if media[1]:
        return vendor.image_tokens(*struct.unpack(">II", base64.b64decode(encoded[:32])[16:]))
    return vendor.page_tokens * base64.b64decode(encoded).count(b"/Type /Page ")
