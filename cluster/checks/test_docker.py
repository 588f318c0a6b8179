"""The image and the compose file: Hadolint has nothing to say of the one, nor Docker Compose of the other."""

import subprocess
import sys
from pathlib import Path

import yaml

from support import CLUSTER, program

DOCKERFILE = CLUSTER / "docker/Dockerfile"
COMPOSE = CLUSTER / "docker/compose.yaml"


def test_hadolint_finds_nothing():
    hadolint = Path(sys.executable).parent / "hadolint"
    checked = subprocess.run([hadolint, "--failure-threshold", "style", DOCKERFILE], capture_output=True, text=True)
    assert (checked.returncode, checked.stdout) == (0, ""), checked.stderr


def test_docker_compose_has_no_complaint():
    checked = program("docker-compose", "--file", COMPOSE, "config", "--quiet")
    assert (checked.returncode, checked.stderr) == (0, "")


def test_every_node_of_the_compose_file_is_started_alike_and_has_data_of_its_own():
    services = yaml.safe_load(COMPOSE.read_text())["services"]
    nodes = {name: service for name, service in services.items() if name.startswith("node-")}
    assert len(nodes) == 3
    assert all("command" not in service and service["restart"] == "unless-stopped" for service in nodes.values())
    mounts = [volume.split(":")[:2] for service in nodes.values() for volume in service["volumes"]]
    data = [source for source, target in mounts if target == "/var/lib/quorate"]
    assert len(set(data)) == len(nodes)
    assert all(service["read_only"] and service["cap_drop"] == ["ALL"] for service in services.values())
    assert sum(source == "admin" for source, _ in mounts) == 1, "only the founder has the admin key"
