import path from 'node:path';
import { parseArgs } from 'node:util';
import { PLAN_OPTIONS, type Plan, planOf } from '../compare/plan.ts';
import type { Link, Saved } from '../compare/results.ts';
import { chooseRows, ROW_GROUPS, type RowPlan } from '../interfaces/plan.ts';
import type { LinkOptions } from './link.ts';
import type { Side } from './side.ts';
import { PEERS } from './systems/peers.ts';
import { SERVICES } from './systems/services.ts';

const ROW_OPTIONS = {
  rows: { type: 'string', multiple: true },
  files: { type: 'string', default: '2000' },
  seed: { type: 'string', default: '1' },
} as const;

const PEER_KEYS = [...new Set([...Object.keys(PEERS), ...Object.keys(SERVICES)])];

export const USAGE = `usage: npm run bench -- [OPTION...]

  --rounds N       how often each case runs on each system; the first round is the cold one (${PLAN_OPTIONS.rounds.default})
  --mib N          the size of a stream in the groups bytes and latency, and of a row's large file (${PLAN_OPTIONS.mib.default})
  --scale X        multiplies the sizes in the groups one-mount and two-mounts (${PLAN_OPTIONS.scale.default})
  --seconds X      how long a timed case keeps making calls (${PLAN_OPTIONS.seconds.default})
  --rtt MS,MS      the delays of a round trip between mounts and servers (1,10; with --only or --no-write: 1);
                   all but the first get only a few cases, unless --only names them
  --mbit N         limits the link to so many Mbit/s in each direction; implies --no-write
  --only A,B       runs these cases on mounts: groups, or parts of names; implies --no-write
  --rows A,B       runs these rows of the interfaces; may be repeated; implies --no-write. It takes all, short,
                   parts of names, or groups: ${Object.keys(ROW_GROUPS).join(', ')}
  --files N        the files of a row at its large size; each row also runs at a tenth (${ROW_OPTIONS.files.default})
  --seed N         decides the content of the rows (${ROW_OPTIONS.seed.default})
  --minutes X      ends the run after this time, with the results so far
  --systems A,B    what runs beside ringfs with write-behind (all but moosefs-sync and squashed):
                   squashed (ringfs with the key of a machine; implies --no-write),
                   synchronous (the other mode of ringfs), ${PEER_KEYS.join(', ')}
  --other PATH     the ringfs command of another build, as one more system; may be repeated; no document shows it
  --directory DIR  where the systems keep their files during the run (/var/tmp)
  --json FILE      also save the raw results there while they come, with the other builds
  --no-write       only print the tables, and leave the documents alone
  --render         write the documents from docs/reference/benchmarks.json, without measuring
  --publish FILE   the same, but first takes the rows of the interfaces from a file of --json; may be repeated`;

/** The cases that also run at longer round trips. */
const FAR_CASES = [
  'write one stream',
  'read one stream',
  'read random ranges',
  'append of',
  'move directories',
  'other mount: read files of 100 KiB',
  'other mount: `ls -lR`',
  'two mounts write',
];

export interface PassOptions extends Plan, LinkOptions {}

export interface Options {
  readonly passes: readonly [PassOptions, ...PassOptions[]];
  /** False if only rows run. They use the link of the first pass. */
  readonly hasCases: boolean;
  readonly rows: RowPlan | undefined;
  /** The options that decide the figures of the rows, for the page. */
  readonly rowsCommand: string;
  /** Keys of `PEERS`. */
  readonly peers: readonly string[];
  /** Keys of `SERVICES`. */
  readonly services: readonly string[];
  readonly minutes: number | undefined;
  readonly hasSynchronous: boolean;
  readonly hasSquashed: boolean;
  readonly others: readonly string[];
  readonly directory: string;
  readonly json: string | undefined;
  readonly writes: boolean;
}

/** What a pass gets from the process in the namespaces. */
export interface Lab {
  readonly options: Options;
  readonly scratch: string;
  /** The servers' end of the link. */
  readonly far: Side;
  readonly link: Link;
  /** Hands the results so far to the process outside. */
  readonly save: (results: Saved) => void;
}

/** The documents are written without a run, with the rows of these files if there are any. */
export interface Rendering {
  readonly rowFiles: readonly string[];
}

const valuesOf = (args: string[]) =>
  parseArgs({
    args,
    options: {
      ...PLAN_OPTIONS,
      ...ROW_OPTIONS,
      minutes: { type: 'string' },
      publish: { type: 'string', multiple: true, default: [] },
      rtt: { type: 'string' },
      mbit: { type: 'string' },
      systems: {
        type: 'string',
        default: ['synchronous', ...PEER_KEYS.filter((key) => key !== 'moosefs-sync')].join(','),
      },
      other: { type: 'string', multiple: true, default: [] },
      directory: { type: 'string', default: '/var/tmp' },
      json: { type: 'string' },
      'no-write': { type: 'boolean' },
      render: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  }).values;

function rowsOf(values: ReturnType<typeof valuesOf>, rttMs: number): Pick<Options, 'rows' | 'rowsCommand'> {
  const { rounds, mib } = planOf(values).settings;
  const [files, seed] = [Number(values.files), Number(values.seed)];
  if (!Number.isInteger(files) || files < 10) throw new Error('--files takes a whole number from 10 on');
  if (!Number.isInteger(seed)) throw new Error('--seed takes a whole number');
  // A comma before a space is part of a name.
  const words = (values.rows ?? (values.only === undefined ? ['all'] : [])).flatMap((list) =>
    list.split(/,(?! )/),
  );
  const list = /^[\w,]*$/.test(words.join(',')) ? words.join(',') : `'${words.join(',')}'`;
  const mbit = values.mbit === undefined ? '' : ` --mbit ${values.mbit}`;
  return {
    rows: words.length === 0 ? undefined : { names: chooseRows(words), rounds, files, mib, seed },
    rowsCommand: `--rows ${list} --rounds ${rounds} --files ${files} --mib ${mib} --seed ${seed} --rtt ${rttMs}${mbit}`,
  };
}

/** Throws if an option is wrong. */
export function optionsOf(args: string[]): Options | Rendering | 'help' {
  const values = valuesOf(args);
  if (values.help) return 'help';
  if (values.render || values.publish.length > 0) return { rowFiles: values.publish };
  const systems = [...new Set(values.systems.split(','))];
  const hasSquashed = systems.includes('squashed');
  const writes =
    !values['no-write'] &&
    !hasSquashed &&
    [values.only, values.rows, values.mbit].every((value) => value === undefined);
  const [rttMs, ...farMs] = (values.rtt ?? (writes ? '1,10' : '1')).split(',').map(Number.parseFloat) as [
    number,
    ...number[],
  ];
  if (![rttMs, ...farMs].every((ms) => ms >= 0 && ms <= 1000)) {
    throw new Error('--rtt takes 0 to 1000 milliseconds');
  }
  const mbitPerS = values.mbit === undefined ? undefined : Number(values.mbit);
  if (mbitPerS !== undefined && !(mbitPerS >= 1)) throw new Error('--mbit takes a number from 1 on');
  const peers = systems.filter((key) => !['ringfs', 'synchronous', 'squashed'].includes(key));
  const unknown = peers.find((key) => !PEER_KEYS.includes(key));
  if (unknown !== undefined) throw new Error(`no system is named '${unknown}'; see --help`);
  const minutes = values.minutes === undefined ? undefined : Number(values.minutes);
  if (minutes !== undefined && !(minutes > 0)) throw new Error('--minutes takes a number above 0');
  const farPlan = planOf({ only: FAR_CASES.join(','), ...values });
  return {
    passes: [
      { ...planOf(values), rttMs, mbitPerS },
      ...farMs.map((ms) => ({ ...farPlan, rttMs: ms, mbitPerS })),
    ],
    hasCases: values.only !== undefined || values.rows === undefined,
    ...rowsOf(values, rttMs),
    peers: peers.filter((key) => Object.hasOwn(PEERS, key)),
    services: peers.filter((key) => Object.hasOwn(SERVICES, key)),
    minutes,
    hasSynchronous: systems.includes('synchronous'),
    hasSquashed,
    others: values.other.map((command) => path.resolve(command)),
    directory: path.resolve(values.directory),
    json: values.json,
    writes,
  };
}
