import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { ChangeLog } from '../../../src/client/meta/write-behind/log/change-log.ts';
import { InodeState } from '../../../src/client/vfs/inode-state.ts';
import { META_FIELDS } from './meta-fields.ts';
import { forgets, play } from './play.ts';
import { TAKEOVER } from './simulation.ts';
import { STORIES, type Story } from './stories.ts';
import { type Rules, Survival } from './survival.ts';
import { VFS_FIELDS } from './vfs-fields.ts';

const RULES = { ...VFS_FIELDS, ...META_FIELDS };
const KILLS_PER_STORY = 8;

async function compare(stories: readonly Story[], rules: Rules = RULES): Promise<Survival> {
  const survival = new Survival(rules);
  for (const story of stories) {
    const events = await play(story, 0);
    for (let kill = 1; kill <= KILLS_PER_STORY; kill++) {
      // A planted mistake may also change the outcome.
      await play(story, Math.ceil((events * kill) / KILLS_PER_STORY), survival).catch((error: unknown) => {
        if (survival.findings.size === 0) throw error;
      });
    }
  }
  return survival;
}

/** The method gives `target` a new field, which no record has. */
function addsField<T extends object>(
  t: TestContext,
  prototype: T,
  method: keyof T,
  target: (self: T, first: object) => object,
): void {
  const original = prototype[method] as (...args: unknown[]) => unknown;
  t.mock.method(
    prototype as Record<string, typeof original>,
    method as string,
    function (this: T, ...args: unknown[]) {
      Reflect.set(target(this, args[0] as object), 'planted', 1);
      return original.apply(this, args);
    },
  );
}

const MISTAKES: [string, keyof typeof STORIES, (t: TestContext) => unknown][] = [
  [
    'InodeState.planted',
    'saves and appends',
    (t) => addsField(t, InodeState.prototype, 'adopt', (self) => self),
  ],
  [
    'PendingBatch.changes.planted',
    'saves and appends',
    (t) => addsField(t, ChangeLog.prototype, 'append', (_, change) => change),
  ],
  ['DurableMap.#objects', 'a map beyond a quota', forgets('OVERDRAFT')],
  ['InodeState.saved', 'an unlinked file', forgets('INODE')],
];

describe('the state of a killed worker', () => {
  it('is that of its successor in each story, but for the volatile fields', async () => {
    const survival = await compare(Object.values(STORIES));
    assert.equal(survival.findings.size, 0, survival.report);
    assert.deepEqual(
      Object.keys(RULES).filter((name) => !survival.classes.has(name)),
      [],
      'rules without a class',
    );
  });

  for (const [profile, options] of Object.entries(TAKEOVER.profiles)) {
    it(`is that of its successor in the profile ${profile}`, async () => {
      const { violation, counts } = await TAKEOVER.run(13, { ...TAKEOVER.defaults, ...options }, {});
      assert.equal(violation, undefined, violation?.message);
      assert.ok(counts.kills! > 0);
      assert.equal(counts.comparisons, counts.kills);
    });
  }

  for (const [field, story, plant] of MISTAKES) {
    it(`differs if ${field} is forgotten`, async (t) => {
      plant(t);
      assert.deepEqual([...(await compare([STORIES[story]])).findings.keys()], [field]);
    });
  }

  it('needs a rule even for a private field that never changes, and has no outdated rule', () => {
    class Part {
      readonly #idle = 0;
      isIdle = () => this.#idle === 0;
    }
    const survival = new Survival({ Part: { same: 'removed' } });
    survival.compare(new Part(), new Part());
    assert.deepEqual([...survival.findings.keys()], ['Part.removed', 'Part.#idle']);
  });
});
