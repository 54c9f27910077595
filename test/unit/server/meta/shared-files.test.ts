import assert from 'node:assert/strict';
import { it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { defaultPolicy } from '../../../../src/server/meta/leader/coherence/policy/default-policy.ts';
import {
  SHARED_FILES_DIRECTORIES_MAX,
  SharedFiles,
} from '../../../../src/server/meta/leader/coherence/shared-files.ts';
import { idleLeader } from '../../../support/meta/policies.ts';

const [HOLDER, DIRECTORY, ROOT] = [1, 5, 2];

/** Each directory has 100 shared files. File 501 is in directory 5. */
function begin() {
  const state = { confirmed: undefined as Promise<void> | undefined, recalled: [] as number[] };
  const shared = new SharedFiles({
    policy: defaultPolicy(idleLeader({ sharedFiles: () => 100 })),
    onTransition: () => {},
    leases: { directoryOf: (file) => Math.floor(file / 100) },
    sessions: { get: () => ({ root: ROOT, lendsFiles: true }) },
    recalls: {
      isShared: () => false,
      recall: (whole, _holder, single) => {
        state.recalled.push(...whole, ...(single?.files ?? []));
        return state.confirmed;
      },
    },
  });
  const upgrade = (directory: number, files: number[] = [], roots = [ROOT]) =>
    shared.recallForUpgrade(HOLDER, [directory], files, new Map([[directory, roots]]));
  return { shared, state, upgrade };
}

it('an upgrade neither recalls nor tells of files in other directories', async () => {
  const { shared, state, upgrade } = begin();
  await upgrade(DIRECTORY, [501, 601]);
  assert.deepEqual([state.recalled, shared.exclusiveAmong(HOLDER, [501, 601])], [[501], [501]]);
});

it('files stay shared until the recall of all is confirmed', async () => {
  const { shared, state, upgrade } = begin();
  await upgrade(DIRECTORY);
  const confirmed = deferred();
  state.confirmed = confirmed.promise;
  const upgrading = shared.recallForUpgrade(HOLDER, [DIRECTORY], [501], new Map());
  assert.deepEqual([state.recalled, shared.directoriesOf(HOLDER)], [[DIRECTORY], { inos: [DIRECTORY] }]);
  confirmed.resolve();
  await upgrading;
  assert.equal(shared.directoriesOf(HOLDER), undefined);
});

it('a directory that one upgrade names twice has no steady reader', async () => {
  const { shared, state } = begin();
  await shared.recallForUpgrade(HOLDER, [DIRECTORY, DIRECTORY], [], new Map([[DIRECTORY, [ROOT]]]));
  await shared.recallForUpgrade(HOLDER, [DIRECTORY], [501], new Map());
  assert.deepEqual(state.recalled, [DIRECTORY]);
});

it('files stay shared until the last delegation over them ends', async () => {
  const { shared, upgrade } = begin();
  await upgrade(DIRECTORY, [], [ROOT, DIRECTORY]);
  shared.ended(HOLDER, DIRECTORY);
  assert.ok(shared.areShared(HOLDER, DIRECTORY));
  shared.ended(HOLDER, ROOT);
  assert.equal(shared.directoriesOf(HOLDER), undefined);
});

it('all files are recalled in a directory beyond the limit', async () => {
  const { state, upgrade } = begin();
  for (let directory = 0; directory <= SHARED_FILES_DIRECTORIES_MAX; directory++) await upgrade(directory);
  assert.deepEqual(state.recalled, [SHARED_FILES_DIRECTORIES_MAX]);
});

it('files stay shared until the later of two overlapping recalls is confirmed', async () => {
  const { shared, state, upgrade } = begin();
  const confirms = [];
  for (const confirmed of [deferred(), deferred()]) {
    state.confirmed = undefined;
    await upgrade(DIRECTORY);
    state.confirmed = confirmed.promise;
    const recalled = shared.recallForGrant(HOLDER, [DIRECTORY], []);
    confirms.push(async () => {
      confirmed.resolve();
      await recalled;
      return shared.areShared(HOLDER, DIRECTORY);
    });
  }
  assert.deepEqual([await confirms[0]!(), await confirms[1]!()], [true, false]);
});
