"""One release of the chart in a sandbox's Kubernetes, as an operator handles it."""

import base64
import contextlib
import json
import subprocess
import time

from support.wait import eventually

CHART = "/share/src/cluster/helm/quorate"
NAME = "prod-quorate"
WAIT_S = 420
# Five pods must fit on two cores.
VALUES = {
    "image": {"repository": "localhost/quorate", "tag": "current"},
    "resources": {"requests": {"cpu": "200m", "memory": "256Mi"}, "limits": {"cpu": "2", "memory": "4Gi"}},
}


class Release:
    """The release `prod`, in a namespace at the `restricted` Pod Security level."""

    def __init__(self, box, namespace):
        self.box, self.namespace = box, namespace
        box.run("kubectl", "create", "namespace", namespace)
        box.run("kubectl", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")

    def kubectl(self, *words, **options):
        return self.box.run("kubectl", "--namespace", self.namespace, *words, **options)

    def get(self, *words):
        return json.loads(self.kubectl("get", *words, "-o", "json"))

    def helm(self, *words, chart=CHART, **values):
        command = ["helm", words[0], "prod", chart, "--namespace", self.namespace, "--values", "-", *words[1:]]
        return self.box.run(*command, stdin=json.dumps(VALUES | values))

    def pods(self):
        return self.get("pods", "-l", "app.kubernetes.io/component=node")["items"]

    def servers(self):
        return [f"http://{pod['status']['podIP']}:8081" for pod in self.pods() if is_ready(pod)]

    def token(self):
        return base64.b64decode(self.get("secret", f"{NAME}-admin")["data"]["admin-token"]).decode()

    def quorate(self, *words):
        """Runs the CLI against the pods that are ready, and returns its JSON."""
        options = ["--server", ",".join(self.servers()), "--token", self.token(), "-o", "json"]
        return json.loads(self.box.run("/share/quorate", *words, *options))

    def status(self):
        url = f"{self.servers()[0]}/admin/v1/cluster"
        return json.loads(self.box.run("curl", "-sf", "-m10", "--oauth2-bearer", self.token(), url))

    def wait_for_pods(self, count):
        def are_ready():
            time.sleep(2)
            return [is_ready(pod) for pod in self.pods()] == [True] * count

        eventually(are_ready, WAIT_S, f"{count} ready pods")

    def healthy(self, count):
        """Waits until there are `count` pods and members, all of which vote. Returns their ids by name."""
        self.wait_for_pods(count)

        def members():
            time.sleep(2)
            found = self.status()["members"]
            return [member["is_voter"] for member in found] == [True] * count

        eventually(members, WAIT_S, f"{count} voters")
        return {node["name"]: node["id"] for node in self.quorate("node", "list")}

    def delete_pod(self, name, *options):
        self.delete_pods([name], *options)

    def delete_pods(self, names, *options):
        """Waits for their replacements. kubectl's own wait can hang on a pod that returns under the same name."""

        def uids():
            return {self.get("pod", name)["metadata"]["uid"] for name in names}

        old = uids()
        self.kubectl("delete", "pod", *names, "--wait=false", *options)
        eventually(lambda: uids().isdisjoint(old), WAIT_S, "new pods")

    @contextlib.contextmanager
    def traffic(self, key):
        """Sends requests to the Service. Afterwards, the dict that it yields counts their results."""
        address, stop = self.get("service", NAME)["spec"]["clusterIP"], f"/run/stop-{time.monotonic_ns()}"
        command = [*self.box.enter, "python3", "/share/inside/send_traffic.py", f"{address}:80", key, stop]
        results = {}
        with subprocess.Popen(command, stdout=subprocess.PIPE) as client:
            try:
                yield results
            finally:
                self.box.run("touch", stop)
                results.update(json.loads(client.communicate(timeout=120)[0]))

    def describe(self):
        logs = self.kubectl("logs", "-l", "app.kubernetes.io/instance=prod", "--prefix", "--tail=15", check=False)
        return self.kubectl("get", "pods,events", check=False)[-6_000:] + logs


def is_ready(pod):
    statuses = pod["status"].get("containerStatuses", [{}])
    return statuses[0].get("ready", False) and "deletionTimestamp" not in pod["metadata"]
