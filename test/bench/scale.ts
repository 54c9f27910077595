/**
 * Drives a real leader to the limits of its design. Prints JSON.
 *
 *     node dist/test/bench/scale.js follower [--files 200000] [--log-mb-per-second 5]
 *     node dist/test/bench/scale.js readers  [--files 100000] [--sessions 500]
 *     node dist/test/bench/scale.js idle     [--sessions 5000] [--nodes 1000]
 *
 * `--ringfs PATH` runs the servers of another build.
 */
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { BenchServers } from './bench-servers.ts';
import { follower } from './scale/follower.ts';
import { idle } from './scale/idle.ts';
import { readers } from './scale/readers.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    files: { type: 'string' },
    sessions: { type: 'string' },
    nodes: { type: 'string', default: '1000' },
    'log-mb-per-second': { type: 'string', default: '5' },
    'base-port': { type: 'string', default: '33400' },
    directory: { type: 'string', default: tmpdir() },
    ringfs: { type: 'string' },
  },
});
const { directory, ringfs } = values;
const files = (otherwise: number): number => Number(values.files ?? otherwise);
const sessions = (otherwise: number): number => Number(values.sessions ?? otherwise);
const CASES: Record<string, (servers: BenchServers) => Promise<object>> = {
  follower: (servers) => follower(servers, files(200_000), Number(values['log-mb-per-second']) * 1e6),
  readers: (servers) => readers(servers, files(100_000), sessions(500)),
  idle: (servers) => idle(servers, sessions(5_000), Number(values.nodes)),
};
const [name = ''] = positionals;
const run = CASES[name];
if (run === undefined) throw new Error(`name one of: ${Object.keys(CASES).join(', ')}`);

const count = name === 'follower' ? 3 : 1;
const servers = new BenchServers({ count, basePort: Number(values['base-port']), directory, ringfs });
const alive = setInterval(() => undefined, 60_000);
try {
  servers.startAll();
  console.log(JSON.stringify(await run(servers), null, 2));
} finally {
  await servers.close();
  clearInterval(alive);
}
