/** Commands on a machine whose /etc/ringfs a person has written. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { freePorts } from '../support/processes/free-ports.ts';
import { until } from '../support/processes/test-cluster.ts';
import { UserMachine } from '../support/processes/user-machine.ts';

describe('a machine that is set up', () => {
  let machine: UserMachine;
  let [real, open] = [0, 0];
  const root = (script: string): Promise<string> => machine.run('root', script);
  async function refusal(script: string, who: 'root' | 'user' = 'root'): Promise<string> {
    const { code, stderr } = await machine.attempt(who, script);
    assert.notEqual(code, 0, script);
    return stderr;
  }

  before(async () => {
    machine = await UserMachine.start();
    real = await freePorts(2);
    open = real + 1;
    await root(`mkdir -p mnt $RINGFS_CONFIG_DIR; key=$RINGFS_CONFIG_DIR/cluster.key; ringfs key new --out $key
      printf '%s\\n' 'id: s1' 'listen: 127.0.0.1:${real}' 'peers: s1=127.0.0.1:${real}' 'replicas: 1' \\
        "data: $PWD/real" "key: $key" >$RINGFS_CONFIG_DIR/server.yaml
      ringfs server --config $RINGFS_CONFIG_DIR/server.yaml >real.log 2>&1 & echo $! >pids
      ringfs server --id o1 --listen 127.0.0.1:${open} --peers o1=127.0.0.1:${open} --replicas 1 \\
        --data open >open.log 2>&1 & echo $! >>pids`);
    const ready = `ringfs status --check; ringfs status --check 127.0.0.1:${open}`;
    await until('both serve', async () => (await machine.attempt('root', ready)).code === 0);
  });
  after(async () => {
    await machine.attempt('root', 'ringfs umount --force mnt || true; kill -KILL $(cat pids)');
    await machine.remove();
  });

  it('needs no flags, also under another name of its server', async () => {
    const script = `echo real | ringfs put - /which; ringfs cat /which --servers localhost:${real}`;
    assert.match(await root(script), /real\n$/);
  });

  it('mounts without key=, and a replacement keeps the key of a client', async () => {
    const mounted = await root(`ringfs mkdir /alice; ringfs client add alice --root --path /alice >alice.key
      ringfs mount localhost:${real}:/ mnt; ls mnt; ringfs umount mnt
      ringfs mount 127.0.0.1:${real} mnt -o key=alice.key; ringfs mount --replace 127.0.0.1:${real} mnt
      cd mnt; ! ringfs client list 2>&1`);
    assert.match(mounted, /^alice$.*replaced.*the key was that of \S*alice\.key/ms);
  });

  it('counts no server at a stale address of its files, also with the key of a client', async () => {
    const status = await root(`mkdir -p laptop/mount; ringfs client add bob --root >laptop/client.key
      echo SERVERS=127.0.0.1:${real},127.0.0.2:${real} >laptop/mount/main.conf
      RINGFS_CONFIG_DIR=laptop ringfs status --check`);
    assert.match(status, /^ok: 1 of 1 server/m);
    assert.doesNotMatch(status, /127\.0\.0\.2/);
  });

  it('tells a user who may not read the key what to do', async () => {
    assert.match(await refusal('ringfs ls /', 'user'), /^ringfs: .*may not read \S+cluster\.key\n +use sudo/);
  });

  it('gives no hint that leads to a second cluster or a lost key', async () => {
    assert.doesNotMatch(await refusal('ringfs status --data real'), /ringfs up/);
    assert.doesNotMatch(await refusal(`ringfs status 127.0.0.2:${real}`), /ringfs up/);
    assert.match(await refusal('ringfs up --data real'), /is the data directory of a server/);
    assert.match(await refusal(`ringfs up --base-port ${real}`), /belongs to the server of/);
    const joining = `ringfs server --id s2 --listen 0.0.0.0:${real} --join 127.0.0.1:${real} --data s2`;
    assert.match(await refusal(joining), /copy the key file from one of the other servers/);
    assert.match(await refusal('ringfs key new --out $RINGFS_CONFIG_DIR/cluster.key'), /exists/);
    await root('ringfs ls /');
  });
});
