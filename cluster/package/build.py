"""Packs a binary as a tarball and a .deb, with an SBOM and checksums: build.py BINARY OUTPUT_FOLDER"""

import gzip
import hashlib
import json
import os
import platform
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from sbom import describe

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# Paths are below the prefix: /usr in the .deb and the image.
COPIES = {
    "LICENSE": "share/doc/quorate/copyright",
    "CHANGELOG.md": "share/doc/quorate/CHANGELOG.md",
    "cluster/package/node.toml": "share/quorate/node.toml",
    "cluster/systemd/quorate.service": "lib/systemd/system/quorate.service",
    "cluster/systemd/quorate.sysusers": "lib/sysusers.d/quorate.conf",
}
OUTPUTS = {
    "completions bash": "share/bash-completion/completions/quorate",
    "completions fish": "share/fish/vendor_completions.d/quorate.fish",
    "completions zsh": "share/zsh/vendor-completions/_quorate",
    "config schema": "share/quorate/config.schema.json",
}


def run(*command: str | Path, cwd: Path | None = None) -> str:
    return subprocess.run(command, cwd=cwd, check=True, stdout=subprocess.PIPE, text=True).stdout


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, encoding="utf-8")
    path.chmod(0o755 if text.startswith("#!") else 0o644)


def lay_out(binary: Path, prefix: Path) -> None:
    (prefix / "bin").mkdir(parents=True)
    run("install", "--strip", binary, prefix / "bin/quorate")
    for source, target in COPIES.items():
        write(prefix / target, (ROOT / source).read_text(encoding="utf-8"))
    for command, target in OUTPUTS.items():
        write(prefix / target, run(binary, *command.split()))
    run(binary, "man", prefix / "share/man/man1")
    for page in sorted(prefix.glob("share/man/man1/*.1")):
        page.with_suffix(".1.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()


def build_deb(root: Path, version: str, output: Path) -> None:
    # dpkg-shlibdeps runs only in what looks like a source package.
    write(root.parent / "debian/control", "")
    for script in ("postinst", "prerm", "postrm"):
        write(root / "DEBIAN" / script, (HERE / f"{script}.sh").read_text())
    libraries = run("dpkg-shlibdeps", "-O", root / "usr/bin/quorate", cwd=root.parent).strip().partition("=")[2]
    fields = {
        "Package": "quorate",
        # For dpkg, only a tilde sorts a release candidate before its release.
        "Version": version.replace("-", "~"),
        "Architecture": run("dpkg", "--print-architecture").strip(),
        "Maintainer": "The Quorate project",
        "Installed-Size": run("du", "--summarize", "-k", root / "usr").split()[0],
        "Depends": f"{libraries}, ca-certificates, systemd | systemd-sysusers",
        "Section": "net",
        "Priority": "optional",
        "Description": "AI gateway that runs as a cluster and never overspends a budget",
    }
    write(root / "DEBIAN/control", "".join(f"{name}: {value}\n" for name, value in fields.items()))
    run("dpkg-deb", "--root-owner-group", "-Zgzip", "-z6", "--build", root, output)


def build(binary: Path, output: Path) -> None:
    os.umask(0o022)
    version = run(binary, "--version").split()[1]
    name = f"quorate-{version}-linux-{platform.machine()}"
    with tempfile.TemporaryDirectory() as scratch:
        root, packed = Path(scratch, "root"), Path(scratch, "packed")
        lay_out(binary, root / "usr")
        sbom = json.dumps(describe(ROOT), indent=2) + "\n"
        write(packed / f"{name}.cdx.json", sbom)
        write(root / "usr/share/doc/quorate/sbom.cdx.json", sbom)
        options = ["--sort=name", "--owner=0", "--group=0", f"--transform=s/^usr/{name}/"]
        run("tar", "-czf", packed / f"{name}.tar.gz", *options, "usr", cwd=root)
        build_deb(root, version, packed)
        sums = "".join(f"{hashlib.sha256(it.read_bytes()).hexdigest()}  {it.name}\n" for it in sorted(packed.iterdir()))
        write(packed / "SHA256SUMS", sums)
        shutil.copytree(packed, output, dirs_exist_ok=True)
    print(sums, end="")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    build(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
