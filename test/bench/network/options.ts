import path from 'node:path';
import { parseArgs } from 'node:util';
import { PLAN_OPTIONS, type Plan, planOf } from '../compare/plan.ts';
import type { LinkOptions } from './link.ts';
import { PEERS } from './systems/peers.ts';

export const USAGE = `usage: npm run bench -- [OPTION...]

  --rounds N       how often each case runs on each system; the first round is the cold one (${PLAN_OPTIONS.rounds.default})
  --mib N          the size of a stream in the groups bytes and latency (${PLAN_OPTIONS.mib.default})
  --scale X        multiplies the sizes in the groups one-mount and two-mounts (${PLAN_OPTIONS.scale.default})
  --seconds X      how long a timed case keeps making calls (${PLAN_OPTIONS.seconds.default})
  --rtt MS,MS      the delays of a round trip between mounts and servers (1,10; with --only or --no-write: 1);
                   all but the first get only a few cases, unless --only names them
  --mbit N         limits the link to so many Mbit/s in each direction; implies --no-write
  --only A,B       groups, or parts of the names of cases; implies --no-write
  --systems A,B    what runs beside ringfs with write-behind (all but moosefs-sync and squashed):
                   squashed (ringfs with the key of a machine; implies --no-write),
                   synchronous (the other mode of ringfs), ${Object.keys(PEERS).join(', ')}
  --other PATH     the ringfs command of another build, as one more system; may be repeated; no document shows it
  --directory DIR  where the systems keep their files during the run (/var/tmp)
  --json FILE      also save the raw results there, with the other builds
  --no-write       only print the tables, and leave the documents alone
  --render         write the documents from docs/reference/benchmarks.json, without measuring`;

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
  /** Keys of `PEERS`. */
  readonly peers: readonly string[];
  readonly hasSynchronous: boolean;
  readonly hasSquashed: boolean;
  readonly others: readonly string[];
  readonly directory: string;
  readonly json: string | undefined;
  readonly writes: boolean;
}

/** Throws if an option is wrong. */
export function optionsOf(args: string[]): Options | 'help' | 'render' {
  const { values } = parseArgs({
    args,
    options: {
      ...PLAN_OPTIONS,
      rtt: { type: 'string' },
      mbit: { type: 'string' },
      systems: { type: 'string', default: 'synchronous,moosefs,seaweedfs,juicefs,cephfs' },
      other: { type: 'string', multiple: true, default: [] },
      directory: { type: 'string', default: '/var/tmp' },
      json: { type: 'string' },
      'no-write': { type: 'boolean' },
      render: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help) return 'help';
  if (values.render) return 'render';
  const systems = [...new Set(values.systems.split(','))];
  const hasSquashed = systems.includes('squashed');
  const writes =
    !values['no-write'] && !hasSquashed && values.only === undefined && values.mbit === undefined;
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
  const unknown = peers.find((key) => !Object.hasOwn(PEERS, key));
  if (unknown !== undefined) throw new Error(`no system is named '${unknown}'; see --help`);
  const farPlan = planOf({ only: FAR_CASES.join(','), ...values });
  return {
    passes: [
      { ...planOf(values), rttMs, mbitPerS },
      ...farMs.map((ms) => ({ ...farPlan, rttMs: ms, mbitPerS })),
    ],
    peers,
    hasSynchronous: systems.includes('synchronous'),
    hasSquashed,
    others: values.other.map((command) => path.resolve(command)),
    directory: path.resolve(values.directory),
    json: values.json,
    writes,
  };
}
