"""The chart: what Helm makes of it, what Kubernetes says of that, and what operators rely on.

After a change that is meant, `UPDATE_GOLDEN=1 make cluster-checks` writes the golden files anew: read what changed in them.
"""

import os
from pathlib import Path

import kubernetes_validate
import pytest
import yaml

import chart

HERE = Path(__file__).parent
VALUES = {"default": {}, "all": yaml.safe_load((HERE / "values.all.yaml").read_text())}
# The oldest that the chart allows, and the newest that is known here.
KUBERNETES = ["1.29", "1.36"]
# Custom resources, which Kubernetes itself does not know.
FOREIGN = {"ServiceMonitor", "PrometheusRule", "HTTPRoute", "Certificate"}


def kinds(values, kind):
    return [item for item in chart.objects(values) if item["kind"] == kind]


def only(values, kind):
    (item,) = kinds(values, kind)
    return item


def pods(values):
    """The pod templates of the chart."""
    owners = [only(values, "StatefulSet"), only(values, "Job"), *(job["spec"]["jobTemplate"] for job in kinds(values, "CronJob"))]
    return [*(item["spec"] for item in kinds(values, "Pod")), *(owner["spec"]["template"]["spec"] for owner in owners)]


def containers(pod):
    return [*pod.get("initContainers", []), *pod["containers"]]


def test_helm_has_no_complaint():
    linted = chart.lint()
    assert linted.returncode == 0, linted.stdout + linted.stderr


@pytest.mark.parametrize("which", VALUES)
def test_the_chart_is_rendered_as_the_golden_file_says(which):
    golden = HERE / f"golden/{which}.yaml"
    text = chart.rendered(VALUES[which])
    if os.environ.get("UPDATE_GOLDEN"):
        golden.write_text(text)
    assert text == golden.read_text()


@pytest.mark.parametrize("which", VALUES)
@pytest.mark.parametrize("release", KUBERNETES)
def test_kubernetes_knows_every_object_and_every_field(which, release):
    known = [item for item in chart.objects(VALUES[which]) if item["kind"] not in FOREIGN]
    assert len(known) >= 10
    for item in known:
        kubernetes_validate.validate(item, release, strict=True)


@pytest.mark.parametrize(
    "values, why",
    [
        ({"replicas": "three"}, "got string, want integer"),
        ({"replica": 3}, "additional properties 'replica' not allowed"),
        ({"config": "[node"}, "config is not TOML"),
        ({"settings": {"node": {"data_dir": "/data"}}}, "node.data_dir is set by the chart"),
        ({"objects": {"rutes": []}}, "rutes"),
        ({"objects": {"teams": []}, "objectsConfigMap": "own"}, "not both"),
        ({"storage": {"size": "20GB"}}, "/storage/size"),
        ({"settings": {"node": 5}}, "/settings/node"),
        ({"resources": {"limit": {}}}, "limit"),
        ({"envFrom": [{"secretref": {"name": "a"}}]}, "secretref"),
        ({"tls": {"issuerRef": {"nmae": "ca"}}}, "nmae"),
        ({"serviceMonitor": {"interval": "soon"}}, "/serviceMonitor/interval"),
        ({"backup": {"enabled": True}}, "backup.claimName"),
        ({"ingress": {"enabled": True}}, "ingress.hosts"),
    ],
)
def test_a_value_that_is_wrong_is_refused(values, why):
    assert why in chart.refused(values)


@pytest.mark.parametrize("which", VALUES)
def test_every_container_is_restricted(which):
    """The profile of Pod Security Standards by that name."""
    for pod in pods(VALUES[which]):
        assert pod["securityContext"]["runAsNonRoot"] and pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        assert all({"configMap", "emptyDir", "secret", "projected", "persistentVolumeClaim"} & volume.keys() for volume in pod.get("volumes", []))
        for container in containers(pod):
            assert container["resources"]["requests"] and container["resources"]["limits"]
            context = container["securityContext"]
            assert context["allowPrivilegeEscalation"] is False and context["readOnlyRootFilesystem"] is True
            assert context["capabilities"] == {"drop": ["ALL"]}


def test_only_pods_of_the_release_reach_peers_and_nobody_else_the_admin_address():
    rules = only({}, "NetworkPolicy")["spec"]["ingress"]
    by_port = {port["port"]: rule.get("from") for rule in rules for port in rule["ports"]}
    own = [{"podSelector": {"matchLabels": {"app.kubernetes.io/name": "quorate", "app.kubernetes.io/instance": "prod"}}}]
    assert by_port == {"peers": own, "admin": own, "clients": None}
