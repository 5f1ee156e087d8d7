"""A client that keeps one watch and one lease: library, address. SteadyClient.cs describes its commands."""
import sys
import threading

library, address = sys.argv[1:]
host, port = address.split(":")
if library == "etcd3":
    import etcd3
    client = etcd3.client(host=host, port=int(port), timeout=60)
else:
    from etcd3gw.client import Etcd3Client
    client = Etcd3Client(host=host, port=int(port), timeout=60, api_path="/v3/")
lease = client.lease(600)
events, cancel = client.watch("idle")
seen = threading.Event()


def follow():
    for _ in events:
        seen.set()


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


threading.Thread(target=follow, daemon=True).start()
for command in sys.stdin:
    if command.strip() == "call":
        calls = {"put": lambda: client.put(library, "v"), "get": lambda: client.get(library), "renew": lease.refresh}
        print("failed:", failures(calls), flush=True)
    else:
        print("failed:", "" if seen.wait(30) else "watch", flush=True)
