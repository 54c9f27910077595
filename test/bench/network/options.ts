import path from 'node:path';
import { parseArgs } from 'node:util';
import { PLAN_OPTIONS, type Plan, planOf } from '../compare/plan.ts';
import type { LinkOptions } from './link.ts';
import { PEERS } from './systems/peers.ts';

export const USAGE = `usage: npm run bench -- [OPTION...]

  --rounds N       how often each case runs on each system (${PLAN_OPTIONS.rounds.default})
  --mib N          the size of a stream in the groups bytes and latency (${PLAN_OPTIONS.mib.default})
  --scale X        multiplies the sizes in the groups one-mount and two-mounts (${PLAN_OPTIONS.scale.default})
  --rtt MS         the delay of a round trip between mounts and servers (1)
  --mbit N         limits the link to so many Mbit/s in each direction; implies --no-write
  --only A,B       groups, or parts of the names of cases; implies --no-write
  --systems A,B    what runs beside ringfs (all but moosefs-sync):
                   ${Object.keys(PEERS).join(', ')}
  --other PATH     the ringfs command of another build, as one more system; no document shows it
  --directory DIR  where the systems keep their files during the run (/var/tmp)
  --json FILE      also save the raw results there, with the other build
  --no-write       only print the tables, and leave the documents alone
  --render         write the documents from docs/reference/benchmarks.json, without measuring`;

export interface Options extends Plan, LinkOptions {
  /** Keys of `PEERS`. */
  readonly peers: readonly string[];
  readonly other: string | undefined;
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
      rtt: { type: 'string', default: '1' },
      mbit: { type: 'string' },
      systems: { type: 'string', default: 'moosefs,seaweedfs,juicefs,cephfs' },
      other: { type: 'string' },
      directory: { type: 'string', default: '/var/tmp' },
      json: { type: 'string' },
      'no-write': { type: 'boolean' },
      render: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help) return 'help';
  if (values.render) return 'render';
  const rttMs = Number(values.rtt);
  if (!(rttMs >= 0 && rttMs <= 1000)) throw new Error('--rtt takes 0 to 1000 milliseconds');
  const mbitPerS = values.mbit === undefined ? undefined : Number(values.mbit);
  if (mbitPerS !== undefined && !(mbitPerS >= 1)) throw new Error('--mbit takes a number from 1 on');
  const peers = [...new Set(values.systems.split(','))].filter((key) => key !== 'ringfs');
  const unknown = peers.find((key) => !Object.hasOwn(PEERS, key));
  if (unknown !== undefined) throw new Error(`no system is named '${unknown}'; see --help`);
  return {
    ...planOf(values),
    rttMs,
    mbitPerS,
    peers,
    other: values.other && path.resolve(values.other),
    directory: path.resolve(values.directory),
    json: values.json,
    writes: !values['no-write'] && values.only === undefined && mbitPerS === undefined,
  };
}
