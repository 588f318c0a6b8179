"""Checks the bytes of a new recording for the state that no API shows, such as whether a budget is packed."""

import struct

# All that `SnapshotState::sections` can write, in the stored order.
SECTIONS = """access alert_conditions alerts audit catalog content dedup direct_grants end_user_shares idempotency
idempotency_tenants increases jobs learning ledger mcp members packed_budgets progress receivers soft_budget_zones
tenancy""".split()


def check(file, n_packed_min):
    """Checks that a snapshot or backup has every section, packed budgets, and an outstanding direct grant."""
    sections = read_sections(file.read_bytes())
    assert list(sections) == SECTIONS, f"{file.name} differs in {sections.keys() ^ SECTIONS}"
    n_packed = count_packed(file.read_bytes())
    assert n_packed >= n_packed_min, f"{file.name} has only {n_packed} packed budgets"
    _, n_watermarks = struct.unpack_from("<QQ", sections["direct_grants"])
    assert n_watermarks > 0, f"{file.name} has no outstanding direct grant"


def count_packed(data):
    section = read_sections(data).get("packed_budgets")
    return struct.unpack_from("<Q", section)[0] if section else 0


def read_sections(data):
    """Returns the sections by name. Their number precedes the first, and a length precedes each name and value."""
    first = SECTIONS[0].encode()
    offset, parts = data.index(struct.pack("<Q", len(first)) + first), []
    (count,) = struct.unpack_from("<Q", data, offset - 8)
    for _ in range(2 * count):
        (length,) = struct.unpack_from("<Q", data, offset)
        offset += 8 + length
        parts.append(data[offset - length : offset])
    return {name.decode(): value for name, value in zip(parts[::2], parts[1::2], strict=True)}
