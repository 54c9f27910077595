import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { errnoName } from '../../../src/base/errno.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { PastFiles } from '../../../src/client/vfs/past/past-files.ts';
import { Questions } from '../../../src/client/vfs/questions/questions.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { MountAnswer, MountQuestion } from '../../../src/gen/ringfs/v1/mount_questions.ts';
import type { Caller } from '../../../src/ports/file-system.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

type Question = NonNullable<MountQuestion['question']>;
type Ask = (uid: number, path: string, question: Question) => Promise<MountAnswer['answer']>;

const DELETED: Question = { $case: 'deleted', value: { after: op.bytes('') } };

/** Without `groups`, /proc hides those of all callers. */
function mountOf(site: HistorySite, groups?: readonly number[]): Ask {
  const { timers: clock, logger } = site.cluster;
  const serve = (meta: MetaService): Vfs => new Vfs({ meta, blocks: site.blocks, timers: clock, logger });
  const { snapshots, versions } = site.user;
  const userOf = (caller: Caller) => ({ ...caller, groups: () => groups });
  const files = serve(site.user);
  const machine = { isMakingName: async () => false, workingDirectories: async () => [] };
  const past = new PastFiles(
    { ...machine, present: files, snapshots, serve, clock, userOf },
    { firstSlot: 7, hidesPrivileges: () => false },
  );
  const questions = new Questions({
    ...{ clock, files, snapshots, versions, userOf },
    present: site.user,
    quotasOf: (target) => site.user.quotas.applyingTo(target),
    past: { files: past, listName: op.bytes('.snapshots') },
    purgeOwn: (request) => snapshots.purgeOwn(request),
    owner: undefined,
    hasKey: true,
  });
  return async (uid, path, question) => {
    const bytes = MountQuestion.encode({ names: path.split('/').map(op.bytes), question }).finish();
    return MountAnswer.decode(await questions.ask({ caller: { uid, gid: uid, pid: 1 } }, ROOT_INO, bytes))
      .answer;
  };
}

const outcome = (answer: MountAnswer['answer']): string =>
  answer?.$case === 'refusal' ? errnoName(answer.value.errno) : 'answered';

describe('the questions of users to a mount', () => {
  it('are limited for each user, so that the others are still answered', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/');
      const ask = mountOf(site, []);
      const flood = Array.from({ length: 50 }, () => ask(5, 'd', DELETED));
      assert.equal(outcome(await ask(6, 'd', DELETED)), 'answered');
      assert.deepEqual((await Promise.all(flood)).map(outcome), [
        ...Array(2).fill('answered'),
        ...Array(48).fill('EAGAIN'),
      ]);
      await site.cluster.timers.sleep(100);
      assert.equal(outcome(await ask(5, 'd', DELETED)), 'answered');
      const ofMany = await Promise.all(Array.from({ length: 50 }, (_, i) => ask(100 + i, 'd', DELETED)));
      assert.ok(ofMany.filter((each) => outcome(each) === 'answered').length <= 16);
    }));

  it('give a user whose groups are hidden only what every group would get', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/');
      const outcomes: string[] = [];
      for (const mode of [0o755, 0o750, 0o705]) {
        await site.commit(op.setAttr(await site.ino('/d'), { mode, uid: 1, gid: 9 }));
        for (const groups of [[9], [], undefined]) {
          outcomes.push(outcome(await mountOf(site, groups)(5, 'd', DELETED)));
        }
      }
      assert.deepEqual(outcomes, [
        ...['answered', 'answered', 'answered'],
        ...['answered', 'EACCES', 'EACCES'],
        ...['EACCES', 'answered', 'EACCES'],
      ]);
    }));

  it('have no hidden name in the cursor of a page', () =>
    HistorySite.run(async (site) => {
      const lose = async (mode: number, suffix: string): Promise<string[]> => {
        const paths = Array.from({ length: 70 }, (_, i) => `/d/${100 + i}-${suffix}`);
        await site.commit(op.setAttr(await site.ino('/d'), { mode, uid: 1, gid: 1 }));
        await site.make(...paths);
        await site.later();
        for (const path of paths) await site.remove(path);
        await site.later();
        return paths.map((path) => path.slice(3));
      };
      await site.make('/d/');
      await lose(0o700, 'hidden');
      const open = await lose(0o755, 'open');
      const ask = mountOf(site, []);
      const told: string[] = [];
      for (let after: Uint8Array | undefined = op.bytes(''); after !== undefined; ) {
        const answer = await ask(5, 'd', { $case: 'deleted', value: { after } });
        assert.ok(answer?.$case === 'deleted');
        told.push(...answer.value.events.map(({ name }) => op.text(name)));
        after = answer.value.next;
        assert.ok(after === undefined || op.text(after) === told.at(-1));
      }
      assert.deepEqual(told, open);
    }));
});
