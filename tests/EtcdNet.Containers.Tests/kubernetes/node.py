"""A stand-in for a Kubernetes node: the kubelet, a volume provisioner and the cluster's DNS.

It runs the single container of each pod in Docker, and implements only what the chart and kubeadm's etcd pod use.
Usage: node.py DIR                runs the node, with its volumes in DIR
       node.py DIR static < POD   starts a static pod, given as JSON, without probes
"""
import base64
import http.client
import ipaddress
import json
import os
import re
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

ROOT = Path(sys.argv[1])
API_SERVER = "10.244.0.1"
GATEWAY = os.environ.get("POD_GATEWAY", API_SERVER)
IPV6 = ":" in GATEWAY
TICK_SECONDS = 0.5
connections = threading.local()
names = {}


def api(path, method="GET", body=None):
    if not hasattr(connections, "api"):
        context = ssl.create_default_context(cafile="/etc/kubernetes/pki/ca.crt")
        connections.api = http.client.HTTPSConnection(API_SERVER, 6443, context=context, timeout=60)
    kind = "strategic-merge-patch+json" if method == "PATCH" else "json"
    headers = {"Authorization": "Bearer node", "Content-Type": f"application/{kind}"}
    try:
        connections.api.request(method, path, body and json.dumps(body), headers)
        response = connections.api.getresponse()
        result = json.load(response)
    except Exception:
        del connections.api
        raise
    if response.status >= 300:
        raise OSError(f"{method} {path}: {result['message']}")
    return result


def docker(*arguments):
    result = subprocess.run(["docker", *arguments], capture_output=True, text=True)
    if result.returncode != 0:
        raise OSError(result.stderr)
    return result.stdout.strip()


def repeat(step, name):
    """Calls step until it returns true. Like a controller, it retries after any error."""
    while True:
        try:
            if step():
                return
        except Exception as error:
            print(time.strftime("%T"), name, repr(error), flush=True)
        time.sleep(TICK_SECONDS)


class Probe:
    def __init__(self, container, kind, address):
        self.spec = container.get(f"{kind}Probe")
        self.ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
        self.address = address
        self.due = self.failures = 0
        self.passed, self.failed = self.spec is None, False

    def poll(self):
        if self.spec is None or time.monotonic() < self.due:
            return
        self.due = time.monotonic() + self.spec["periodSeconds"]
        get = self.spec["httpGet"]
        connection = http.client.HTTPConnection(self.address, self.ports[get["port"]], self.spec["timeoutSeconds"])
        try:
            connection.request("GET", get["path"])
            succeeded = connection.getresponse().status < 400
        except (OSError, http.client.HTTPException):
            succeeded = False
        connection.close()
        self.failures = 0 if succeeded else self.failures + 1
        self.failed = self.failures >= self.spec["failureThreshold"]
        self.passed = succeeded or (self.passed and not self.failed)


class Pod:
    def __init__(self, pod, address):
        self.metadata, self.spec, self.address = pod["metadata"], pod["spec"], address
        [self.container] = self.spec["containers"]
        self.name = self.metadata["name"]
        self.namespace = f"/api/v1/namespaces/{self.metadata['namespace']}"
        self.security = self.spec.get("securityContext", {}) | self.container.get("securityContext", {})
        self.id = self.exit = self.reported = self.probes = None
        self.restarts = 0
        self.deleting = self.gone = False

    def read(self, kind, name):
        data = api(f"{self.namespace}/{kind}/{name}").get("data", {})
        return {key: base64.b64decode(value).decode() if kind == "secrets" else value for key, value in data.items()}

    def environment(self):
        values = {}
        for source in self.container.get("envFrom", []):
            [(kind, reference)] = source.items()
            values |= self.read({"configMapRef": "configmaps", "secretRef": "secrets"}[kind], reference["name"])
        for variable in self.container.get("env", []):
            source = variable.get("valueFrom")
            if source is None:
                value = re.sub(r"\$\((\w+)\)", lambda match: values.get(match[1], match[0]), variable.get("value", ""))
            elif "fieldRef" in source:
                value = self.metadata[source["fieldRef"]["fieldPath"].removeprefix("metadata.")]
            else:
                value = self.read("secrets", source["secretKeyRef"]["name"])[source["secretKeyRef"]["key"]]
            values[variable["name"]] = value
        return values

    def prepare(self, volume):
        """Returns the directory of a volume. Secrets and ConfigMaps are copied once per container."""
        if "hostPath" in volume:
            return volume["hostPath"]["path"]
        if "persistentVolumeClaim" in volume:
            claim = api(f"{self.namespace}/persistentvolumeclaims/{volume['persistentVolumeClaim']['claimName']}")
            path = ROOT / "volumes" / claim["spec"]["volumeName"]
            if "fsGroup" in self.security:
                for directory in path, path / "lost+found":
                    os.chown(directory, 0, self.security["fsGroup"])
                    directory.chmod(0o2775)
            return path
        path = ROOT / "pods" / self.metadata["uid"] / volume["name"]
        path.mkdir(parents=True, exist_ok=True)
        path.chmod(0o777)
        for field, kind, name in ("secret", "secrets", "secretName"), ("configMap", "configmaps", "name"):
            if source := volume.get(field):
                data = self.read(kind, source[name])
                for item in source.get("items", [{"key": key, "path": key} for key in data]):
                    (path / item["path"]).write_text(data[item["key"]])
                    (path / item["path"]).chmod(source["defaultMode"])
        return path

    def options(self):
        if self.spec.get("hostNetwork"):
            yield "--network=host"
        else:
            domain = f"{self.metadata['namespace']}.svc.cluster.local"
            yield from ["--network=pods", "--ip6" if IPV6 else "--ip", self.address, f"--hostname={self.name}"]
            yield from [f"--dns={GATEWAY}", f"--dns-search={domain}", "--dns-option=ndots:5"]
            if "subdomain" in self.spec:
                yield f"--add-host={self.name}.{self.spec['subdomain']}.{domain}:{self.address}"
        if "runAsUser" in self.security:
            yield f"--user={self.security['runAsUser']}:{self.security.get('runAsGroup', 0)}"
        if "fsGroup" in self.security:
            yield f"--group-add={self.security['fsGroup']}"
        if self.security.get("readOnlyRootFilesystem"):
            yield "--read-only"
        if self.security.get("allowPrivilegeEscalation") is False:
            yield "--security-opt=no-new-privileges"
        if memory := self.container["resources"].get("limits", {}).get("memory"):
            yield f"--memory={memory}B"
        yield from (f"--cap-drop={name}" for name in self.security.get("capabilities", {}).get("drop", []))
        yield from (f"--env={name}={value}" for name, value in self.environment().items())
        paths = {volume["name"]: self.prepare(volume) for volume in self.spec.get("volumes", [])}
        for mount in self.container.get("volumeMounts", []):
            yield f"--volume={paths[mount['name']]}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}"

    def start(self):
        program, *arguments = self.container["command"] + self.container.get("args", [])
        self.id = self.id or docker(
            "create", "--pull=never", "--no-healthcheck", f"--name=pod_{self.name}", *self.options(),
            f"--entrypoint={program}", self.container["image"], *arguments)
        docker("start", self.id)

    def stop(self):
        if self.id:
            docker("stop", "-t", str(self.spec["terminationGracePeriodSeconds"]), self.id)
            with open(ROOT / f"{self.name}.log", "a") as log:
                subprocess.run(["docker", "logs", self.id], stdout=log, stderr=log)
            docker("rm", "-fv", self.id)
        self.id = self.exit = None

    def report(self, phase, ready):
        status = {
            "phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}],
            "conditions": [{"type": "Ready", "status": str(ready)}],
            "containerStatuses": [{"name": self.container["name"], "ready": ready, "restartCount": self.restarts,
                                   "state": {"running": {}} if self.id and phase == "Running" else {}}],
        }
        if status != self.reported:
            body = {"metadata": {"uid": self.metadata["uid"]}, "status": status}
            api(f"{self.namespace}/pods/{self.name}/status", "PATCH", body)
            self.reported = status

    def step(self):
        if self.deleting or self.gone:
            self.stop()
            options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}}
            return self.gone or api(f"{self.namespace}/pods/{self.name}", "DELETE", options)
        if self.exit is None:
            self.start()
            self.exit = subprocess.Popen(["docker", "wait", self.id], stdout=subprocess.DEVNULL)
            self.probes = [Probe(self.container, kind, self.address) for kind in ("startup", "liveness", "readiness")]
        startup, liveness, readiness = self.probes
        for probe in (liveness, readiness) if startup.passed else (startup,):
            probe.poll()
        if self.exit.poll() is None and not startup.failed and not liveness.failed:
            self.report("Running", readiness.passed)
        elif self.spec["restartPolicy"] == "Never":
            code = docker("wait", self.id)
            self.report("Succeeded" if code == "0" else "Failed", False)
        else:
            self.stop()
            self.restarts += 1
            with open(ROOT / "restarts", "a") as restarts:
                print(self.name, file=restarts)
            self.report("Running", False)
            time.sleep(10)  # the kubelet's first back-off
        return False


def provision(claim):
    metadata, spec = claim["metadata"], claim["spec"]
    path = ROOT / "volumes" / metadata["uid"]
    (path / "lost+found").mkdir(parents=True, exist_ok=True)
    if source := spec.get("dataSource"):
        original = api(f"/api/v1/namespaces/{metadata['namespace']}/persistentvolumeclaims/{source['name']}")
        subprocess.run(["cp", "-aT", ROOT / "volumes" / original["spec"]["volumeName"], path], check=True)
    api("/api/v1/persistentvolumes", "POST", {"metadata": {"name": metadata["uid"]}, "spec": {
        "accessModes": spec["accessModes"], "capacity": spec["resources"]["requests"], "hostPath": {"path": str(path)},
        "claimRef": {key: metadata[key] for key in ("namespace", "name", "uid")}}})


def read_names():
    """There is no kube-proxy, so the name of any Service resolves to its ready endpoints."""
    found = {}
    for group in api("/apis/discovery.k8s.io/v1/endpointslices")["items"]:
        metadata = group["metadata"]
        service = f"{metadata['labels']['kubernetes.io/service-name']}.{metadata['namespace']}.svc.cluster.local"
        for endpoint in group["endpoints"] or []:
            if endpoint["conditions"]["ready"]:
                found.setdefault(service, []).extend(endpoint["addresses"])
                if "hostname" in endpoint:
                    found[f"{endpoint['hostname']}.{service}"] = endpoint["addresses"]
    return found


def serve_dns():
    kind, size = (28, 16) if IPV6 else (1, 4)  # AAAA or A
    with socket.socket(socket.AF_INET6 if IPV6 else socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("", 53))
        while True:
            query, client = server.recvfrom(4096)
            labels, end = [], 12
            while length := query[end]:
                labels.append(query[end + 1:end + 1 + length].decode())
                end += length + 1
            addresses = names.get(".".join(labels), [])
            answers = addresses if query[end + 1:end + 3] == bytes([0, kind]) else []
            header = struct.pack("!5H", 0x8580 if addresses else 0x8583, 1, len(answers), 0, 0)  # or NXDOMAIN
            records = (struct.pack("!3HIH", 0xC00C, kind, 1, 0, size) + ipaddress.ip_address(answer).packed
                       for answer in answers)
            server.sendto(query[:2] + header + query[12:end + 5] + b"".join(records), client)


def synchronize(pods, claims):
    global names
    names = read_names()
    current = {pod["metadata"]["uid"]: pod for pod in api("/api/v1/pods?fieldSelector=spec.nodeName=node")["items"]}
    for uid, pod in current.items():
        if uid not in pods:
            # No address is ever reused.
            pods[uid] = Pod(pod, str(ipaddress.ip_address(GATEWAY) + 1 + len(pods)))
            threading.Thread(target=repeat, args=(pods[uid].step, pods[uid].name), daemon=True).start()
        pods[uid].deleting = "deletionTimestamp" in pod["metadata"]
    for uid in pods.keys() - current.keys():
        pods[uid].gone = True
    for claim in api("/api/v1/persistentvolumeclaims")["items"]:
        if claim["metadata"]["uid"] not in claims and "volumeName" not in claim["spec"]:
            provision(claim)
            claims.add(claim["metadata"]["uid"])


def run():
    api("/api/v1/nodes", "POST", {
        "metadata": {"name": "node", "labels": {"kubernetes.io/hostname": "node"}},
        "status": {"capacity": {"cpu": "64", "memory": "64Gi", "pods": "100"}}})
    threading.Thread(target=repeat, args=(serve_dns, "dns"), daemon=True).start()
    pods, claims = {}, set()
    repeat(lambda: synchronize(pods, claims), "node")


if sys.argv[2:] == ["static"]:
    Pod(json.load(sys.stdin), GATEWAY).start()
else:
    run()
