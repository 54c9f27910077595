import assert from 'node:assert/strict';
import { it } from 'node:test';
import { EMPTY_BYTES } from '../../src/base/bytes.ts';
import { ROOT_INO } from '../../src/base/ids.ts';
import { isDirectory } from '../../src/base/posix.ts';
import { seededRandom } from '../../src/base/random.ts';
import { MetaCache } from '../../src/client/meta/cache/meta-cache.ts';
import { changeSetOfAnswer, editsForAnswer } from '../../src/core/namespace/change-set.ts';
import { CommitContext } from '../../src/core/namespace/context.ts';
import { answerKey } from '../../src/core/namespace/keys.ts';
import * as read from '../../src/core/namespace/read.ts';
import { type Attr, CommitResult, Edits } from '../../src/gen/ringfs/v1/namespace.ts';
import { sharedMemoryMeta } from '../support/meta/memory-meta-service.ts';
import { randomCommit } from '../support/namespace/random-commits.ts';

/**
 * A cache that follows the change sets of random commits must equal the rows. It gets them as a
 * client does: from the state machine that it runs itself, from an answer, or from an answer
 * without edits, as a leader of RingFS 0.1.0 gives it.
 */
type Source = 'state machine' | 'answer' | 'answer without edits';

const SEEDS = Number(process.env['MODEL_RUNS'] ?? 8);
const COMMITS = 120;

/** Returns the numbers of changed inodes, and of those whose rows the cache had afterwards. */
async function play(seed: number, source: Source): Promise<[changed: number, known: number]> {
  const random = seededRandom(seed);
  const shared = sharedMemoryMeta();
  const { machine } = shared;
  const { store } = machine;
  const session = shared.openSession('model');
  const cache = new MetaCache(() => true);
  const inodes = new Map<number, Attr>([[ROOT_INO, await read.getattr(store, ROOT_INO)]]);

  /** Compares the cache with the rows, and then fills it. Returns whether it had them all. */
  async function compare(attr: Attr): Promise<boolean> {
    const { ino } = attr;
    const label = `seed ${seed}, inode ${ino}`;
    const xattrs = await read.listxattr(store, ino);
    const cachedXattrs = cache.xattrs(ino);
    if (cachedXattrs !== undefined) assert.deepEqual(plain(cachedXattrs.names), plain(xattrs.names), label);
    const values = await Promise.all(xattrs.names.map((name) => read.getxattr(store, ino, name)));
    for (const [at, name] of xattrs.names.entries()) {
      if (cachedXattrs === undefined) break;
      assert.deepEqual([...cachedXattrs.value(name)!], [...values[at]!], label);
    }
    cache.putXattrs(cache.token(), { names: [...xattrs.names], values, attr, leased: true });
    if (isDirectory(attr)) {
      const page = await read.readdir(store, ino, EMPTY_BYTES, 100, false);
      const cached = cache.page(ino, EMPTY_BYTES, 100, false);
      if (cached !== undefined) assert.deepEqual(plain(cached.entries), plain(page.entries), label);
      cache.putPage(cache.token(), ino, EMPTY_BYTES, { ...page, entries: [...page.entries], leased: true });
      return cachedXattrs !== undefined && (cached !== undefined || attr.nlink === 0);
    }
    const { chunks } = await read.getChunks(store, ino, 0, 2);
    const cached = cache.layout(ino, 0, 2);
    if (cached !== undefined) assert.deepEqual(plain(cached.chunks), plain(chunks), label);
    cache.putLayout(cache.token(), 0, 2, { attr, chunks: [...chunks], nextFiles: [], leased: true });
    return cachedXattrs !== undefined && cached !== undefined;
  }

  let [changed, known] = [0, 0];
  await compare(inodes.get(ROOT_INO)!);
  for (let sequence = 1; sequence <= COMMITS; sequence++) {
    const ops = randomCommit(random, [...inodes.values()], { wholes: true });
    const value = {
      session,
      sequence,
      ackedBelow: sequence,
      time: shared.wallTime(),
      preconditions: [],
      ops,
    };
    const { result, changes } = machine.apply({ body: { $case: 'commit', value } });
    const stored = CommitResult.decode(store.getSync(answerKey(session, sequence))!);
    assert.equal(stored.edits, undefined, 'RingFS 0.1.0 stores the same answer');
    if (result.body?.$case !== 'ok') continue;
    assert.ok(changes !== undefined);
    const sent = Edits.decode(Edits.encode(editsForAnswer(changes.edits)).finish());
    assert.ok(
      sent.content.every(({ extents }) => extents.length === 0),
      'an answer names no block',
    );
    const answered = changeSetOfAnswer(ops, result.body.value, source === 'answer' ? sent : undefined);
    cache.apply(source === 'state machine' ? changes : answered, cache.token());
    for (const { attr } of changes.inodes) {
      inodes.set(attr.ino, attr);
      changed++;
      if (await compare(attr)) known++;
    }
  }
  return [changed, known];
}

/** Without the differences between Buffer and Uint8Array, and between absent and undefined. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return [...value];
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).flatMap(([key, part]) => (part === undefined ? [] : [[key, plain(part)]])),
  );
}

/** The fraction of changed inodes that the cache could follow. */
async function search(source: Source): Promise<number> {
  let [changed, known] = [0, 0];
  for (let seed = 1; seed <= SEEDS; seed++) {
    const counts = await play(seed, source);
    changed += counts[0];
    known += counts[1];
  }
  assert.ok(changed > (SEEDS * COMMITS) / 2, `only ${changed} inodes have changed`);
  return known / changed;
}

it('a change set tells all that a commit did to entries, content and extended attributes', async () => {
  assert.equal(await search('state machine'), 1);
});

it('an answer tells most of it, and the cache drops the rest', async () => {
  const followed = await search('answer');
  assert.ok(followed > 0.75 && followed < 1, `the cache followed ${followed} of the changes`);
});

it('after an answer without edits, the cache has nothing stale', async () => {
  assert.ok((await search('answer without edits')) < 0.5);
});

for (const kind of ['entries', 'content', 'xattrs'] as const) {
  it(`finds a planted mistake: a change set lacks an edit of ${kind}`, async (t) => {
    const { changeSet } = CommitContext.prototype;
    t.mock.method(CommitContext.prototype, 'changeSet', function (this: CommitContext) {
      this.edits[kind].pop();
      return changeSet.call(this);
    });
    await assert.rejects(search('state machine'), { name: 'AssertionError', message: /^seed / });
  });
}
