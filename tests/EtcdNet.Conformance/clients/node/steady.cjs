// A client that keeps one watch and one lease: addresses, password. SteadyScript.cs describes its commands.
const readline = require('readline');
const { Etcd3 } = require('etcd3');

const requests = [['put', 'node'], ['range', 'node'], ['range', 'k'.repeat(100000)]];

// The library cannot cancel a call, and closes its channels after a timeout, so this uses its gRPC clients directly.
async function abandon(pool, waits) {
  let abandoned = 0;
  for (const milliseconds of waits.map((microseconds) => microseconds / 1000)) {
    for (const [method, key] of requests) {
      for (const cancels of [false, true]) {
        abandoned += await pool.withConnection('KV', ({ client, metadata }) => new Promise((resolve) => {
          const deadline = Date.now() + (cancels ? 60000 : Math.round(milliseconds));
          const call = client[method]({ key: Buffer.from(key) }, metadata, { deadline }, (e) => resolve(e ? 1 : 0));
          if (cancels) (milliseconds < 1 ? setImmediate : setTimeout)(() => call.cancel(), milliseconds);
        }));
      }
    }
  }
  return abandoned;
}

(async () => {
  const [addresses, password] = process.argv.slice(2);
  const client = new Etcd3({
    hosts: addresses.split(',').map((address) => `http://${address}`),
    auth: password ? { username: 'root', password } : undefined,
  });
  const lease = client.lease(600, { autoKeepAlive: false });
  await lease.grant();
  const watcher = await client.watch().key('idle').create();
  const seen = new Promise((resolve) => {
    watcher.on('put', () => resolve(''));
    watcher.on('disconnected', () => resolve('watch'));
    watcher.on('error', () => resolve('watch'));
  });
  const attempt = (name, call) => call.then(() => '', (error) => (console.error(name, error.message), name));
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [command, ...waits] = line.split(' ');
    if (command === 'abandon') {
      console.log(`abandoned: ${await abandon(client.pool, waits)}`);
      continue;
    }
    const failed = command === 'call'
      ? await Promise.all([
        attempt('put', client.put('node').value('v').exec()),
        attempt('get', client.get('node').exec()),
        attempt('renew', lease.keepaliveOnce()),
      ])
      : [await Promise.race([seen, new Promise((resolve) => setTimeout(resolve, 30000, 'watch'))])];
    console.log('failed:', ...failed);
  }
})();
