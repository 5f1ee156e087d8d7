"""A client that keeps a watch and a lease: library, addresses, password. SteadyScript.cs describes its commands."""
import base64
import json
import sys
import threading

library, addresses, password = sys.argv[1:]
host, port = addresses.split(",")[0].split(":")
seen = threading.Event()
LONG_KEY = b"k" * 100_000


def follow(events):
    for _ in events:
        seen.set()


def calls_of(client):
    lease = client.lease(600)
    events, _ = client.watch("idle")
    threading.Thread(target=follow, args=(events,), daemon=True).start()

    def renew():
        assert lease.refresh() not in (None, [], -1)

    return {"put": lambda: client.put(library, "v"), "get": lambda: client.get(library), "renew": renew}


def abandon_posts(post, timeout_error, seconds):
    """An HTTP/1.1 client gives up on a call by closing its connection."""
    abandoned = 0
    for path, key in ("/kv/put", library.encode()), ("/kv/range", library.encode()), ("/kv/range", LONG_KEY):
        try:
            post(path, json.dumps({"key": base64.b64encode(key).decode()}), max(seconds, 1e-6))
        except timeout_error:
            abandoned += 1
    return abandoned


def etcd3_client():
    import etcd3
    import grpc
    login = {"user": "root", "password": password} if password else {}
    client = etcd3.client(host=host, port=int(port), timeout=60, **login)
    # gRPC rejects call credentials without TLS. The library also sends the token as metadata.
    client.call_credentials = client.watcher._credentials = None
    requests = [
        (client.kvstub.Put, etcd3.etcdrpc.PutRequest(key=b"etcd3")),
        (client.kvstub.Range, etcd3.etcdrpc.RangeRequest(key=b"etcd3")),
        (client.kvstub.Range, etcd3.etcdrpc.RangeRequest(key=LONG_KEY)),
    ]

    def abandon(seconds):
        abandoned = 0
        for method, request in requests:
            hurried = method.future(request, seconds, metadata=client.metadata)
            canceled = method.future(request, 60, metadata=client.metadata)
            try:
                canceled.exception(seconds)
            except grpc.FutureTimeoutError:
                abandoned += canceled.cancel()
            abandoned += hurried.exception() is not None
        return abandoned

    return calls_of(client), abandon


def etcd3gw_client():
    import requests
    from etcd3gw.client import Etcd3Client
    client = Etcd3Client(host=host, port=int(port), timeout=60, api_path="/v3/")
    if password:
        login = client.post(client.get_url("/auth/authenticate"), json={"name": "root", "password": password})
        client.session.headers["Authorization"] = login["token"]

    def post(path, body, seconds):
        client.session.post(client.get_url(path), data=body, timeout=seconds)

    return calls_of(client), lambda seconds: abandon_posts(post, requests.RequestException, seconds)


def patroni_client():
    """Patroni's own access to etcd, without PostgreSQL. It replaces a lost watch."""
    import urllib3
    from patroni.dcs.etcd3 import Etcd3
    login = {"username": "root", "password": password} if password else {}
    store = Etcd3({
        "hosts": addresses.split(","), "use_proxies": True, "scope": "steady", "name": "one",
        "ttl": 600, "loop_wait": 1, "retry_timeout": 30, **login,
    })
    seen.set()

    def lead():
        store.get_cluster()
        assert store.attempt_to_acquire_leader()
        assert store.delete_cluster()

    def post(path, body, seconds):
        # Patroni's own methods never wait for less than a second, so this uses their connection pool directly.
        client = store._client
        url = f"http://{host}:{port}/v3{path}"
        client.http.urlopen("POST", url, body=body, headers=client._get_headers(), timeout=seconds, retries=False)

    return {"lead": lead}, lambda seconds: abandon_posts(post, urllib3.exceptions.HTTPError, seconds)


def failures(calls):
    failed = []

    def run(name):
        try:
            calls[name]()
        except Exception as error:
            print(name, repr(error), file=sys.stderr)
            failed.append(name)

    threads = [threading.Thread(target=run, args=(name,)) for name in calls]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return " ".join(failed)


calls, abandon = {"etcd3": etcd3_client, "etcd3gw": etcd3gw_client, "patroni": patroni_client}[library]()
for command, *waits in map(str.split, sys.stdin):
    if command == "call":
        print("failed:", failures(calls), flush=True)
    elif command == "abandon":
        print("abandoned:", sum(abandon(int(microseconds) / 1e6) for microseconds in waits), flush=True)
    else:
        print("failed:", "" if seen.wait(30) else "watch", flush=True)
