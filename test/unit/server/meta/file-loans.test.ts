import assert from 'node:assert/strict';
import { it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { FILE_LOANS_MAX, FileLoans } from '../../../../src/server/meta/leader/file-loans.ts';

const [HOLDER, DIRECTORY, ROOT] = [1, 5, 2];

/** Each directory has 100 shared files. File 501 is in directory 5. */
function begin() {
  const state = { confirmed: undefined as Promise<void> | undefined, recalled: [] as number[] };
  const loans = new FileLoans({
    clock: { nowMs: () => 0 },
    directoryOf: (file) => Math.floor(file / 100),
    hasPath: () => true,
    lendsFiles: () => true,
    recalls: {
      isShared: () => false,
      sharedFiles: () => new Array(100),
      recall: (whole, _holder, single) => {
        state.recalled.push(...whole, ...(single?.files ?? []));
        return state.confirmed;
      },
    },
  });
  const reclaimLent = (directory: number, files: number[] = [], roots = [ROOT]) =>
    loans.recallReclaimed(HOLDER, [directory], files, new Map([[directory, roots]]));
  return { loans, state, reclaimLent };
}

it('a reclaim neither recalls nor tells of files in other directories', async () => {
  const { loans, state, reclaimLent } = begin();
  await reclaimLent(DIRECTORY, [501, 601]);
  assert.deepEqual([state.recalled, loans.unsharedAmong(HOLDER, [501, 601])], [[501], [501]]);
});

it('files stay lent until the recall of all is confirmed', async () => {
  const { loans, state, reclaimLent } = begin();
  await reclaimLent(DIRECTORY);
  const confirmed = deferred();
  state.confirmed = confirmed.promise;
  const reclaiming = loans.recallReclaimed(HOLDER, [DIRECTORY], [501], new Map());
  assert.deepEqual([state.recalled, loans.directoriesOf(HOLDER)], [[DIRECTORY], { inos: [DIRECTORY] }]);
  confirmed.resolve();
  await reclaiming;
  assert.equal(loans.directoriesOf(HOLDER), undefined);
});

it('a directory that one reclaim names twice has no steady reader', async () => {
  const { loans, state } = begin();
  await loans.recallReclaimed(HOLDER, [DIRECTORY, DIRECTORY], [], new Map([[DIRECTORY, [ROOT]]]));
  await loans.recallReclaimed(HOLDER, [DIRECTORY], [501], new Map());
  assert.deepEqual(state.recalled, [DIRECTORY]);
});

it('files stay lent until the last delegation over them ends', async () => {
  const { loans, reclaimLent } = begin();
  await reclaimLent(DIRECTORY, [], [ROOT, DIRECTORY]);
  loans.ended(HOLDER, DIRECTORY);
  assert.ok(loans.has(HOLDER, DIRECTORY));
  loans.ended(HOLDER, ROOT);
  assert.equal(loans.directoriesOf(HOLDER), undefined);
});

it('all files are recalled in a directory beyond the limit', async () => {
  const { state, reclaimLent } = begin();
  for (let directory = 0; directory <= FILE_LOANS_MAX; directory++) await reclaimLent(directory);
  assert.deepEqual(state.recalled, [FILE_LOANS_MAX]);
});
