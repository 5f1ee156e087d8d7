"""A client that keeps a watch and a lease: library, addresses, password. SteadyScript.cs describes its commands."""
import sys
import threading

library, addresses, password = sys.argv[1:]
host, port = addresses.split(",")[0].split(":")
seen = threading.Event()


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


def etcd3_calls():
    import etcd3
    login = {"user": "root", "password": password} if password else {}
    client = etcd3.client(host=host, port=int(port), timeout=60, **login)
    # gRPC rejects call credentials without TLS. The library also sends the token as metadata.
    client.call_credentials = client.watcher._credentials = None
    return calls_of(client)


def etcd3gw_calls():
    from etcd3gw.client import Etcd3Client
    client = Etcd3Client(host=host, port=int(port), timeout=60, api_path="/v3/")
    if password:
        login = client.post(client.get_url("/auth/authenticate"), json={"name": "root", "password": password})
        client.session.headers["Authorization"] = login["token"]
    return calls_of(client)


def patroni_calls():
    """Patroni's own access to etcd, without PostgreSQL. It replaces a lost watch."""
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

    return {"lead": lead}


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


calls = {"etcd3": etcd3_calls, "etcd3gw": etcd3gw_calls, "patroni": patroni_calls}[library]()
for command in sys.stdin:
    if command.strip() == "call":
        print("failed:", failures(calls), flush=True)
    else:
        print("failed:", "" if seen.wait(30) else "watch", flush=True)
