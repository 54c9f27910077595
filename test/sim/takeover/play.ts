import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Kind } from '../../../src/client/state/kinds.ts';
import { Tables } from '../../../src/client/state/table.ts';
import { Stage, type Story } from './stories.ts';
import type { Survival } from './survival.ts';

/** Plays a story with a kill after the event `killAt`. Returns the number of events. */
export async function play(story: Story, killAt: number, survival?: Survival): Promise<number> {
  const stage = new Stage();
  const { timers } = stage.scene.cluster;
  let events = 0;
  const run = async () => {
    await stage.begin(story.vfs);
    if (survival) stage.mount.onRest = (dead, successor) => survival.compare(dead.vfs, successor.vfs);
    stage.mount.onEvent = () => {
      if (stage.isMortal && ++events === killAt) stage.mount.kill(100, killAt % 2 === 0 ? 0 : 5);
    };
    await story.play(stage);
    await stage.mount.pause(500);
    return { killAt, seen: stage.seen, files: await stage.files(killAt === 0 ? [] : story.spareCopies) };
  };
  timers.skipTurns();
  assert.deepEqual(await timers.resolve(run()), {
    killAt,
    seen: story.seen,
    files: { log: 'log', old: 'old', ...story.files },
  });
  return events;
}

/** A successor finds no record of the kind. */
export const forgets = (kind: Kind) => (t: TestContext) => {
  const { of } = Tables.prototype;
  t.mock.method(Tables.prototype, 'of', function (this: Tables, ...args: Parameters<typeof of>) {
    const found = of.apply(this, args);
    return args[0] === kind ? Object.assign(found, { inherited: () => [] }) : found;
  });
};
