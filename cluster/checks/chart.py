"""The chart, as the `helm` program renders it."""

import json

import yaml

from support import CLUSTER, program

CHART = CLUSTER / "helm/quorate"


def template(values):
    return program("helm", "template", "prod", CHART, "--namespace", "gateway", "--values", "-", input=json.dumps(values))


def rendered(values):
    """What `helm template prod` prints with these values."""
    done = template(values)
    assert done.returncode == 0, done.stderr
    return done.stdout


def objects(values):
    """The objects that Kubernetes would get."""
    return [item for item in yaml.safe_load_all(rendered(values)) if item]


def refused(values):
    """Why Helm does not take these values; nothing if it does."""
    done = template(values)
    return done.stderr if done.returncode else ""


def lint():
    """`helm lint`, to which a warning is a failure."""
    return program("helm", "lint", "--strict", CHART)
