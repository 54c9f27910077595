/** What users of NFS expect: mounts of subdirectories, squashed users, and uids without a name. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { RIGHTS_SCRIPT } from '../support/mount/rights-script.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { UserMachine } from '../support/processes/user-machine.ts';

const as = (uid: number, gid = uid): string => `setpriv --reuid=${uid} --regid=${gid} --clear-groups`;
const ANONYMOUS = 'anonuid=700,anongid=800';

describe('mounts of a subdirectory', () => {
  let machine: UserMachine;
  let server: string;
  const root = (script: string): Promise<string> => machine.run('root', script);
  const refused = (command: string): Promise<string> => root(`! ${command} 2>&1`);

  before(async () => {
    machine = await UserMachine.start();
    const port = await freePorts(1);
    server = `127.0.0.1:${port}`;
    const { home } = machine;
    const line = (directory: string, name: string, options: string): string =>
      `${server}:${directory} ${home}/${name} ringfs ${options},log=${home}/log 0 0\n`;
    const lines = [
      line('/a\\040b,c', 'bound', 'defaults'),
      line('/link', 'root', `nosharecache,root_squash,${ANONYMOUS}`),
      line('/top/all/', 'all', `nosharecache,all_squash,${ANONYMOUS}`),
    ];
    writeFileSync(path.join(home, 'fstab'), lines.join(''));
    writeFileSync(path.join(home, 'rights.py'), RIGHTS_SCRIPT);
    await root(`chmod 755 .; mkdir mnt bound root all spare .system/upper .system/work
      mount -t overlay none -o lowerdir=/usr/sbin,upperdir=.system/upper,workdir=.system/work /usr/sbin
      ln -sf $CLONE/mount.ringfs /usr/sbin/mount.ringfs
      ringfs up --nodes 1 --mount mnt --base-port ${port} --detach
      mkdir -m 777 'mnt/a b,c' mnt/top mnt/top/plain mnt/top/root mnt/top/all; ln -s /top/root mnt/link
      for each in plain root all; do python3 rights.py make mnt/top/$each; done
      mount -T fstab -a`);
  });
  after(async () => {
    try {
      await root('umount -i -c -l bound root all || true; ringfs down');
    } finally {
      await machine.remove();
    }
  });

  it('are made once by mount -a, and share the file system of a mount above them', async () => {
    assert.equal(await root('mount -T fstab -a; grep -cE " $PWD/(bound|root|all) " /proc/mounts'), '3\n');
    await root('echo precious >bound/f');
    assert.match(await refused("mv 'mnt/a b,c/f' bound/f"), /same file/);
  });

  it('are refused for a file, and cannot get squash options by a remount', async () => {
    assert.match(
      await refused(`ringfs mount '${server}:/a b,c/f' spare -f`),
      /c\/f in the cluster: .*not a dir/,
    );
    assert.match(await refused(`ringfs mount ${server} bound -o remount,root_squash`), /with no_root_squash/);
  });

  it('stay nosuid and nodev in a remount that does not ask for more', async () => {
    const flagsAfter = (args: string, name: string): Promise<string> =>
      root(`mount ${args} $PWD/${name}; findmnt -no VFS-OPTIONS $PWD/${name}`);
    assert.match(await flagsAfter('-T fstab -o remount,allow_suid', 'bound'), /^rw,nodev/);
    assert.match(await flagsAfter(`-t ringfs -o remount ${server}:/`, 'bound'), /^rw,nosuid,nodev/);
    for (const name of ['root', 'all']) {
      assert.match(await flagsAfter('-T fstab -o remount,rw', name), /^rw,nosuid,nodev/);
    }
  });

  /** The first line that each command prints when it fails in `directory`. */
  const refusals = async (directory: string, commands: readonly string[]): Promise<string[]> => {
    const lines = commands.map((each) => `ringfs ${each} 2>&1 | head -n 1`);
    return (await root(`H=$PWD; cd ${directory}\n${lines.join('\n')}`)).trimEnd().split('\n');
  };
  /** Each kind of operand that is a path of the tree, even on a mount. */
  const withTreePath = (typed: string): string[] =>
    [
      ...['rm -r %', 'mv % /b', 'cp /b %', 'put /dev/null %', 'mkdir /b %', 'chmod 0 %', 'chown 7 %'],
      ...['cat %', 'get % /dev/null', 'find / -newer %', 'sync $H/local %', 'mcp --root % </dev/null'],
      ...['backup create $H/saved --path %', 'backup ls $H/saved %', 'backup restore $H/saved --to %'],
    ].map((each) => each.replace('%', typed));

  it('keep commands from taking a relative path for one of the root', async () => {
    await root('echo outside >mnt/twin; ringfs snapshot create / whole');
    const commands = [...withTreePath('twin'), 'snapshot restore whole twin'];
    assert.deepEqual(
      await refusals('mnt/top', commands),
      commands.map(() => 'ringfs: twin can mean /top/twin, as on the mount, or /twin'),
    );
    assert.match(await refused('(cd all; ringfs rm twin)'), /write \/\/top\/all\/twin or \/\/twin;/);
    assert.match(await refused('(cd bound; ringfs find)'), /\. can mean \/a b,c, as on the mount, or \/$/m);
    assert.match(await refused('(cd all; ringfs retention set ../top 1h)'), /but another place from here/);
    assert.equal(await root('cd mnt; ringfs cat twin; cd top; ringfs rm /twin 2>&1'), 'outside\n');
    await root('ringfs snapshot delete whole');
  });

  it('keep commands from taking a path of the mount for one of the tree, or the reverse', async () => {
    const typed = `${machine.home}/mnt/top`;
    const expected = `ringfs: ${typed} can mean /top, as on the mount, or ${typed}`;
    const ofClients = ['client add eve', 'client home eve', 'invite client'];
    const ofTree = [`rm -rf ${typed}`, ...ofClients.map((each) => `${each} --path ${typed}`)];
    assert.deepEqual(await refusals('.', ofTree), Array(ofTree.length).fill(expected));
    await root(`ringfs mkdir -p /${typed}`);
    const ofMounts = ['purge % --yes', 'quota set % --files 9', 'undelete %', 'snapshot create %'];
    const commands = ofMounts.map((each) => each.replace('%', typed));
    assert.deepEqual(await refusals('.', commands), Array(commands.length).fill(expected));
  });

  it('keep a wider key from taking the root of the mount for its own', async () => {
    const key = `--servers ${server} --key $H/.ringfs/keys/cluster.key`;
    await root(`mkdir mnt/tenant mnt/tenant/top; ringfs client add tenant --root --path /tenant >tenant.key
      ringfs mount ${server} spare -o key=$PWD/tenant.key,nosharecache,log=$PWD/log`);
    try {
      for (const line of await refusals('spare', [`rm -r top ${key}`, `quota set top --files 9 ${key}`])) {
        assert.match(line, /spare is not \/ of the cluster and the key/);
      }
      await root('cd spare; ringfs rm -r top; test -d ../mnt/top');
    } finally {
      await root('ringfs umount spare');
    }
  });

  it('give squashed callers the rights that the kernel gives the anonymous user', async () => {
    const outcomes = async (caller: string, directory: string): Promise<string[]> =>
      (await root(`${caller} python3 rights.py try ${directory}`)).split('\n');
    const [expected, ofRoot, ofAll] = await Promise.all([
      outcomes(as(700, 800), 'mnt/top/plain'),
      outcomes(as(0), 'root'),
      outcomes(as(5), 'all'),
    ]);
    assert.ok(expected.includes('read closed EACCES 0:0 100770'));
    const protectsLinks = readFileSync('/proc/sys/fs/protected_hardlinks', 'utf8') === '1\n';
    const without = (calls: RegExp, lines: string[]): string[] =>
      lines.filter((line) => !calls.test(line) && (protectsLinks || !line.startsWith('link')));
    // The kernel judges these calls by the real user, before the mount sees them.
    assert.deepEqual(without(/^access/, ofRoot), without(/^access/, expected));
    const stricter = /^(setfacl own|device \S+ E|create group )/;
    assert.deepEqual(without(stricter, ofAll), without(stricter, expected));
  });

  it('keep root out of what the kernel has cached for a user, and leave mounts there alone', async () => {
    await root(`${as(9)} sh -c 'mkdir -p root/home/d/m; echo secret | tee root/home/f >root/home/d/f'
      mount -t tmpfs none root/home/d/m; ${as(9)} chmod 700 root/home`);
    for (const use of ['stat root/home/f', 'cat root/home/d/f', 'ls root/home/d']) {
      await root(`${as(9)} grep -r secret root/home`);
      assert.match(await refused(use), /Permission denied/);
    }
    await root('umount -c "$PWD/root/home/d/m"');
  });

  it('squash group 0 of other users', async () => {
    assert.match(await refused(`${as(9, 0)} cat root/closed/f`), /Permission denied/);
    assert.equal(await root(`${as(9, 0)} touch root/new; stat -c %u:%g root/new`), '9:800\n');
  });

  it('lead commands to their directory, and guard its past against root', async () => {
    await root('echo old | tee mnt/top/root/kept >mnt/top/root/hidden; ringfs snapshot create root s');
    assert.equal(await root('chmod 600 mnt/top/root/hidden; sync mnt; cat root/.snapshots/s/kept'), 'old\n');
    assert.match(await refused('cat root/.snapshots/s/hidden'), /Permission denied/);
    assert.match(await refused('ls mnt/.snapshots/s'), /No such file/);
  });

  it('go on at their path after it was replaced', async () => {
    await root('mkdir -m 777 mnt/good; echo precious >mnt/good/f');
    for (const [mount, directory] of [
      ['all', '/top/all'],
      ['bound', '/a b,c'],
    ]) {
      const script = `ringfs clone /good '${directory}' --replace >/dev/null
        echo new >${mount}/work; cat ${mount}/f 'mnt${directory}/work'`;
      assert.equal(await root(script), 'precious\nnew\n');
    }
  });

  it('follow a rename, and take nothing after a removal', async () => {
    await root('mv mnt/top/all mnt/top/moved; mkdir mnt/top/all; touch all/later; rm mnt/top/moved/later');
    assert.match(await refused('ringfs snapshot create all wrong'), /is not \/top\/all of the cluster/);
    await root('rm -r mnt/top/moved');
    assert.match(await refused('touch all/lost'), /No such file|Stale file/);
    await root('ringfs umount all');
  });

  it('have commands that work for a uid without a name or a home', async () => {
    const script = `install -o 54321 -m 600 .ringfs/keys/cluster.key own.key
      ${as(54321)} env -u HOME ringfs cat '/a b,c/f' --servers ${server} --key own.key`;
    assert.equal(await root(script), 'precious\n');
  });
});
