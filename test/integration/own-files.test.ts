import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { ALICE, BOB, OrdinaryUser, TEAM } from '../support/processes/ordinary-users.ts';
import { ringfs, sh } from '../support/processes/test-cluster.ts';
import { TwoHomes } from '../support/processes/two-homes.ts';

useCommandThread();

const HOME = 'home/alice';

describe('a user without a key, on the mount of root', () => {
  let site: TwoHomes;
  before(async () => {
    site = await TwoHomes.start();
  });
  after(() => site.remove());

  const rightsOf = (paths: string): string => site.asRoot(`stat -c '%n %a %u:%g' ${paths}`);

  it('gets back a tree as it was, with the output that a key gets', async () => {
    const { alice, cluster } = site;
    await alice.ok(
      `mkdir -p thesis/sub thesis/locked; cd thesis; head -c 5000000 /dev/urandom >big; echo text >sub/main.tex
       ln sub/main.tex hard; ln -s sub/main.tex link; mkfifo pipe; touch empty "$(printf 'odd\\377\\n')"
       echo middle | dd of=sparse bs=1M seek=3 2>/dev/null; truncate -s 9M sparse
       echo x >tool; chgrp ${TEAM} tool; chmod 6750 tool; echo y >locked/fixed
       python3 -c "import os; os.setxattr('locked/fixed', 'user.note', b'kept')"
       setfacl -m u:5:r locked/fixed; setfacl -d -m u:6:rx sub; chmod 444 locked/fixed; chmod 555 locked`,
      HOME,
    );
    const original = site.local('original');
    site.asRoot(`cp -a ${HOME}/thesis/. ${original}`);
    await site.moment();
    site.asRoot(`rm -r ${HOME}/thesis`);
    const thesis = cluster.path(HOME, 'thesis');
    const planned = site.keyed('undelete', thesis, '--dry-run', '--json');
    assert.equal(await alice.ok('ringfs undelete thesis --dry-run --json', HOME), planned);
    const { dryRun: _, ...done } = JSON.parse(planned);
    assert.deepEqual(JSON.parse(await alice.ok('ringfs undelete ../alice/thesis --json', HOME)), done);
    assert.equal(sh(`rsync -aHAXnci --modify-window=-1 --delete ${original}/ ${thesis}/`), '');
    assert.ok(Number(sh(`stat -c %b ${thesis}/sparse`)) < 2_048);
    assert.deepEqual(readdirSync(cluster.path(HOME)), ['thesis']);
  });

  it('sees the versions and differences that a key sees, and goes back', async () => {
    const { alice, cluster } = site;
    await alice.ok(
      'mkdir -p work/d; cd work; echo one >report; echo a >d/a; echo b >gone; echo c >same',
      HOME,
    );
    const first = await site.moment();
    site.keyed('snapshot', 'create', `/${HOME}/work`, 'draft');
    await alice.ok(
      'echo two >report; mv d e; rm gone; chmod 600 e/a; cp -p same new; mv new same',
      `${HOME}/work`,
    );
    await site.moment();
    const work = cluster.path(HOME, 'work');
    for (const words of [
      `history ${work}/report`,
      `history ${work} --json`,
      `diff ${work} --from ${first} --json`,
      `diff ${work} --from draft`,
    ]) {
      assert.equal(await alice.ok(`ringfs ${words}`, '/'), site.keyed(...words.split(' ')), words);
    }
    assert.match(await alice.fails(`ringfs restore work --at ${first}`, HOME), /it exists\n.*--replace/);
    const told = await alice.ok('ringfs restore work --at draft --replace', HOME);
    assert.match(
      told,
      /^restored \/home\/alice\/work as of .*: 4 files, 2 directories, 10 B\nthe replaced one is now /,
    );
    assert.equal(site.asRoot(`cat ${HOME}/work/report ${HOME}/work.replaced-*/report`), 'one\ntwo\n');
    assert.equal(await alice.ok(`ringfs diff . --from ${first}`, `${HOME}/work`), '');
  });

  it('gets the versions of a file where a snapshot has a link that leads nowhere', async () => {
    await site.alice.ok('ln -s loop loop; ln -s ../bob closed', HOME);
    site.keyed('snapshot', 'create', '/home', 'links');
    const told = await site.alice.ok(
      'for d in loop closed; do rm $d; mkdir $d; touch $d/f; ringfs history $d/f; done',
      HOME,
    );
    assert.equal(told.match(/current/g)?.length, 2);
  });

  it('gets long lists whole', async () => {
    const names = Array.from({ length: 300 }, (_, i) => `${'n'.repeat(200)}${1_000 + i}`);
    await site.alice.ok(`mkdir many; cd many; touch ${names.join(' ')}`, HOME);
    await site.moment();
    await site.alice.ok('rm many/*', HOME);
    const { deleted } = JSON.parse(await site.alice.ok('ringfs history many -n 500 --json', HOME));
    assert.equal(deleted.length, names.length);
    await site.alice.ok('ringfs undelete many', HOME);
    assert.deepEqual(readdirSync(site.cluster.path(HOME, 'many')), names);
  });

  it('becomes the owner of copies of other users, which get no new privileges', async () => {
    const { alice, bob } = site;
    await bob.ok(
      `mkdir -m 2775 team/p; cd team/p; echo a >notes; chmod 660 notes; echo b >tool; chmod 6775 tool
       echo c >listed; chgrp ${BOB} listed; chmod 640 listed; setfacl -m u:${ALICE}:rw listed
       echo d >private; chmod 600 private; echo e >moved; echo f >readable; chmod 644 readable`,
    );
    await site.moment();
    await bob.ok('mv team/p/moved home/bob; rm team/p/*');
    assert.match(
      await alice.fails('ringfs undelete team/p'),
      /you may not bring back 2 files.*\n {2}\/team\/p\/private\n {2}\/team\/p\/readable\n/,
    );
    assert.deepEqual(readdirSync(site.cluster.path('team/p')), []);
    const { status, stdout, stderr } = await alice.run('ringfs undelete team/p --skip-missing');
    assert.equal(status, 0, stderr);
    assert.match(stdout, /moved: it was moved/);
    assert.match(stderr, /3 copies have another owner or group/);
    assert.equal(
      rightsOf('team/p/*'),
      `team/p/listed 600 ${ALICE}:${TEAM}\nteam/p/notes 660 ${ALICE}:${TEAM}\nteam/p/tool 775 ${ALICE}:${TEAM}\n`,
    );
    const outsider = new OrdinaryUser(site.cluster, ALICE);
    assert.match(await outsider.fails('ringfs history team/p/notes'), /permission denied\n.*your own rights/);
  });

  it("gives a colleague's file only its old content", async () => {
    await site.bob.ok('cd team; echo old >doc; chmod 660 doc; ln doc doc-link');
    const at = await site.moment();
    await site.bob.ok('echo the second >team/doc');
    await site.alice.ok(`ringfs restore team/doc --at ${at} --replace`);
    assert.equal(rightsOf('team/doc'), `team/doc 660 ${BOB}:${TEAM}\n`);
    assert.equal(site.asRoot('cat team/doc team/doc-link team/doc.replaced-*'), 'old\nold\nthe second\n');
  });

  it('replaces nothing that the sticky bit or a mode protects', async () => {
    await site.bob.ok(
      'echo old >sticky/his; mkdir -m 755 sticky/d; echo old >sticky/d/f; chmod 666 sticky/his sticky/d/f',
    );
    const at = await site.moment();
    await site.bob.ok('echo new >sticky/his; rm sticky/d/f');
    assert.match(await site.alice.fails(`ringfs restore sticky/his --at ${at} --replace`), /not permitted/);
    assert.match(
      await site.alice.fails('ringfs undelete sticky/d/f --dry-run'),
      /you may not write in its directory/,
    );
    assert.equal(site.asRoot('cat sticky/his; find sticky | sort'), 'new\nsticky\nsticky/d\nsticky/his\n');
  });

  it('purges her own files, and no others', async () => {
    const { alice, bob } = site;
    await alice.ok('mkdir -m 777 open/slip; echo tulip >open/slip/hers');
    await bob.ok('echo rose >open/slip/his');
    const at = await site.moment();
    await alice.ok('rm -f open/slip/*');
    assert.match(
      await alice.fails('ringfs purge open/slip/his --yes'),
      /no earlier version of a file of yours/,
    );
    assert.match(await alice.fails('ringfs purge home/bob/x --yes'), /permission denied/);
    assert.match(await alice.fails('ringfs purge open/slip --yes --wait'), /only an administrator/);
    assert.match(await alice.ok('ringfs purge hers --dry-run', 'open/slip'), /1 version of 1 file/);
    assert.match(await alice.ok('ringfs purge open/slip --yes'), /1 file.*Only versions that belong to you/s);
    assert.equal(site.asRoot(`cd open/slip/.snapshots/${at}; cat hers his 2>/dev/null || :`), 'rose\n');
  });

  it('sees her quotas, and stays within them', async () => {
    const { alice, cluster } = site;
    await alice.ok('mkdir -p small/d; head -c 700000 /dev/urandom >small/d/f; chmod 500 small/d', HOME);
    const at = await site.moment();
    site.keyed('quota', 'set', `//${HOME}/small`, '--bytes', '1M');
    site.keyed('quota', 'set', '--user', `${ALICE}`, '--bytes', '1G');
    site.keyed('quota', 'set', '--default', '--files', '5000');
    assert.match(
      await alice.ok('ringfs quota get', `${HOME}/small/d`),
      /1\.0 GiB.*5000.*alice\/small .*1\.0 MiB/s,
    );
    for (const words of [
      `${cluster.path(HOME, 'small/d')} --json`,
      `--user ${ALICE}`,
      `--group ${TEAM} --json`,
    ]) {
      assert.equal(
        await alice.ok(`ringfs quota get ${words}`),
        site.keyed('quota', 'get', ...words.split(' ')),
      );
    }
    const refused = await alice.fails(`ringfs restore small/d --at ${at} --to small/again`, HOME);
    assert.match(refused, /quota.*\n.*ringfs quota get/);
    assert.deepEqual(readdirSync(cluster.path(HOME, 'small')), ['d']);
  });

  it('is served by bind mounts, read-only ones, and a mount point that she cannot list', async () => {
    const { alice, cluster } = site;
    const [bound, readOnly] = [site.local('bound'), site.local('read-only')];
    await alice.ok('echo text >bound', HOME);
    await site.moment();
    site.asRoot(
      `rm ${HOME}/bound; chmod 711 home; mount --bind home ${bound}; mount --bind -o ro . ${readOnly}`,
    );
    try {
      assert.match(
        await alice.fails('ringfs undelete bound', `${readOnly}/${HOME}`),
        /the mount is read-only/,
      );
      assert.match(
        await alice.ok('ringfs undelete bound', `${bound}/alice`),
        /^brought back \/home\/alice\/bound /,
      );
      assert.match(await alice.fails('ringfs history //open', bound), /outside of the mount/);
    } finally {
      site.asRoot(`umount ${bound} ${readOnly}; chmod 755 home`);
    }
    assert.equal(readFileSync(cluster.path(HOME, 'bound'), 'utf8'), 'text\n');
  });

  it('is served by a mount whose key has a path, also after a takeover', async () => {
    const key = `${site.local('keys')}/alice.key`;
    writeFileSync(
      key,
      site.keyed('client', 'add', 'laptop', '--path', `/${HOME}`, '--squash', `${ALICE}:${ALICE}`),
      {
        mode: 0o600,
      },
    );
    await site.withMount('laptop', '', `nosharecache,key=${key}`, async (at) => {
      await site.alice.ok('echo text >letter', at);
      await site.moment();
      await site.alice.ok('rm letter', at);
      assert.equal(ringfs('mount', '--replace', at).status, 0);
      assert.match(
        await site.alice.ok('ringfs undelete letter; cat letter', at),
        /^brought back \/letter .*text\n$/s,
      );
      assert.equal(JSON.parse(await site.alice.ok('ringfs quota get --json', at)).quota.path, '/');
      assert.match(await site.bob.fails('ringfs history letter', at), /permission denied/);
    });
  });

  it('has the rights of the anonymous user where all are squashed', async () => {
    await site.bob.ok('echo text >home/bob/squashed');
    await site.moment();
    await site.bob.ok('rm home/bob/squashed');
    await site.withMount(
      'squashing',
      ':/home',
      `nosharecache,all_squash,anonuid=${BOB},anongid=${BOB}`,
      async (at) => {
        await site.alice.ok('ringfs undelete bob/squashed', at);
        assert.match(await site.alice.fails('ringfs history alice', at), /permission denied/);
      },
    );
    assert.equal(rightsOf('home/bob/squashed'), `home/bob/squashed 644 ${BOB}:${BOB}\n`);
  });

  it('is told why a mount cannot serve her', async () => {
    await site.withMount('native', '', 'nosharecache,driver=fuse-native', async (at) => {
      assert.match(
        await site.alice.fails('ringfs history open', at),
        /needs a key, because the mount .* takes no questions/,
      );
    });
    await site.withMount('pastless', '', 'nosnapdir,nosharecache', async (at) => {
      assert.match(await site.alice.fails('ringfs history open', at), /this mount does not show the past/);
      await site.alice.ok(`ringfs quota get --user ${ALICE}`, at);
    });
  });

  it('is not told that the closed directory of a server has no metadata', async () => {
    const data = site.local('server');
    sh(`mkdir ${data}/meta; chmod 700 ${data}`);
    const said = await site.alice.fails(`ringfs meta recover --data ${data} --force-new-cluster`);
    assert.match(said, /you may not read/);
  });
});
