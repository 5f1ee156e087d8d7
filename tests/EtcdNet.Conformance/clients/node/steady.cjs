// A client that keeps one watch and one lease: addresses, password. SteadyScript.cs describes its commands.
const readline = require('readline');
const { Etcd3 } = require('etcd3');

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
  for await (const command of readline.createInterface({ input: process.stdin })) {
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
