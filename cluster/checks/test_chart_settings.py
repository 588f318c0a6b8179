"""What the chart makes of its values: the node's file, its rights, and alerts that match what its monitor scrapes."""

import re
import subprocess
import tomllib

import yaml

import chart
from support import CLUSTER

ALL = yaml.safe_load((CLUSTER / "checks/values.all.yaml").read_text())


def by_name(values):
    return {(item["kind"], item["metadata"]["name"].removeprefix("prod-quorate")): item for item in chart.objects(values)}


def node_file(values):
    return tomllib.loads(by_name(values)["ConfigMap", ""]["data"]["node.toml"])


def pod(values):
    return by_name(values)["StatefulSet", ""]["spec"]["template"]


def test_settings_and_toml_are_merged_into_the_node_file_with_their_types():
    file = node_file(ALL)
    assert (file["node"]["litellm_api"], file["node"]["answer_details"], file["node"]["name"]) == (True, False, "@NAME@")
    assert repr(file["limits"]) == "{'body_bytes_max': 104857600, 'budget_wait_ms': 500}"
    assert file["exporters"] == ALL["settings"]["exporters"]
    awkward = {"sso": {"roles": [{"group": 'a "b"\n<ü> \\', "x.y": {"share": 0.25}}]}}
    assert node_file({"settings": awkward})["sso"] == awkward["sso"]


def test_settings_restart_the_pods_but_replicas_and_objects_do_not():
    teams = {"objects": {"teams": [{"name": "a"}]}}
    assert pod(teams) == pod({"replicas": 5, "objects": {"teams": [{"name": "b"}]}})
    assert pod(teams) != pod(teams | {"settings": {"log": {"level": "debug"}}})


def test_a_pod_has_time_for_a_drain_and_for_the_shutdown_after_a_failed_one():
    node = node_file(ALL)["node"]
    assert pod(ALL)["spec"]["terminationGracePeriodSeconds"] * 1_000 > 2 * (node["unready_ms"] + node["drain_ms"])


def test_no_role_can_read_a_secret_and_own_secrets_need_no_job():
    rules = [rule for item in chart.objects({}) if item["kind"] == "Role" for rule in item["rules"]]
    rights = sorted((*rule["resources"], *rule["verbs"]) for rule in rules)
    assert rights == [("persistentvolumeclaims", "list"), ("secrets", "create"), ("statefulsets/scale", "get")]
    assert "-found" not in chart.rendered({"bootstrapSecretName": "a", "adminSecretName": "b"})


def test_no_template_depends_on_a_cluster_or_on_chance():
    """Argo CD renders the chart without a cluster, again and again."""
    templates = "".join(file.read_text() for file in (chart.CHART / "templates").iterdir())
    assert re.findall(r"\{\{[^}]*\b(lookup|rand\w+|uuidv4|now|Revision|IsInstall|Capabilities)\b", templates) == []


def test_an_alert_fires_for_the_labels_that_the_monitor_gives_and_for_no_other_release(tmp_path):
    objects = by_name(ALL)
    service = objects["Service", "-admin"]["metadata"]
    job = service["labels"][objects["ServiceMonitor", ""]["spec"]["jobLabel"]]
    labels = {"job": job, "namespace": service["namespace"], "service": service["name"], "instance": "a"}

    def down(labels):
        return {"series": "up{" + ",".join(f'{name}="{value}"' for name, value in labels.items()) + "}", "values": "0x9"}

    annotations = {"summary": "a does not respond", "runbook": "docs/operations/lost-node.md"}
    alert = {"exp_labels": labels | {"severity": "ticket"}, "exp_annotations": annotations}
    test = {
        "input_series": [down(labels), down(labels | {"namespace": "other"})],
        "alert_rule_test": [{"eval_time": "5m", "alertname": "QuorateNodeDown", "exp_alerts": [alert]}],
        "interval": "1m",
    }
    (tmp_path / "rules.yml").write_text(yaml.safe_dump(objects["PrometheusRule", ""]["spec"]))
    (tmp_path / "test.yml").write_text(yaml.safe_dump({"rule_files": ["rules.yml"], "tests": [test]}))
    checked = subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, capture_output=True, check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr
