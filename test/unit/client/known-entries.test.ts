import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { fromBinary, toBinary } from '../../../src/base/bytes.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { KnownEntries } from '../../../src/client/meta/cache/known-entries.ts';
import type { EntryEdit } from '../../../src/gen/ringfs/v1/namespace.ts';

const NAMES = [...'abcdefghijklmnop'];

const editOf = (name: string, ino: number | undefined): EntryEdit =>
  ({ name: fromBinary(name), after: ino === undefined ? undefined : { ino, type: 0 } }) as EntryEdit;

function pageOf(state: ReadonlyMap<string, number>, after: string, limit: number) {
  const rest = NAMES.filter((name) => name > after && state.has(name));
  const entries = rest
    .slice(0, limit)
    .map((name) => ({ name: fromBinary(name), ino: state.get(name)!, type: 0 }));
  return { after, entries, end: rest.length <= limit };
}

/** Mixes edits with replies of the last few versions. Returns how many answers the cache gave. */
function run(seed: number): { names: number; pages: number } {
  const random = seededRandom(seed);
  const max = 2 + random.below(NAMES.length);
  const isNew = seed % 2 === 0;
  const known = isNew ? KnownEntries.empty(max) : new KnownEntries(0, max);
  const states = [
    new Map(NAMES.filter(() => !isNew && random.below(2) > 0).map((name, at) => [name, 1000 + at])),
  ];
  const answers = { names: 0, pages: 0 };
  for (let step = 1; step < 150; step++) {
    const name = NAMES[random.below(NAMES.length)]!;
    const dataVersion = Math.max(0, known.dataVersion - random.below(4));
    const [old, dice] = [states[dataVersion]!, random.below(4)];
    if (dice === 0) {
      const next = new Map(states.at(-1));
      if (random.below(2) === 0) next.delete(name);
      else next.set(name, step);
      known.edit([editOf(name, next.get(name))], states.push(next) - 1);
    } else if (known.accepts(dataVersion) && dice === 1) {
      known.put(name, old.has(name) ? { ino: old.get(name)!, type: 0 } : null);
    } else if (known.accepts(dataVersion)) {
      const after = dice === 2 ? name : (known.listedUpTo ?? '');
      known.putPage({ dataVersion, ...pageOf(old, after, 1 + random.below(4)) });
    }
    assert.ok(known.entries.size <= max);
    const state = states.at(-1)!;
    for (const each of ['', ...NAMES]) {
      const [entry, list] = [known.get(each), known.list(each, 2)];
      if (entry !== undefined) {
        answers.names++;
        assert.equal(entry?.ino, state.get(each), `seed ${seed}`);
      }
      if (list === undefined) continue;
      answers.pages++;
      const { entries, end } = pageOf(state, each, 2);
      assert.deepEqual(
        list.entries.map(({ name, entry }) => [toBinary(name), entry.ino]),
        entries.map(({ name, ino }) => [toBinary(name), ino]),
        `seed ${seed}`,
      );
      assert.ok(end || !list.end, `seed ${seed}`);
    }
  }
  return answers;
}

describe('the known entries of a directory', () => {
  it('are those of its last version, whatever is displaced or arrives late', () => {
    const runs = Array.from({ length: 200 }, (_, seed) => run(seed));
    assert.ok(runs.every(({ names }) => names > 200));
    assert.ok(runs.filter(({ pages }) => pages > 20).length > 150);
  });

  it('tell that most new names are absent, in a directory of six times their number', () => {
    const known = KnownEntries.empty(2000);
    let doubts = 0;
    for (let ino = 1; ino <= 12_000; ino++) {
      if (known.get(`file-${ino}`) !== null) doubts++;
      known.edit([editOf(`file-${ino}`, ino)], ino);
    }
    assert.ok(doubts < 24, `${doubts} doubts`);
  });
});
