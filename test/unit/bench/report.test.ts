import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type CaseResult,
  type Group,
  OTHER_BUILD,
  type Pass,
  type Results,
  type Sample,
  SYNCHRONOUS,
} from '../../bench/compare/results.ts';
import { chart } from '../../bench/report/chart.ts';
import { figureOf, lossesOf, meanRatio, ratioOf } from '../../bench/report/figures.ts';
import { digits, fill } from '../../bench/report/markdown.ts';
import { benchmarkParts, readmeParts, sizingParts, withoutOtherBuilds } from '../../bench/report/pages.ts';

const SYSTEMS = ['RingFS', 'Slow', 'Fast'];
const FAILURE: Sample = { error: 'EIO' };

const rates = (...all: number[]): Sample[] => all.map((rate) => ({ rate }));

const caseOf = (group: Group, name: string, ...bySystem: Sample[][]): CaseResult => ({
  group,
  name,
  samples: Object.fromEntries(bySystem.map((samples, at) => [SYSTEMS[at]!, samples])),
});

const resultsOf = (cases: CaseResult[], names = SYSTEMS, idleMs: Pass['idleMs'] = {}): Results => ({
  date: '2027-01-01',
  settings: { rounds: 3, scale: 0.1, mib: 256, seconds: 1 },
  machine: {
    processor: 'Xeon',
    cores: 2,
    hasShaInstructions: false,
    memoryGib: 8,
    fileSystem: 'ext4',
    linux: '6.1',
    node: '24',
  },
  systems: names.map((name) => ({ name, version: '1', servers: '', syncs: '', encrypts: '', checksum: '' })),
  missing: ['Absent'],
  passes: [{ rttMs: 1, link: { roundTripMs: 1.234, mibPerS: 900 }, idleMs, cases }],
});

/** The cells of a table's rows, without its head. */
const rowsOf = (text: string | undefined): string[][] =>
  text!
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .slice(2)
    .map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    );

describe('a figure', () => {
  it('is the median of the rounds after the cold one, also of an even number', () => {
    const result = caseOf('bytes', 'read', rates(1, 10, 90, 20), rates(2, 10, 20));
    assert.deepEqual([figureOf(result, 'RingFS'), figureOf(result, 'Slow')], [20, 15]);
    assert.deepEqual(
      [figureOf(result, 'RingFS', 'cold'), ratioOf(result, 'RingFS', 'Slow', 'cold')],
      [1, 0.5],
    );
  });

  it('of latencies is the 99th percentile of all warm rounds, and the lower one wins', () => {
    const hundredFrom = (first: number): Sample => ({
      latenciesMs: Array.from({ length: 100 }, (_, i) => first + i),
    });
    const result = caseOf(
      'latency',
      'create',
      [hundredFrom(1000), hundredFrom(101), hundredFrom(1)],
      [{ latenciesMs: [5, 396] }],
    );
    assert.equal(figureOf(result, 'RingFS'), 198);
    assert.equal(ratioOf(result, 'RingFS', 'Slow'), 2);
  });

  it('has two digits at least', () => {
    assert.deepEqual([0, 0.0456, 1, 9.96, 1234.5].map(digits), ['0', '0.046', '1.0', '10', '1,235']);
  });
});

describe('a case that fails in one round', () => {
  const cases = [
    caseOf('one-mount', 'create', rates(400), [...rates(1), FAILURE], rates(100)),
    caseOf('one-mount', 'rename', rates(200), rates(100), rates(200)),
  ];

  it('is no number in a table, and stays out of the mean', () => {
    assert.deepEqual(rowsOf(benchmarkParts(resultsOf(cases))['one-mount']), [
      ['create', '400 (400)', 'failed', '100 (100)'],
      ['rename', '200 (200)', '100 (100)', '200 (200)'],
      ["**RingFS's ratio, geometric mean**", '', '2.0 (2.0)', '2.0 (2.0)'],
    ]);
    assert.equal(meanRatio(cases.slice(0, 1), 'RingFS', 'Slow'), undefined);
  });

  it('has no mark in the chart', () => {
    const legendMarks = 2;
    assert.equal(chart(cases, SYSTEMS).match(/<path /g)!.length, legendMarks + 3);
  });
});

describe('the losses', () => {
  const cases = [
    caseOf('bytes', 'write one stream', rates(300), rates(100), rates(200)),
    caseOf('bytes', 'read one stream', rates(50), rates(60), rates(100)),
    caseOf('one-mount', 'near', rates(90), rates(100), [FAILURE]),
    caseOf('one-mount', 'far', rates(10), rates(5), rates(100)),
    caseOf('two-mounts', 'broken', [FAILURE], rates(1), rates(1)),
  ];

  it('begin with failures, and name the fastest peer', () => {
    assert.deepEqual(
      lossesOf(cases, SYSTEMS).map(({ result, to }) => [result.name, to?.peer]),
      [
        ['broken', undefined],
        ['far', 'Fast'],
        ['read one stream', 'Fast'],
        ['near', 'Slow'],
      ],
    );
  });

  it('put their worst into the README, each once', () => {
    assert.deepEqual(rowsOf(readmeParts(resultsOf(cases))['speed']).slice(2), [
      ['write one stream', '300 MiB/s', '3.0', '1.5'],
      ['**worst:** broken', 'failed', 'failed', 'failed'],
      ['**worst:** far', '10/s', '2.0', '0.10'],
      ['**worst:** read one stream', '50 MiB/s', '0.83', '0.50'],
    ]);
  });
});

it('the cores of a GiB/s follow from the CPU time of a MiB', () => {
  const read = caseOf('bytes', 'read', [{ rate: 1, cpuMs: { mounts: 5, thread: 4, servers: 50 } }]);
  const parts = sizingParts(resultsOf([read, caseOf('bytes', 'write', [FAILURE])], ['RingFS']));
  assert.deepEqual(rowsOf(parts['cores']), [
    ['read', '5.1', '51', '250 MiB/s'],
    ['write', 'failed', 'failed', 'failed'],
  ]);
});

it('CPU times leave out the idle work of the time that a case took', () => {
  const sample = (rate: number, servers: number): Sample => ({
    rate,
    cpuMs: { mounts: 3, thread: 1, servers },
    diskBytes: 4.5,
  });
  const cases = (['bytes', 'database'] as const).map((group) =>
    caseOf(group, group, [sample(10, 20), sample(100, 6)]),
  );
  const parts = benchmarkParts(
    resultsOf(cases, ['RingFS'], { RingFS: { mounts: 0, thread: 0, servers: 100 } }),
  );
  assert.deepEqual(rowsOf(parts['cpu']), [
    ['bytes', '3.0 + 5.0 = 8.0 (13)'],
    ['idle, per second', '0 + 100'],
  ]);
  assert.deepEqual(
    rowsOf(parts['database']).map(([, cell]) => cell),
    ['100 (10)', '8.0 (13)', '4.5 (4.5)'],
  );
});

it('the page names the measured round trip and the missing peers', () => {
  assert.match(benchmarkParts(resultsOf([]))['run']!, /1\.23 ms.*not installed +\| Absent/s);
});

it('other builds leave no trace in what is published', () => {
  const read: CaseResult = {
    group: 'bytes',
    name: 'read',
    samples: { RingFS: rates(1), [OTHER_BUILD]: rates(2), [`${OTHER_BUILD} 2`]: rates(3) },
  };
  assert.deepEqual(
    withoutOtherBuilds(resultsOf([read], ['RingFS', OTHER_BUILD, `${OTHER_BUILD} 2`])),
    resultsOf([caseOf('bytes', 'read', rates(1))], ['RingFS']),
  );
});

it('the synchronous mode has its figures on both pages, but counts as no peer', () => {
  const samples = { RingFS: rates(10, 10), [SYNCHRONOUS]: rates(20, 20), Slow: rates(5, 5) };
  const results = resultsOf([{ group: 'bytes', name: 'read one stream', samples }], Object.keys(samples));
  assert.deepEqual(rowsOf(readmeParts(results)['speed']).at(-1), [
    'read one stream',
    '10 MiB/s',
    '20 MiB/s',
    '2.0',
  ]);
  assert.match(benchmarkParts(results)['bytes']!, /RingFS synchronous/);
  assert.match(benchmarkParts(results)['losses']!, /^No peer/);
});

it('the chart keeps extreme ratios on its axis, and escapes names', () => {
  const chartOf = (rate: number): string =>
    chart([caseOf('bytes', 'a < b & c', rates(rate), rates(1))], SYSTEMS);
  assert.equal(chartOf(1e6), chartOf(32));
  assert.notEqual(chartOf(16), chartOf(32));
  assert.match(chartOf(1), />a &lt; b &amp; c</);
});

describe('markers', () => {
  const page = 'one\n<!-- bench:a -->\nold\n<!-- /bench -->\ntwo\n<!-- bench:b -->\nkept\n<!-- /bench -->\n';

  it('enclose all that changes', () => {
    const filled = fill(page, { a: '$& new' });
    assert.equal(
      filled,
      page.replace('old', () => '\n$& new\n'),
    );
    assert.equal(fill(filled, { a: '$& new' }), filled);
  });

  it('must both exist, so that no prose is lost', () => {
    assert.throws(() => fill(page, { c: '' }), /bench:c are missing/);
    assert.throws(() => fill(page.replace('<!-- /bench -->', ''), { a: '' }), /bench:a are missing/);
  });
});
