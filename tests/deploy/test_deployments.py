"""The .deb, the Compose file and the Helm chart under a real systemd, Docker engine and kubelet."""

import contextlib
import json
import subprocess

import pytest
from deploy_release import NAME, WAIT_S, Release
from deploy_sandbox import OBJECTS, ROOTS, prepare_share, require_tools, sandbox

from support.certificates import issue
from support.wait import eventually

pytestmark = [pytest.mark.campaign, pytest.mark.timeout(2_400)]
COMPOSE = ["docker", "compose", "--progress", "quiet", "--file", "/share/src/cluster/docker/compose.yaml"]


@pytest.fixture(scope="module")
def share(tmp_path_factory):
    require_tools()
    return prepare_share(tmp_path_factory.mktemp("share"))


@pytest.fixture(scope="module")
def docker(tmp_path_factory, share):
    with sandbox(tmp_path_factory.mktemp("docker"), share) as box:
        box.start_docker()
        box.run("/share/inside/build-images.sh")
        yield box


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory, share, docker):
    with sandbox(tmp_path_factory.mktemp("kubernetes"), share, "user") as box:
        box.run("/share/inside/start-kubernetes.sh")
        yield box


@pytest.fixture
def release(kubernetes, request):
    release = Release(kubernetes, request.node.name.split("_")[2])
    yield release
    # Pytest shows this if the test has failed.
    print(release.describe())
    release.kubectl("delete", "statefulsets,jobs,pods", "--all", "--grace-period=1", "--wait=false")


def test_the_package_serves_again_after_its_machine_reboots(tmp_path, share):
    (tmp_path / "var").mkdir()
    subprocess.run(["cp", "-a", ROOTS / "machine", tmp_path / "var"], check=True)
    with sandbox(tmp_path, share) as box:

        def boot():
            box.run("/share/inside/boot-machine.sh")
            eventually(lambda: box.run("machine", "systemctl", "is-active", "multi-user.target"), 120, "a boot")

        def quorate(*words):
            eventually(lambda: box.run("machine", "quorate", "probe", "readyz"), 120, "a ready node")
            return box.run("machine", "quorate", *words)

        boot()
        box.run("machine", "sh", "-c", "dpkg --install /share/src/dist/*.deb && systemctl enable --now quorate")
        token = quorate("recover", "admin-key", "--data-dir", "/var/lib/quorate").strip()
        quorate("apply", "/share/objects.json", "--token", token)
        key = json.loads(quorate("key", "create", "--budget", "2 requests", "--token", token, "-o", "json"))["secret"]
        assert box.chat("127.0.0.1:8080", key) == 200

        box.run("sh", "-c", "pid=$(cat /run/nspawn.pid); kill $pid; while kill -0 $pid; do sleep 1; done")
        boot()
        assert "quorate recover admin-key" in quorate("audit", "list", "--token", token)
        assert [box.chat("127.0.0.1:8080", key) for _ in range(2)] == [200, 429]


def test_the_image_runs_one_node_without_a_file(docker):
    ports = ["-p", "8080:8080", "-p", "127.0.0.1:8081:8081"]
    docker.run("docker", "run", "-d", "--name", "quorate", *ports, "-v", "quorate:/var/lib/quorate", "quorate")
    eventually(lambda: docker.run("/share/quorate", "probe", "readyz"), 120, "a ready node")
    token = docker.run("docker", "exec", "quorate", "cat", "/var/lib/quorate/admin-token")
    docker.run("/share/quorate", "apply", "/share/objects.json", "--token", token)
    docker.run("docker", "rm", "--force", "quorate")


def test_compose_returns_with_its_engine_and_replaces_a_lost_volume(docker):
    def quorate(*words):
        mount = "/share/objects.json:/objects.json:ro"
        return json.loads(docker.run(*COMPOSE, "run", "--rm", "-T", "-v", mount, "quorate", *words, "-o", "json"))

    def all_serve():
        return [docker.chat(f"127.0.0.1:{port}", key) for port in (8080, 8180, 8280)] == [200] * 3

    def has_three_voters():
        status = quorate("cluster", "status")
        return len(status["nodes"]) == 3 and "3/3" in status["sentence"]

    docker.run(*COMPOSE, "up", "--detach", "--wait")
    quorate("apply", "/objects.json")
    key = quorate("key", "create", "--budget", "$100/month")["secret"]
    eventually(lambda: has_three_voters() and all_serve(), 120, "a cluster")

    docker.run("sh", "-c", "kill $(cat /run/docker.pid); while [ -e /run/docker.pid ]; do sleep 1; done")
    docker.start_docker()
    eventually(all_serve, 180, "the nodes' return")

    docker.run(*COMPOSE, "rm", "--stop", "--force", "node-1")
    docker.run("docker", "volume", "rm", "quorate_data-1")
    docker.run(*COMPOSE, "up", "--detach", "--wait")
    eventually(lambda: has_three_voters() and all_serve(), 120, "a replaced node")
    docker.run(*COMPOSE, "kill")


@contextlib.contextmanager
def no_failed_request(release, key):
    with release.traffic(key) as results:
        yield
    print(results)
    assert set(results) == {"ok"}, results


def test_the_last_release_is_upgraded_and_no_request_fails(release):
    image = {"repository": "localhost/quorate", "tag": "released"}
    release.helm("install", "--wait", "--timeout", "10m", chart="/share/released/cluster/helm/quorate", image=image)
    first = release.healthy(3)
    release.quorate("apply", "/share/objects.json")
    key = release.quorate("key", "create", "--budget", "$100/month")["secret"]

    with no_failed_request(release, key):
        release.helm("upgrade", "--wait", "--timeout", "10m")
        assert release.healthy(3) == first
        assert {pod["spec"]["containers"][0]["image"] for pod in release.pods()} == {"localhost/quorate:current"}


def test_an_upgrade_scaling_and_a_deleted_leader_fail_no_request(release):
    old = {"image": {"repository": "localhost/quorate", "tag": "level-3"}, "kubectlImage": "localhost/kubectl:1"}
    release.helm("install", chart="/share/level-3/cluster/helm/quorate", **old)
    first = release.healthy(3)
    release.quorate("apply", "/share/objects.json")
    key = release.quorate("key", "create", "--budget", "$100/month")["secret"]

    with no_failed_request(release, key):
        release.helm("upgrade", "--wait", "--timeout", "10m", kubectlImage="localhost/kubectl:1")
        assert release.healthy(3) == first
        assert {pod["spec"]["containers"][0]["image"] for pod in release.pods()} == {"localhost/quorate:current"}
        sizes = []
        for count in (5, 3, 5):
            release.kubectl("scale", "statefulset", NAME, f"--replicas={count}")
            sizes.append(release.healthy(count))
            assert first.items() <= sizes[-1].items()
        assert sizes[0][f"{NAME}-4"] != sizes[2][f"{NAME}-4"], "a removed node's volume rejoins as a new node"
        leader = release.status()["leader"]
        release.delete_pod(next(name for name, node in sizes[2].items() if node == leader))
        assert release.healthy(5) == sizes[2]
        release.kubectl("scale", "statefulset", NAME, "--replicas=1")
        assert release.healthy(1) == {f"{NAME}-0": first[f"{NAME}-0"]}


def test_each_loss_is_repaired_without_an_operator_and_no_budget_is_overspent(release):
    release.kubectl("create", "quota", "all", "--hard=requests.cpu=4,limits.cpu=20,limits.memory=40Gi")
    release.helm("install", "--wait", "--timeout", "10m", objects=OBJECTS)
    ids, cluster = release.healthy(3), release.status()["cluster"]
    release.box.run("helm", "test", "prod", "--namespace", release.namespace)
    key, before = release.quorate("key", "create", "--budget", "400 requests")["secret"], release.box.billed_requests()

    with release.traffic(key) as results:
        for name in sorted(ids):
            release.kubectl("delete", "pvc", f"data-{name}", "--wait=false")
            release.delete_pod(name, "--grace-period=1")
            old, ids = ids, release.healthy(3)
            assert [node for node in ids if ids[node] != old[node]] == [name]
        release.delete_pods(sorted(ids))
        assert release.healthy(3) == ids

    # The cluster returns with fewer pods than it has voters.
    release.kubectl("scale", "statefulset", NAME, "--replicas=5")
    release.healthy(5)
    release.box.run("helm", "uninstall", "prod", "--namespace", release.namespace, "--wait")
    release.wait_for_pods(0)
    release.helm("install", "--wait", "--timeout", "10m", objects=OBJECTS)
    assert release.healthy(3) == ids and release.status()["cluster"] == cluster
    assert any(" 429 " in result for result in results), "the traffic must exhaust the budget"
    assert 0 < release.box.billed_requests() - before <= 400

    pods = [pod["metadata"]["uid"] for pod in release.pods()]
    release.helm("upgrade", objects=OBJECTS | {"teams": [{"name": "search"}]})
    eventually(lambda: release.quorate("team", "show", "search"), WAIT_S, "the new team")
    assert [pod["metadata"]["uid"] for pod in release.pods()] == pods

    release.helm("upgrade", objects={"teams": [{"nmae": "search"}]})
    release.box.run("helm", "test", "prod", "--namespace", release.namespace, check=False)
    assert release.get("pod", f"{NAME}-test-objects")["status"]["phase"] == "Failed"
    assert "nmae" in release.kubectl("logs", f"{NAME}-test-objects")

    release.helm("upgrade", objects=OBJECTS, settings={"node": {"litelm_api": True}})
    eventually(lambda: "litelm_api" in release.kubectl("describe", "pod", f"{NAME}-2"), WAIT_S, "the key's name")
    assert [pod["metadata"]["uid"] for pod in release.pods()][:2] == pods[:2]


def test_a_rendered_chart_with_tls_is_applied_twice_and_saves_backups(release, share):
    hosts = [f"{NAME}{suffix}.{release.namespace}.svc" for suffix in ("", "-admin")]
    issue(share / "server", issuer=issue(share / "ca"), names=hosts)
    files = ["--from-file=tls.crt=/share/server.pem", "--from-file=tls.key=/share/server.key"]
    release.kubectl("create", "secret", "generic", f"{NAME}-tls", *files, "--from-file=ca.crt=/share/ca.pem")
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"}, "spec": spec}
    release.kubectl("create", "-f", "-", stdin=json.dumps(claim))
    earlier = f"data-{NAME}-1"
    release.kubectl("create", "-f", "-", stdin=json.dumps(claim | {"metadata": {"name": earlier}}))
    tls = {"client": {"enabled": True}, "admin": {"enabled": True}}
    for is_first in (True, False):
        backup = {"enabled": True, "claimName": "backups", "keep": 1}
        manifests = release.helm("template", "--skip-tests", replicas=1, tls=tls, backup=backup)
        release.box.run("kubectl", "apply", "-f", "-", stdin=manifests)
        if is_first:
            eventually(lambda: f"{earlier} may have" in release.kubectl("logs", f"{NAME}-0"), WAIT_S, "a waiting pod")
            release.kubectl("delete", "pvc", earlier)
        release.wait_for_pods(1)

    pod = release.pods()[0]["status"]["podIP"]
    curl = ["curl", "-s", "--cacert", "/share/ca.pem", "--resolve", f"{hosts[0]}:8080:{pod}"]
    assert "missing_api_key" in release.box.run(*curl, f"https://{hosts[0]}:8080/v1/models")
    for job in ("first", "second"):
        release.kubectl("create", "job", job, f"--from=cronjob/{NAME}-backup")
        release.kubectl("wait", f"job/{job}", "--for=condition=complete", f"--timeout={WAIT_S}s")
    (snapshot,) = release.box.run("sh", "-c", "ls /var/lib/volumes/*/*.snapshot").split()
    release.box.run("/share/quorate", "snapshot", "inspect", snapshot)
