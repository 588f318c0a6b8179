"""Lists the crates in the binary as CycloneDX 1.5.

`cargo metadata` merges the features of the whole workspace, so it names crates that the binary lacks.
`cargo tree` resolves one package.
"""

import re
import subprocess
import tomllib
from pathlib import Path
from urllib.parse import quote

TREE = "cargo tree --locked --package quorate-cli --edges normal,no-proc-macro --prefix depth --format {p}|{l}|"


def describe(workspace: Path) -> dict[str, object]:
    locked = tomllib.loads((workspace / "Cargo.lock").read_text())["package"]
    checksums = {(it["name"], it["version"]): it.get("checksum") for it in locked}
    tree = subprocess.run(TREE.split(), cwd=workspace, check=True, stdout=subprocess.PIPE, text=True).stdout
    components: dict[str, dict[str, object]] = {}
    edges: dict[str, set[str]] = {}
    parents: list[str] = []
    for depth, name, version, licence in re.findall(r"(?m)^(\d+)(\S+) v([^ |]+).*\|(.*)\|", tree):
        purl, checksum = f"pkg:cargo/{name}@{quote(version)}", checksums[name, version]
        components[purl] = {
            "type": "application" if depth == "0" else "library",
            "bom-ref": purl,
            "name": name,
            "version": version,
            "purl": purl,
            "licenses": [{"expression": re.sub(" */ *", " OR ", licence)}] if licence else [],
            "hashes": [{"alg": "SHA-256", "content": checksum}] if checksum else [],
        }
        edges.setdefault(purl, set())
        parents[int(depth) :] = [purl]
        if depth != "0":
            edges[parents[-2]].add(purl)
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": components.pop(parents[0])},
        "components": [components[purl] for purl in sorted(components)],
        "dependencies": [{"ref": purl, "dependsOn": sorted(edges[purl])} for purl in sorted(edges)],
    }
