/** The key of a machine or of a person binds its mount. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { RIGHTS_SCRIPT } from '../support/mount/rights-script.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { UserMachine } from '../support/processes/user-machine.ts';

const as = (uid: number, gid = uid, groups?: number): string =>
  `setpriv --reuid=${uid} --regid=${gid} ${groups === undefined ? '--clear-groups' : `--groups=${groups}`}`;
const [ALICE, BOB] = [as(700, 800, 2000), as(5)];

const WALKS = 2000;
const WALK_SCRIPT = `import os, sys\nfor _ in range(${WALKS}): os.stat(sys.argv[1])`;

describe('a mount with the key of a client', () => {
  let machine: UserMachine;
  let server: string;
  const PRELUDE = `H=$PWD
    m() { ringfs mount $S$1 $2 -o key=$H/$3.key,log=$H/log\${4:+,$4}; }
    add() { name=$1; shift; (umask 077; ringfs client add $name "$@" >$name.key 2>/dev/null); }
    eventually() { for _ in $(seq 150); do if "$@" >/dev/null 2>&1; then return; fi; sleep 0.2; done; false; }
    not() { ! "$@"; }`;
  const root = (script: string): Promise<string> => machine.run('root', `S=${server}; ${PRELUDE}\n${script}`);
  const refused = (command: string): Promise<string> => root(`! ${command} 2>&1`);
  const assertDenied = async (commands: readonly string[]): Promise<void> => {
    for (const each of commands) assert.match(await refused(each), /Permission denied|not permitted/, each);
  };

  before(async () => {
    machine = await UserMachine.start();
    const port = await freePorts(1);
    server = `127.0.0.1:${port}`;
    writeFileSync(path.join(machine.home, 'rights.py'), RIGHTS_SCRIPT);
    writeFileSync(path.join(machine.home, 'walk.py'), WALK_SCRIPT);
    await root(`chmod 755 .; mkdir mnt machine alice spare second
      ringfs up --nodes 1 --mount mnt -o nosharecache --base-port ${port} --detach
      add machine --machine; add alice --squash 700:800 --groups 2000; add old --squash 700:800
      cd mnt; mkdir -m 777 open plain bound; install -d -m 700 -o 700 -g 800 alice; install -d -m 700 -o 5 bob
      install -d -m 2770 -g 2000 project; install -d -m 755 bob/public; echo plan >project/f
      for each in alice bob bob/public; do echo secret >$each/f; done; chown 700:800 alice/f; cd ..
      for each in plain bound; do python3 rights.py make mnt/$each; done
      m '' machine machine nosharecache >machine.ready; m '' alice alice nosharecache >alice.ready`);
  });
  after(async () => {
    try {
      await root('for each in second spare machine alice; do ringfs umount $each || true; done; ringfs down');
    } finally {
      await machine.remove();
    }
  });

  it('says so in its ready line, and to doctor', async () => {
    const told = await root('cat machine.ready alice.ready; ringfs doctor 2>&1 || true');
    assert.match(told, /^ready: .*machine is mounted, .*its key squashes root to 65534:65534, driver/m);
    assert.match(
      told,
      /^ready: .*alice is mounted, .*its key has the rights of 700:800 with the groups 2000/m,
    );
    assert.match(told, /machine is bound: its key squashes root/);
  });

  it('refuses the options that contradict its key', async () => {
    for (const [key, options, expected] of [
      ['machine', 'no_root_squash', /cannot have no_root_squash.*client add NAME --root/s],
      ['machine', 'root_squash,anonuid=700', /cannot have anonuid=700/],
      ['machine', 'driver=fuse-native', /needs the driver devfuse/],
      ['alice', 'no_root_squash', /cannot have no_root_squash/],
      ['alice', 'all_squash,anonuid=5', /cannot have anonuid=5/],
    ] as const) {
      assert.match(await refused(`m '' spare ${key} nosharecache,${options}`), expected);
    }
    assert.match(await refused('ringfs mount $S machine -o remount,no_root_squash'), /--root/);
    assert.match(
      await refused('m :/bob/public spare alice nosharecache'),
      /\/bob\/public in the cluster: .*permission denied/,
    );
    await root('ringfs mount $S machine -o remount,root_squash');
  });

  it('squashes the root of a machine, and leaves its users alone', async () => {
    for (const use of [
      'cat machine/alice/f',
      'ls machine/alice',
      'rm machine/alice/f',
      'stat machine/alice/f',
    ]) {
      assert.match(await root(`${ALICE} cat machine/alice/f; ! ${use} 2>&1`), /Permission denied/);
    }
    const script = `touch machine/open/r; ${BOB} touch machine/open/b; stat -c %u machine/open/r machine/open/b
      ${ALICE} python3 -c 'print("hers")' >machine/open/out; cat machine/open/out`;
    assert.equal(await root(script), '65534\n5\nhers\n');
  });

  it('squashes the group 0 also as a supplementary group, before it acknowledges a change', async () => {
    await root(`install -m 660 /dev/null mnt/open/wheel; ${BOB} touch machine/open/his`);
    const member = as(5, 5, 0);
    await assertDenied([
      `${member} sh -c 'echo x >>machine/open/wheel'`,
      `${member} chgrp 0 machine/open/his`,
    ]);
  });

  it('restores a backup for a person no more open than it was, and none for a machine', async () => {
    const script = `mkdir -p mnt/open/saved; cd mnt/open/saved; install -m 640 -g 77 /dev/null foreign
      install -m 6750 -o 5 -g 2000 /dev/null shared; sync .; cd $H
      ringfs backup create $H/saved --path //open/saved >/dev/null 2>&1
      ringfs backup restore $H/saved --to //alice/back --servers $S --key alice.key >/dev/null
      stat -c '%a %u:%g' mnt/alice/back/*`;
    assert.equal(await root(script), '600 700:800\n750 700:2000\n');
    for (const verb of ['create $H/other', 'restore $H/saved --to //open/back']) {
      assert.match(await refused(`ringfs backup ${verb} --servers $S --key machine.key`), /root is squashed/);
    }
  });

  it('syncs a read-only folder with the key of a person', async () => {
    const script = `mkdir -p folder/done; echo x >folder/done/f; chmod 555 folder/done
      ringfs sync folder //alice/folder --servers $S --key alice.key >/dev/null
      stat -c %a mnt/alice/folder/done; cat mnt/alice/folder/done/f`;
    assert.equal(await root(script), '555\nx\n');
  });

  it('keeps root out right after a chmod, and out of the working directory that it has there', async () => {
    const script = `${BOB} sh -c 'mkdir -p machine/open/late/d; echo secret >machine/open/late/d/f'
      cd machine/open/late/d; cat f; ${BOB} chmod 700 ..; ! cat f 2>&1`;
    assert.match(await root(script), /^secret\n.*Permission denied/);
  });

  it('gives root on the mount of a person the rights that the kernel gives her', async () => {
    const outcomes = async (caller: string, directory: string): Promise<string[]> => {
      const lines = (await root(`${caller} python3 rights.py try ${directory}`)).split('\n');
      const protectsLinks = readFileSync('/proc/sys/fs/protected_hardlinks', 'utf8') === '1\n';
      return lines.filter(
        (line) => !line.startsWith('access') && (protectsLinks || !line.startsWith('link')),
      );
    };
    const [expected, ofRoot] = await Promise.all([outcomes(ALICE, 'mnt/plain'), outcomes('', 'alice/bound')]);
    assert.deepEqual(ofRoot, expected);
  });

  it("gives the other users of a person's machine neither her rights nor their own", async () => {
    await root(`ringfs snapshot create mnt s; echo open >mnt/open/f; ${ALICE} cat alice/alice/f
      ${ALICE} cat alice/.snapshots/s/alice/f; ${BOB} cat alice/open/f`);
    await assertDenied([
      ...[`${BOB} cat alice/alice/f`, `${BOB} cat alice/project/f`, `${BOB} cat alice/bob/f`],
      ...[`${BOB} ls alice/.snapshots/s`, `${BOB} cat alice/.snapshots/s/bob/f`],
      ...[
        'cat alice/bob/f',
        'cat alice/bob/public/f',
        'cat alice/.snapshots/s/bob/f',
        'chown 5 alice/alice/f',
      ],
    ]);
    assert.match(await refused(`${BOB} sh -c 'cd alice/open; ringfs history f'`), /permission denied/i);
  });

  it('lets a person use her tools, also in the folder of a group', async () => {
    const tools = `set -e; mkdir w; cd w; echo a >f; chmod 640 f; cp -p f g; install -m 600 f h; sed -i s/a/b/ f
      chgrp 2000 g; tar cf ../t.tar .; mkdir ../x; tar xpf ../t.tar -C ../x; cp -a . ../y; rsync -a . ../z
      git init -q; git add .; git -c user.name=a -c user.email=a@invalid commit -qm all
      sync .; stat -c "%a %u:%g" f ../y/g`;
    const run = (directory: string): Promise<string> =>
      root(`cd ${directory}; ${ALICE} env HOME=/ sh -c '${tools}' 2>&1`);
    assert.equal(await run('alice/alice'), '640 700:800\n640 700:2000\n');
    assert.equal(await root('stat -c %g mnt/alice/y/g'), '2000\n');
    assert.equal(await run('alice/project'), '640 700:2000\n640 700:2000\n');
  });

  it('lets a person save her file that has a foreign group', async () => {
    const script = `echo a >mnt/alice/given; chown 700:9 mnt/alice/given; sync mnt; cd alice/alice
      ${ALICE} sh -ec 'chgrp 9 given; sed -i s/a/b/ given; cp -p given kept; sync .; cat kept' 2>&1`;
    assert.equal(await root(script), 'b\n');
  });

  it('takes the commands of a person who has no key', async () => {
    await root(
      `${ALICE} sh -c 'echo letter >alice/alice/letter'; sync alice/alice; ringfs snapshot create mnt kept`,
    );
    const script = `cd alice/alice; ${ALICE} sh -c 'rm letter; ringfs undelete letter >/dev/null; cat letter'`;
    assert.equal(await root(script), 'letter\n');
  });

  it('keeps the options of release 0.4.0 from gaining her rights', async () => {
    await root("m '' spare old nosharecache,root_squash");
    await assertDenied(['cat spare/alice/f']);
    await root("ringfs umount spare; m '' spare old nosharecache,all_squash");
    await assertDenied([`${BOB} cat spare/alice/f`]);
    await root(`ringfs umount spare; m '' spare alice nosharecache,all_squash,anonuid=700,anongid=800
      ${BOB} cat spare/alice/f spare/project/f; ringfs umount spare`);
  });

  it('binds a person with the driver fuse-native too', async () => {
    await root("m '' spare alice nosharecache,driver=fuse-native; cat spare/alice/f");
    await assertDenied(['cat spare/bob/f', `${BOB} cat spare/alice/f`, `${BOB} cat spare/bob/f`]);
    await root('ringfs umount spare');
  });

  it('lets root look after a mount point that it may not enter, and shares it', async () => {
    const script = `mkdir -m 755 mnt/part; install -d -m 700 -o 5 mnt/part/closed; sync mnt
      add part --machine --path /part; m '' second part root_squash >/dev/null; m :/closed spare part
      stat spare >/dev/null; df spare >/dev/null; mountpoint -q spare; ${BOB} touch spare/f
      ringfs mount --replace second >/dev/null; ! ls spare 2>&1; ! cat second/closed/f 2>&1`;
    assert.match(await root(script), /the same file system.*\n.*Permission denied\n.*Permission denied\n$/);
    await root(`ringfs umount second; ringfs umount spare; m :/closed spare part; sync -f mnt
      ringfs mount --replace spare; ringfs umount spare; m :/closed spare part; umount spare`);
  });

  it('lets the kernel keep names, for root and in a private home', async () => {
    const listen = `127.0.0.1:${await freePorts(1)}`;
    const lookups = async (): Promise<number> => {
      const text = await (await fetch(`http://${listen}/metrics`)).text();
      const counts = [...text.matchAll(/^ringfs_fuse_requests_total\{.*"lookup".*\} (\d+)$/gm)];
      return counts.reduce((sum, [, count]) => sum + Number(count), 0);
    };
    await root('mkdir -p mnt/open/a/b mnt/alice/a/b; sync mnt');
    for (const key of ['machine', 'alice']) {
      await root(`m '' spare ${key} nosharecache,metrics_listen=${listen}`);
      await root(`python3 walk.py spare/open/a/b; ${ALICE} python3 walk.py spare/alice/a/b`);
      const count = await lookups();
      await root('ringfs umount spare');
      // Without the cache, each of the two walks has three lookups.
      assert.ok(count > 0 && count < WALKS, `${count} lookups with the key of ${key}`);
    }
  });

  it('follows the rights of its name, also after a takeover', async () => {
    await root(`add changing --root; m '' spare changing nosharecache; cat spare/bob/f
      ringfs client set changing --machine 2>&1; eventually not cat spare/bob/f
      ringfs client set changing --squash 700:800 2>&1; eventually cat spare/alice/f; not cat spare/project/f
      ringfs client set changing --groups 2000 2>&1; eventually cat spare/project/f
      ringfs mount --replace spare; cat spare/project/f; not cat spare/bob/f; ringfs umount spare`);
  });

  it('serves an ordinary user with either kind of key', async () => {
    await root(`add own --squash 65534:65534; install -o 65534 -m 600 machine.key user.key; chown 65534 own.key
      install -d -o 65534 mine`);
    for (const key of ['user', 'own']) {
      const script = `ringfs mount ${server} mine -o key=${key}.key,nosharecache >/dev/null
        echo ${key} >mine/open/${key}; cat mine/open/${key}; ringfs umount mine >/dev/null`;
      assert.equal(await machine.run('user', script), `${key}\n`);
    }
  });
});
