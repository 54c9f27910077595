import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type InterfaceResults,
  OTHER_BUILD,
  type RowResult,
  type Sample,
} from '../../bench/compare/results.ts';
import { changed, expectNames, expectSet, fileSet } from '../../bench/interfaces/file-sets.ts';
import { ALL_ROWS, amountsOf, chooseRows, type RowPlan } from '../../bench/interfaces/plan.ts';
import type { Row } from '../../bench/interfaces/row.ts';
import { type Contestant, type RowJob, Turns } from '../../bench/interfaces/turns.ts';
import { type Options, optionsOf } from '../../bench/network/options.ts';
import { detailTable, hasFailure, interfaceParts, joined } from '../../bench/report/interfaces.ts';

const PLAN: RowPlan = { names: [], rounds: 1, files: 100, mib: 10, seed: 1 };

describe('the rows', () => {
  it('have names of their own, need earlier rows with their sizes, and are checked by later ones', () => {
    const names = ALL_ROWS.map(({ name }) => name);
    for (const [at, row] of ALL_ROWS.entries()) {
      assert.equal(names.indexOf(row.name), at);
      assert.ok(row.checkedBy === undefined || names.indexOf(row.checkedBy) > at, row.name);
      for (const name of row.needs ?? []) {
        const needed = ALL_ROWS.slice(0, at).find((other) => other.name === name);
        assert.deepEqual(needed && amountsOf(needed, PLAN), amountsOf(row, PLAN), row.name);
        assert.ok(needed!.uses?.length || !row.uses?.length, `${row.name} needs a warm-up of ${name}`);
      }
    }
  });

  it('that are cold come first on their layout', () => {
    for (const row of ALL_ROWS.filter(({ isCold }) => isCold)) {
      assert.equal(
        ALL_ROWS.find(({ layout }) => layout === row.layout),
        row,
      );
    }
  });

  it('are chosen with those that prepare and check them', () => {
    assert.deepEqual(chooseRows(['S3: DELETE 4 KiB, 16']), [
      'S3: PUT 4 KiB, 16 at a time',
      'S3: GET 4 KiB, 16 at a time',
      'S3: DELETE 4 KiB, 16 at a time',
    ]);
    assert.ok(chooseRows(['short']).length < ALL_ROWS.length / 2);
  });

  it('run alone with --rows, and not with --only', () => {
    const chosen = (...args: string[]): unknown[] => {
      const { hasCases, rows, writes } = optionsOf(args) as Options;
      return [hasCases, rows?.names.length, writes];
    };
    assert.deepEqual(chosen(), [true, ALL_ROWS.length, true]);
    assert.deepEqual(chosen('--only', 'bytes'), [true, undefined, false]);
    assert.deepEqual(chosen('--rows', 'cold,Redis: SET, one client'), [false, 2, false]);
    for (const option of ['--rows=nothing', '--files=9', '--seed=x', '--minutes=0']) {
      assert.throws(() => optionsOf([option]), /takes|no row/, option);
    }
  });
});

it('a set follows from its seed, and its check finds each kind of fault', () => {
  const set = fileSet(1, 'a', 'tree', 3);
  expectSet(fileSet(1, 'a', 'tree', 3).files, set);
  for (const other of [fileSet(2, 'a', 'tree', 3), fileSet(1, 'b', 'tree', 3), changed(set)]) {
    assert.throws(() => expectSet(other.files, set), /wrong content/);
  }
  assert.throws(() => expectSet(fileSet(1, 'a', 'tree', 2).files, set), /missing/);
  assert.throws(() => expectSet(fileSet(1, 'a', 'tree', 4).files, set), /4 files instead of 3/);
  assert.throws(() => expectNames('file-0000001 file-0000001', 2), /1 names instead of 2/);
});

describe('turns', () => {
  const rowOf = (name: string, own: Partial<Row> = {}): Row => ({
    name,
    unit: 'files',
    peers: [],
    uses: ['gateway'],
    run: () => Promise.resolve(),
    ...own,
  });
  const contestants = ['A', 'B'].map(
    (name): Contestant => ({
      name,
      kind: 'ringfs',
      system: {},
      folder: name,
      asGateway: [],
      sides: { mounts: '', gateways: '', servers: '' },
    }),
  );
  async function taken(rows: Row[], fails = ''): Promise<{ jobs: string[]; results: RowResult[] }> {
    const jobs: string[] = [];
    const run = ({ folder, name, amount }: RowJob): Promise<Sample> => {
      jobs.push(`${folder} ${name} ${amount}`);
      return Promise.resolve(jobs.at(-1) === fails ? { error: 'EIO' } : { seconds: amount });
    };
    const turns = new Turns(PLAN, { worker: { run }, sources: '', patience: 1, report: () => undefined });
    await turns.run('group', rows, () => contestants);
    return { jobs, results: turns.results };
  }

  it('begin with another system at each size, and do not record the warm-up', async () => {
    const { jobs, results } = await taken([rowOf('put')]);
    assert.deepEqual(jobs, ['A put 20', 'B put 20', 'B put 10', 'A put 10', 'A put 100', 'B put 100']);
    assert.deepEqual(results[0]!.samples['A'], { small: [{ seconds: 10 }], large: [{ seconds: 100 }] });
  });

  it('give no warm-up to a cold row or a command', async () => {
    assert.equal((await taken([rowOf('put', { uses: [] })])).jobs.length, 4);
    assert.deepEqual((await taken([rowOf('tar', { isCold: true })])).jobs, ['A tar 100', 'B tar 100']);
  });

  it('end for a system whose row has failed, also in the rows that need it', async () => {
    const { jobs, results } = await taken([rowOf('put'), rowOf('get', { needs: ['put'] })], 'B put 20');
    assert.deepEqual(
      jobs.filter((job) => job.startsWith('B')),
      ['B put 20'],
    );
    assert.deepEqual(results.map(hasFailure), [true, true]);
    assert.equal(results[1]!.samples['A']!.large.length, 1);
  });
});

describe('the table of the interfaces', () => {
  const timed = (seconds: number): RowResult['samples'][string] => ({
    small: [{ seconds: seconds / 8 }],
    large: [{ seconds, cpuS: { client: 1, gateway: 2, servers: 3 }, commits: 7 }],
  });
  const rowOf = (name: string, samples: RowResult['samples']): RowResult => ({
    group: 'group',
    name,
    unit: 'files',
    amounts: { small: 100, large: 1000 },
    samples,
  });
  const runOf = (...rows: RowResult[]): InterfaceResults => ({
    date: '2027-01-01',
    commands: ['--rows all'],
    machine: {
      processor: 'Xeon',
      cores: 2,
      hasShaInstructions: false,
      memoryGib: 8,
      fileSystem: 'ext4',
      linux: '6.1',
      node: '24',
    },
    link: { roundTripMs: 1, mibPerS: 900 },
    systems: ['RingFS', OTHER_BUILD, 'Fast', 'Slow'].map((name) => ({
      name,
      version: '1',
      syncs: `${name}'s`,
    })),
    missing: [],
    rows,
  });
  const put = rowOf('put', { RingFS: timed(2), [OTHER_BUILD]: timed(8), Fast: timed(1), Slow: timed(6) });
  const get = rowOf('get', { RingFS: timed(2), Fast: { small: [], large: [{ error: 'EIO' }] } });
  const linesOf = (text: string): string[] =>
    text
      .split('\n')
      .filter((line) => line.startsWith('|'))
      .slice(2)
      .map((line) => line.replace(/ +/g, ' '));

  it('has what each peer syncs, and names the losses', () => {
    const parts = interfaceParts(joined([runOf(put, get)], ['put', 'get']));
    assert.deepEqual(linesOf(parts['interfaces']!), [
      "| put | 1,000 files | 2.0 | 8.0 | 1.0 + 2.0 + 3.0 | 7 | Fast | Fast's | **0.50** |",
      "| | | | | | | Slow | Slow's | 3.0 |",
      "| get | 1,000 files | 2.0 | 8.0 | 1.0 + 2.0 + 3.0 | 7 | Fast | Fast's | failed |",
    ]);
    assert.match(
      parts['interface-losses']!,
      /^- RingFS was slower than Fast in 1 of 1 rows\..*"put".*0\.50\.$/,
    );
    assert.doesNotMatch(parts['interfaces']!, new RegExp(OTHER_BUILD));
  });

  it('takes a row from the first run that has finished it', () => {
    const cut = rowOf('get', { RingFS: timed(9), Fast: { small: [], large: [] } });
    const later = runOf(rowOf('put', { RingFS: timed(9) }), get);
    const { rows } = joined([runOf(cut, put), later], ['put', 'get']);
    assert.deepEqual(
      rows.map(({ samples }) => samples['RingFS']),
      [timed(2), timed(2)],
    );
  });

  it('shows the other build and the reasons of failures on the terminal', () => {
    const text = detailTable(runOf(put, get));
    assert.equal(linesOf(text)[1], `| | | ${OTHER_BUILD} | 8.0 | 8.0 | 1.0 + 2.0 + 3.0 | 7 | 4.0 |`);
    assert.match(text, /get, on Fast: EIO/);
  });
});
