/** A user who is not root starts a cluster, and mounts it through fusermount3. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { freePorts } from '../support/processes/free-ports.ts';
import { UserMachine } from '../support/processes/user-machine.ts';

const RUN_CASES = 'node $CLONE/dist/test/posix/run-cases.js';
const SYNC_AND_UNMOUNT = '$CLONE/test/posix/programs/sync-and-unmount.sh';

describe('an ordinary user', () => {
  let machine: UserMachine;
  let server: string;
  let readyLine: string;
  const user = (script: string): Promise<string> => machine.run('user', script);
  /** Runs `work` with the ready line of a further mount on a new directory. */
  const mounted = async (dir: string, command: string, work: (line: string) => Promise<void>) => {
    const line = await user(`mkdir ${dir}; ${command}`);
    try {
      await work(line);
    } finally {
      await machine.attempt('user', `ringfs umount --force ${dir}`);
    }
  };

  before(async () => {
    machine = await UserMachine.start();
    const port = await freePorts(1);
    server = `127.0.0.1:${port}`;
    readyLine = await user(`mkdir mnt; ringfs up --nodes 1 --mount mnt --base-port ${port} --detach`);
  });
  after(async () => {
    try {
      await user('ringfs down; ! findmnt "$PWD/mnt"');
    } finally {
      await machine.remove();
    }
  });

  describe('with fusermount3', { concurrency: true }, () => {
    it('passes all POSIX cases that need no root', async () => {
      assert.match(readyLine, /, synchronous \(.* an ordinary user .*\), driver devfuse\n$/);
      assert.match(await user(`${RUN_CASES} mnt`), /^1\d\d passed, 0 failed$/m);
    });

    it('keeps closed files through a power failure after syncfs and an unmount', () =>
      user(`sh ${SYNC_AND_UNMOUNT} 'ringfs mount ${server}' "$PWD/cut" mnt 'sync -f' 'fusermount3 -u'`).then(
        (output) => assert.equal(output.match(/^ready.* synchronous /gm)?.length, 2),
      ));

    it('gets the times of files from tar', async () => {
      const script = `mkdir -p tree/d mnt/tree; touch -d @1000000000 tree/d/f tree/d
        tar -C tree -c d | tar -C mnt/tree -x; stat -c %Y mnt/tree/d mnt/tree/d/f`;
      assert.equal(await user(script), '1000000000\n1000000000\n');
    });

    it('is refused a second mount of the same files, and so is root', async () => {
      await user('mkdir twice mnt/twice');
      const again = `! ringfs mount ${server}:/twice twice -o log=$PWD/twice.$(id -u)`;
      assert.match(
        await user(`${again} 2>&1`),
        /mounted on \/\S+\/mnt already, and only root can .* nosharecache/,
      );
      const asRoot = await machine.run('root', `${again},key=.ringfs/keys/cluster.key 2>&1`);
      assert.match(asRoot, /mounted on \/\S+\/mnt by user \d+; unmount that first/);
    });

    it('has locks and appends against a second mount', () =>
      mounted('two', `ringfs mount ${server} two -o nosharecache`, async () => {
        const cases = `${RUN_CASES} "$PWD/mnt" "$PWD/two" --scale 1 --only 'under a lock|APPEND|appended'`;
        assert.match(await user(cases), /^3 passed, 0 failed$/m);
      }));

    it('survives its worker, mounts again after kill -9, warms a cache, and unmounts with all data stored', () => {
      const mount = `ringfs mount ${server} killed -o nosharecache,cache-dir=cache,log=log`;
      return mounted('killed', mount, async () => {
        const script = `worker=$(grep -om1 '"pid":[0-9]*' log | cut -d: -f2); group=$(cut -d' ' -f5 /proc/$worker/stat)
          exec 3>killed/open; echo 1 >&3; kill -9 $worker; echo 2 >&3
          ringfs mount --replace killed >&2; echo 3 >&3; exec 3>&-; cat mnt/open
          kill -9 -$group; while ls killed; do :; done >&2`;
        assert.equal(await user(script), '1\n2\n3\n');
        assert.match(await user(`${mount} 2>&1`), /^ringfs: mounting again.*\nready:/);
        await user('head -c 100000 /dev/urandom >big; cp big killed/big; ringfs warmup killed/big');
        assert.equal(await user('echo last >killed/f; ringfs umount killed >/dev/null; cat mnt/f'), 'last\n');
      });
    });

    it('is told of options that need root, and ends open files by force', () =>
      mounted('ro', `ringfs mount ${server} ro -o ro,allow_other,suid,nosharecache --json`, async (line) => {
        assert.deepEqual((JSON.parse(line.replace('ready', '')) as { limits: string[] }).limits, [
          'other users have no access: allow_other needs user_allow_other in /etc/fuse.conf',
          'nosuid and nodev stay: only root can lift them',
        ]);
        assert.match((await machine.attempt('root', 'ls ro')).stderr, /Permission denied/);
        assert.match(await user('! touch ro/new 2>&1'), /Read-only file system/);
        assert.match(await user(`! ringfs mount ${server} ro -o remount,rw 2>&1`), /only root can change/);
        const forced = 'exec 3<ro; ringfs umount --force ro; ! ls /dev/fd/3/ 2>&1';
        assert.match(await user(forced), /not connected/);
      }));
  });

  it('gets fuse-native only on request, and is told what is lost', async () => {
    await user('mkdir bin; ln -s "$(command -v fusermount)" "$(command -v node)" bin');
    const without = 'PATH=$PWD/bin node $CLONE/dist/cli/main.js';
    assert.match(
      await user(`mkdir unasked; ! ${without} mount ${server} unasked 2>&1`),
      /fusermount3 is missing; install fuse3, or .* -o driver=fuse-native/,
    );
    await mounted(
      'old',
      `${without} mount ${server} old -o nosharecache,driver=fuse-native`,
      async (line) => {
        assert.match(line, /driver fuse-native \(locks hold on this mount only, /);
        assert.equal(await user(`echo old >old/g; ${without} umount old >/dev/null; cat mnt/g`), 'old\n');
      },
    );
    await machine.run('root', 'mount -t tmpfs none $CLONE/node_modules/@koromix');
    assert.match(await user(`! ringfs mount ${server} old 2>&1`), /koffi cannot be loaded/);
    const asRoot = `ringfs mount ${server} old -o nosharecache,key=$(find . -xdev -name cluster.key),log=root.log; ringfs umount old`;
    assert.match(await machine.run('root', asRoot), /survives no crash or upgrade: .* koffi/);
  });
});
