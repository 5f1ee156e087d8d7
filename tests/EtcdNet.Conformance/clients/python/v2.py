"""Tests the v2 API with python-etcd. Usage: v2.py HOST:PORT...

Prints "ready" and waits for a line of input, during which the caller kills the first member.
"""
import sys
import time

import etcd


def expect(actual, expected):
    assert actual == expected, f"expected {expected!r}, got {actual!r}"


def expect_error(error, call, *args, **options):
    try:
        call(*args, **options)
    except error:
        return
    raise AssertionError(f"expected {error.__name__}")


hosts = tuple((host, int(port)) for host, port in (endpoint.split(":") for endpoint in sys.argv[1:]))
client = etcd.Client(host=hosts, allow_reconnect=True)
expect(len(client.machines), 3)
expect(len(client.members), 3)
expect(client.leader["clientURLs"], [f"http://{sys.argv[1]}"])
assert "setsSuccess" in client.store_stats

first = client.write("/python/key", "é 1", prevExist=False)
expect_error(etcd.EtcdAlreadyExist, client.write, "/python/key", "2", prevExist=False)
expect_error(etcd.EtcdCompareFailed, client.test_and_set, "/python/key", "2", "other")
expect_error(etcd.EtcdKeyNotFound, client.read, "/python/missing")
expect_error(etcd.EtcdNotFile, client.write, "/python", "2")
client.write("/python/queue", "before", append=True)
lock = etcd.Lock(client, "python")
assert lock.acquire(lock_ttl=600)
expiring = client.write("/python/expiring", "1", ttl=600)

print("ready", flush=True)
sys.stdin.readline()

# The client fails over by itself, starting from the dead member.
deadline = time.monotonic() + 30
while True:
    try:
        expect(client.read("/python/key", quorum=True).value, "é 1")
        break
    except etcd.EtcdException:
        if time.monotonic() > deadline:
            raise

second = client.write("/python/key", "2", prevIndex=first.modifiedIndex)
expect((second.action, second.createdIndex), ("compareAndSwap", first.createdIndex))
expect(client.watch("/python/key", index=first.modifiedIndex + 1, timeout=30).modifiedIndex, second.modifiedIndex)
client.write("/python/queue", "after", append=True)
expect([node.value for node in client.read("/python/queue", sorted=True).children], ["before", "after"])

assert lock.is_acquired
lock.release()
assert etcd.Lock(client, "python").acquire(lock_ttl=600, timeout=30)

refreshed = client.refresh("/python/expiring", ttl=1)
expect(refreshed.value, expiring.value)
expect(client.watch("/python/expiring", index=refreshed.modifiedIndex + 1, timeout=30).action, "expire")
expect_error(etcd.EtcdDirNotEmpty, client.delete, "/python", dir=True)
client.delete("/python", recursive=True)
assert "/python/key" not in client
print("done")
