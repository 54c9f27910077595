import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { CommitContext } from '../../../src/core/namespace/context.ts';
import { Cursors } from '../../../src/core/namespace/journal/cursor.ts';
import { Recorder } from '../../../src/core/namespace/journal/recorder.ts';
import { Span } from '../../../src/core/namespace/journal/span.ts';
import { Spans } from '../../../src/core/namespace/journal/spans.ts';
import { WatchedPath } from '../../../src/core/namespace/journal/watched-path.ts';
import { TABLE } from '../../../src/core/namespace/keys.ts';
import { RowView } from '../../../src/core/namespace/row-view.ts';
import type { EntryEdit } from '../../../src/gen/ringfs/v1/namespace.ts';
import { MemoryKvStore } from '../../support/namespace/memory-kv-store.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts, type Options } from '../harness/simulator.ts';
import { WATCH } from './simulator.ts';

const SEEDS = 3;
const SEARCHED_SEEDS = 10;
/** Seeds that show a fault which the product or a check has had. */
const FOUND = [
  748432032, // A link that its own commit removed stood for the content of the file.
  1566806760, // The check refused to remove what an exchange took from an unlisted directory.
  3978882898, // The same, after a second exchange.
  847826955, // An unlink and half of an exchange, of two names of one file, were taken for a move.
];

const run = (seed: number, options: Options = {}) => WATCH.run(seed, { ...WATCH.defaults, ...options }, {});

/** Replaces a method by one that may call the original. */
function wrap<O extends object, K extends keyof O & string>(
  t: TestContext,
  owner: O,
  name: K,
  body: O[K] extends (...args: infer A) => infer R ? (original: (...args: A) => R, ...args: A) => R : never,
): void {
  const original = owner[name] as (...args: unknown[]) => unknown;
  t.mock.method(
    owner as Record<string, typeof original>,
    name as string,
    function (this: O, ...args: unknown[]) {
      return (body as typeof original)(original.bind(this), ...args);
    },
  );
}

/** The edits of a change that was rolled back go into the events of the next one. */
function keepFailedEdits(t: TestContext): void {
  const pending = new Set<EntryEdit[]>();
  const { putDentry } = CommitContext.prototype;
  t.mock.method(
    CommitContext.prototype,
    'putDentry',
    function (this: CommitContext, ...all: Parameters<typeof putDentry>) {
      if (this.isAnswered) pending.add(this.edits.entries);
      putDentry.apply(this, all);
    },
  );
  wrap(t, Recorder.prototype, 'add', (add, change, ok, changes) => {
    const { edits } = changes;
    const entries = [...pending.add(edits.entries)].flat();
    pending.clear();
    add(change, ok, { ...changes, edits: { ...edits, entries } });
  });
}

/** Changes the inode rows on their way to the store. */
const restamp = (change: (attr: { noted?: number }) => object) => (t: TestContext) =>
  wrap(t, RowView.prototype, 'write', (write, key, codec, value) =>
    write(key, codec, key[0] === TABLE.inode ? { ...value, ...change(value) } : value),
  );

const MISTAKES: readonly (readonly [
  name: string,
  check: string,
  plant: (t: TestContext) => void,
  likely?: Options,
])[] = [
  ['a failed change has events', 'view', keepFailedEdits],
  [
    'a cursor is accepted after a restore',
    'cursor',
    (t) =>
      t.mock.method(Cursors.prototype, 'parse', (cursor: string) => {
        const [index, count] = cursor.split('-').slice(2).map(Number);
        return { index, count };
      }),
    { restores: 0.2 },
  ],
  ['an event of attributes stands for the content', 'view', restamp(() => ({ notedAttributes: undefined }))],
  [
    'an event stands for changes after the next moment',
    'view',
    restamp(({ noted }) => ({ noted: noted && noted + 9 })),
  ],
  ['each write has an event', 'size', restamp(() => ({ noted: undefined }))],
  [
    'paths are those of the moment before',
    'event',
    (t) => wrap(t, Span.prototype, 'namesOf', (namesOf, ino, directory) => namesOf(ino, directory, 0)),
  ],
  [
    'a resumed watcher looks for its path at the moment before',
    'event',
    (t) => wrap(t, WatchedPath, 'before', (before, span, watched) => before(span, watched, 0)),
  ],
  [
    'a client with a path is told what is outside',
    'event',
    (t) =>
      wrap(t, WatchedPath, 'before', (before, span, watched, at) =>
        before(span, { ...watched, fence: 1 }, at),
      ),
  ],
  [
    'a span loses the rest of its last second',
    'view',
    (t) =>
      wrap(t, Spans.prototype, 'closed', async (closed, from, last) => ({
        ...(await closed(from, last)),
        to: last,
      })),
  ],
  [
    'a moment is not checked after the read',
    'view',
    (t) =>
      wrap(t, MemoryKvStore.prototype, 'get', (get, key) =>
        key[0] === TABLE.moment ? Promise.resolve(key.subarray(9)) : get(key),
      ),
    { races: 0.6, expiries: 0.1 },
  ],
  [
    'the name of a client ends with its session',
    'author',
    (t) =>
      wrap(
        t,
        RowView.prototype,
        'put',
        (put, key, value) => void (key[0] !== TABLE.author && put(key, value)),
      ),
  ],
];

describe('watchers in a simulation', () => {
  it('turn each view into the next one, wherever they stop', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = await run(seed);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    for (const [name, count] of Object.entries(total)) assert.ok(count > 0, `${name}: ${count}`);
  });

  it('pass with the seeds that have found a fault', async () => {
    for (const seed of FOUND) assert.equal((await run(seed)).violation?.message, undefined, `seed ${seed}`);
  });

  for (const [name, check, plant, likely] of MISTAKES) {
    it(`are checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(
        t,
        SEARCHED_SEEDS,
        async (seed) => (await run(seed, likely)).violation?.check === check,
      );
    });
  }
});
