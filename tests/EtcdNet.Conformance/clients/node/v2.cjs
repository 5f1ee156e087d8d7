// Tests the v2 API with node-etcd. Usage: v2.cjs HOST:PORT...
// Prints "ready" and waits for a line of input, during which the caller kills the first member.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const Etcd = require('node-etcd');

const client = new Etcd(process.argv.slice(2));
const call = (method, ...args) => new Promise((resolve, reject) =>
  client[method](...args, (error, body) => (error ? reject(error) : resolve(body))));
const read = (key, options) => call('get', key, { quorum: true, ...options });

async function main() {
  const first = await call('set', '/node/key', 'é 1', { prevExist: false });
  await assert.rejects(call('set', '/node/key', '2', { prevExist: false }), { errorCode: 105 });
  await assert.rejects(call('compareAndSwap', '/node/key', '2', 'other'), { errorCode: 101 });
  await assert.rejects(read('/node/missing'), { errorCode: 100 });
  await call('mkdir', '/node/queue');
  await call('create', '/node/queue', 'before');
  assert.match((await call('selfStats')).state, /^State(Leader|Follower)$/);
  const watcher = client.watcher('/node/key', first.node.modifiedIndex + 1);
  const changed = new Promise((resolve) => watcher.once('change', resolve));
  watcher.on('error', (error) => console.error(`the watcher reconnects: ${error}`));

  console.log('ready');
  await once(process.stdin, 'data');

  assert.equal((await read('/node/key')).node.value, 'é 1');
  const second = await call('compareAndSwap', '/node/key', '2', 'é 1');
  assert.equal(second.prevNode.modifiedIndex, first.node.modifiedIndex);
  assert.deepEqual((await changed).node, second.node);
  watcher.stop();

  await call('create', '/node/queue', 'after');
  const queue = await read('/node/queue', { sorted: true });
  assert.deepEqual(queue.node.nodes.map((node) => node.value), ['before', 'after']);
  const expiring = await call('set', '/node/expiring', '1', { ttl: 1 });
  assert.equal((await call('watchIndex', '/node/expiring', expiring.node.modifiedIndex + 1)).action, 'expire');
  assert.equal((await call('compareAndDelete', '/node/key', '2')).action, 'compareAndDelete');
  await call('rmdir', '/node', { recursive: true });
  await assert.rejects(read('/node'), { errorCode: 100 });
  console.log('done');
}

main().then(() => process.exit(0), (error) => {
  console.error(error);
  process.exit(1);
});
