import { seededRandom } from '../../../src/base/random.ts';
import { LOOP_DISKS } from '../cluster.ts';
import { messageOf } from '../commands.ts';
import { untilOk } from '../diagnosis.ts';
import { WAYS } from '../faults/file-damage.ts';
import { type Trial, Victim } from '../faults/victim.ts';
import type { Scenario, Stage } from '../scenario.ts';

/** The run proves too little without these. All other kinds are found in the directory. */
const KINDS_EXPECTED = [
  'ringfs.json',
  'meta/CURRENT',
  'meta/RESERVE',
  'meta/wal/N.wal',
  ...['N.sst', 'N.blob', 'N.log', 'MANIFEST-N', 'CURRENT', 'OPTIONS-N'].map((name) => `meta/rows-N/${name}`),
  'block/seg-N.dat',
  'block/pin.json',
  'block/index/N.sst',
];

export const DAMAGED_FILES = 'damaged-files';

export interface TrialChoice {
  /** Matches the names of the trials to run, such as `meta/wal/N.wal flipped stopped`. */
  readonly only?: RegExp | undefined;
  /** No trial begins after this time. */
  readonly minutes?: number | undefined;
}

const nameOf = ({ kind, way, state }: Trial): string => `${kind} ${way} ${state}`;

/** Every kind in every way and state. Each round has all kinds, so that a short run is broad. */
export function trialsOf(kinds: readonly string[], seed: number): Trial[] {
  const random = seededRandom(seed);
  const shuffled = <T>(items: readonly T[]): T[] =>
    items
      .map((item) => ({ item, rank: random.next() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ item }) => item);
  const cases = WAYS.flatMap((way) => (['stopped', 'running'] as const).map((state) => ({ way, state })));
  const ofKinds = kinds.map((kind) =>
    shuffled(cases).map((each) => ({ kind, ...each, seed: random.below(2 ** 32) })),
  );
  return cases.flatMap((_, round) => shuffled(ofKinds.map((trials) => trials[round]!)));
}

/** The trials of the kinds that the server has now, and then of those that have appeared since. */
function* trialsFor(victim: Victim, seed: number): Generator<Trial> {
  const seen = new Set(victim.files.keys());
  for (let planned = 0; planned < seen.size; ) {
    const kinds = [...seen].slice(planned);
    planned = seen.size;
    for (const trial of trialsOf(kinds, seed)) {
      yield trial;
      for (const kind of victim.files.keys()) seen.add(kind);
    }
  }
}

async function damageAll(
  stage: Stage,
  { only, minutes = Number.POSITIVE_INFINITY }: TrialChoice,
): Promise<void> {
  const { rig } = stage;
  await rig.operate(rig.metas, 'retention', 'set', '/', 'off');
  const victim = new Victim(stage, stage.some(rig.metas));
  await victim.restart();
  const missing = KINDS_EXPECTED.filter((kind) => !victim.files.has(kind));
  if (missing.length > 0) throw new Error(`the server has no ${missing.join(', ')}`);
  stage.note(`the server has these kinds of files: ${[...victim.files.keys()].join(' ')}`);

  const endMs = stage.elapsedMs + minutes * 60_000;
  const outcomes = { passed: 0, empty: 0, failed: [] as string[] };
  for (const trial of trialsFor(victim, stage.random.below(2 ** 32))) {
    if (stage.elapsedMs > endMs) break;
    if (only?.test(nameOf(trial)) === false) continue;
    try {
      const wasDamaged = (await victim.undergo(trial)) !== undefined;
      outcomes[wasDamaged ? 'passed' : 'empty']++;
      stage.note(`${nameOf(trial)}: ${wasDamaged ? 'passed' : 'no such file has content'}`);
    } catch (error) {
      outcomes.failed.push(nameOf(trial));
      stage.note(`${nameOf(trial)}: FAILED: ${messageOf(error)}`);
      await victim.renew();
    }
  }
  const { passed, empty, failed } = outcomes;
  stage.note(`${passed} trials passed, ${failed.length} failed, and ${empty} had nothing to damage`);
  if (failed.length > 0) throw new Error(`these trials failed: ${failed.join(', ')}`);
  if (passed === 0) throw new Error('no file was damaged');
  await untilOk(stage);
}

export const damagedFiles = (choice: TrialChoice = {}): Scenario => ({
  name: DAMAGED_FILES,
  summary: 'each kind of file of one server is damaged in each way, while it is stopped and while it runs',
  // On a disk this small, a server keeps its reserve file.
  cluster: { ...LOOP_DISKS, diskGibibytes: 3, serverFlags: ['--gc-grace', '60'] },
  isCalm: true,
  run: (stage) => damageAll(stage, choice),
});
