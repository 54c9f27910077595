import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { MountAnswer, MountQuestion } from '../../src/gen/ringfs/v1/mount_questions.ts';
import { QUESTION_BUFFER_BYTES, QUESTION_IOCTL } from '../../src/ports/mount-questions.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { ALICE, BOB } from '../support/processes/ordinary-users.ts';
import { until } from '../support/processes/test-cluster.ts';
import { TwoHomes } from '../support/processes/two-homes.ts';

useCommandThread();

/** Each name or content that Alice must not learn has the word `secret`. */
const SECRETS = /secret[\w-]*/g;
const secretsIn = (text: string): string[] => [...new Set(text.match(SECRETS))].sort();

/** Sends the questions in its arguments to the current directory, as any program could. */
const ASKER = `import errno, fcntl, os, struct, sys, time
fd = os.open('.', os.O_RDONLY)
for text in sys.argv[1:]:
  message = bytes.fromhex(text)
  while True:
    buffer = bytearray(struct.pack('<I', len(message)) + message).ljust(${QUESTION_BUFFER_BYTES}, bytes(1))
    fcntl.ioctl(fd, ${QUESTION_IOCTL}, buffer)
    is_refused_as_busy = buffer[4] == 10 and buffer[6:8] == bytes([8, errno.EAGAIN])
    if not is_refused_as_busy: break
    time.sleep(0.05)
  print(buffer[4:4 + struct.unpack_from('<I', buffer)[0]].hex())`;

describe('two users without a key', () => {
  let site: TwoHomes;
  const moments: string[] = [];
  const step = async (script: string, by: 'bob' | 'root' = 'bob'): Promise<void> => {
    if (by === 'bob') await site.bob.ok(script);
    else site.asRoot(script);
    moments.push(await site.moment());
  };

  before(async () => {
    site = await TwoHomes.start();
    await step(
      `put() { mkdir -p $(dirname $1); echo secret-in-$(basename $1) >$1; }
       cd home/bob; put secret-kept; put own/file; put secret-deleted; put given/secret-given; put shown/secret-shown
       put handed/secret-handed; echo public >secret-link; ln secret-link ../../open/linked
       cd ../../open; put closing/secret-closing; put opening/secret-opening; put opening/deep/secret-deep
       put listed/secret-listed; put search-only/secret-search; put taken/secret-taken; put not-team/secret-team
       put narrowed; put widened; put moved; put replaced; put squatted; ln -s secret-target pointer; echo public >public
       chmod 666 public
       chmod 700 opening; chmod 600 widened; chmod 711 search-only; setfacl -m u:${ALICE}:- listed
       chgrp 2100 not-team; chmod 705 not-team; ln -s ../home/bob relative; ln -s $MNT/home/bob absolute`,
    );
    site.keyed('snapshot', 'create', '/home/bob/own', 'secret-snapshot');
    site.keyed('snapshot', 'create', '/', 'all');
    await step(
      `cd home/bob; rm secret-deleted */secret-*; cd ../../open; find . -name 'secret-*' -delete
       chmod 600 narrowed; echo public >widened; mv moved ../home/bob/secret-moved; mv taken pointer ../home/bob
       (umask 077; echo secret-new >new; mv new replaced; touch new; mv new squatted); rm public`,
    );
    await step('cd open; chmod 700 closing; chmod 755 opening; chmod 644 widened; mv ../home/bob/shown .');
    await site.alice.ok('cd open; umask 077; touch new; mv -f new squatted');
    await step(
      `chown ${ALICE} home/bob/given home/bob/handed; mv home/bob/given home/alice; mv home/bob/handed open`,
      'root',
    );
  });
  after(() => site.remove());

  const DIRECTORIES = [
    ...[
      '.',
      'home',
      'home/bob',
      'home/bob/own',
      'home/alice/given',
      'open',
      'open/relative/',
      'open/absolute/',
    ],
    ...[
      'closing',
      'opening',
      'opening/deep',
      'listed',
      'search-only',
      'taken',
      'not-team',
      'shown',
      'handed',
    ].map((name) => `open/${name}`),
  ];

  const crawl = (): string =>
    `for d in ${DIRECTORIES.join(' ')}; do ls $d/.snapshots || :; for at in all ${moments.join(' ')}; do
       find $d/.snapshots/$at/ -printf '%p %l\\n' || :; grep -r . $d/.snapshots/$at/ || :
     done; done 2>&1`;

  it('find in .snapshots nothing that is closed now, or was closed then', async () => {
    // The caches of the kernel and of the mount then have all that Bob may see.
    const ofBob = secretsIn(await site.bob.ok(crawl()));
    for (const name of ['closing', 'opening', 'deep', 'shown', 'taken', 'in-moved', 'target', 'snapshot']) {
      assert.ok(ofBob.includes(`secret-${name}`), name);
    }
    assert.match(site.asRoot('ls home/alice/given/.snapshots/all'), /secret-given/);
    const ofAlice = await site.alice.ok(crawl());
    assert.deepEqual(secretsIn(ofAlice), []);
    assert.match(ofAlice, /open\/\.snapshots\/all\/public:public/);
  });

  it('get no more from the questions that any program can put to the mount', async () => {
    const hexOf = (path: string, question: MountQuestion['question']): string => {
      const names = path.split('/').flatMap((name) => (['', '.'].includes(name) ? [] : Buffer.from(name)));
      return Buffer.from(MountQuestion.encode({ names, question }).finish()).toString('hex');
    };
    const questions = [...DIRECTORIES, 'open/pointer'].flatMap((path) => [
      hexOf(path, { $case: 'deleted', value: { after: Buffer.alloc(0) } }),
      hexOf(path, { $case: 'versions', value: {} }),
      hexOf(path, { $case: 'pasts', value: { after: '' } }),
    ]);
    const ask = async (user: 'alice' | 'bob', all: readonly string[]): Promise<Buffer[]> => {
      const lines = (await site[user].ok(`python3 -c "${ASKER}" ${all.join(' ')}`)).trim().split('\n');
      return lines.map((line) => Buffer.from(line, 'hex'));
    };
    const ofBob = secretsIn((await ask('bob', questions)).join());
    for (const name of ['deleted', 'closing', 'opening', 'listed', 'target', 'snapshot']) {
      assert.ok(
        ofBob.some((each) => each.startsWith(`secret-${name}`)),
        name,
      );
    }
    assert.deepEqual(secretsIn((await ask('alice', questions)).join()), []);

    const versions = { $case: 'versions', value: {} } as const;
    const bad = [
      'ffffffff',
      hexOf('open/../home', versions),
      hexOf('a/'.repeat(600), versions),
      hexOf('n'.repeat(256), versions),
      hexOf('open', { $case: 'versions', value: { before: 2 ** 52 } }),
      hexOf('open', { $case: 'deleted', value: { after: Buffer.alloc(300) } }),
      hexOf('open', { $case: 'pasts', value: { name: 'n'.repeat(5_000), after: '' } }),
      hexOf('open', undefined),
    ];
    for (const answer of await ask('alice', bad)) {
      assert.equal(MountAnswer.decode(answer).answer?.$case, 'refusal');
    }
  });

  it('learn and copy nothing of that with the commands', async () => {
    const [first] = moments;
    const told = await site.alice.ok(
      `exec 2>&1; ringfs history open --json; ringfs history home/alice/given; ringfs history open/opening
       ringfs diff . --from ${first} --json || :; ringfs diff . --from all --to ${moments[2]} || :
       ringfs restore . --at ${first} --to home/alice/all --skip-missing
       for d in home/alice/given open/shown open/opening/deep open/relative/; do
         ringfs restore $d --at ${first} --to home/alice/part --skip-missing || :
       done
       ringfs undelete . --at ${first} --all --skip-missing
       find home/alice open -printf '%p %l\\n' || :; grep -r . home/alice open || :`,
    );
    assert.deepEqual(secretsIn(told), []);
    assert.match(told, /home\/alice\/all\/open\/public:public/);
    assert.match(told, /did not compare \d+ directories that you may not list:/);
    // A hard link shows its file, and not its other name.
    assert.match(told, /home\/alice\/all\/open\/linked:public/);
  });

  it('get the same error for a name that exists, that existed, and that never did', async () => {
    const commands = [
      'history',
      'undelete',
      `diff --from ${moments[0]}`,
      `restore --to open/x --at ${moments[0]}`,
    ];
    const answersFor = async (path: string, words: readonly string[]): Promise<string> => {
      const told = await site.alice.ok(
        words.map((each) => `ringfs ${each} ${path} 2>&1 || echo $?`).join('\n'),
      );
      return told.replaceAll(path.split('/').at(-1)!, 'NAME');
    };
    const all = [...commands, 'quota get'];
    const closed = await answersFor('home/bob/never', all);
    assert.equal(closed.match(/permission denied\n.*\n1\n/g)?.length, all.length, closed);
    assert.equal(await answersFor('home/bob/secret-kept', all), closed);
    assert.equal(await answersFor('home/bob/secret-deleted', all), closed);
    assert.equal(
      await answersFor('open/opening/secret-opening', commands),
      await answersFor('open/opening/never', commands),
    );
  });

  it("see of another user's changes the uid and the machine, and not the mount point", async () => {
    await site.withMount('secret-place', '', 'nosharecache', async (at) => {
      await site.bob.ok('echo text >open/written', at);
      const { versions } = JSON.parse(await site.alice.ok('ringfs history open/written --json'));
      assert.deepEqual([versions[0].uid, /^[^:/]+$/.test(versions[0].client)], [BOB, true]);
      assert.match(await site.bob.ok('ringfs history open/written'), /secret-place/);
    });
  });

  it("do not see each other's quotas", async () => {
    site.keyed('quota', 'set', '//home/bob', '--bytes', '1G');
    for (const target of [`--user ${BOB}`, `--group ${BOB}`, 'home/bob', 'home']) {
      assert.match(
        await site.alice.fails(`ringfs quota get ${target}`),
        /^ringfs: .*\n.*your own rights.*\n$/,
      );
    }
    assert.match(await site.bob.ok('ringfs quota get home/bob'), /1\.0 GiB/);
  });

  it("cannot lead each other's copies elsewhere by exchanging a directory for a link", async () => {
    await site.alice.ok('mkdir home/alice/target');
    await site.bob.ok(
      'mkdir -m 777 open/race; cd open/race; for i in $(seq 40); do mkdir -m 777 d$i; echo x >d$i/planted; done; chmod 666 */planted',
    );
    const at = await site.moment();
    await site.bob.ok('cd open/race; rm */planted; ln -s $MNT/home/alice/target ../trap');
    // The first copy shows that the command has listed all directories, and trusts their names.
    const racing = site.bob.ok(
      `cd open/race; touch ../ready; timeout 300 sh -c 'until ls -A d1 | grep -q .; do :; done'
       for i in $(seq 40 -1 2); do mv d$i old$i; cp -P ../trap d$i; done`,
    );
    await until('Bob waits', () => readdirSync(site.cluster.path('open')).includes('ready'));
    const { stderr } = await site.alice.run(`ringfs undelete open/race --at ${at}`);
    await racing;
    assert.doesNotMatch(stderr, /unexpected failure/);
    assert.deepEqual(readdirSync(site.cluster.path('home/alice/target')), []);
  });
});
