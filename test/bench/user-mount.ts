/**
 * Measures the mount of an ordinary user beside that of root, in turns. Each has its own cluster of
 * three servers. Then prints the requests that both mounts have answered. Needs root.
 *
 *     node dist/test/bench/user-mount.js [--rounds 3] [-- FLAGS of mount.js]
 *     node dist/test/bench/user-mount.js --with PROGRAM.mjs [-- FLAGS of it]
 *
 * PROGRAM is another benchmark. It gets `user=DIR root=DIR` and prints its own result.
 *
 * The benchmark runs as root on both mounts, because it drops the caches of the kernel.
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { freePorts } from '../support/processes/test-cluster.ts';
import { UserMachine } from '../support/processes/user-machine.ts';
import { percentile } from './bench-servers.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '3' }, with: { type: 'string' } },
});
const flags = positionals.map((word) => `'${word}'`).join(' ');
const SIDES = ['user', 'root'] as const;
type Side = (typeof SIDES)[number];
/** For each row, the figures of each side. */
type Table = Map<string, Record<Side, number[]>>;

/** Three servers, their metrics, and the metrics of the mount. */
const PORTS_PER_SIDE = 7;
const firstPort = await freePorts(2 * PORTS_PER_SIDE);
const portOf = (side: Side): number => firstPort + SIDES.indexOf(side) * PORTS_PER_SIDE;

function add(table: Table, row: string, side: Side, value: number): void {
  const figures = table.get(row) ?? { user: [], root: [] };
  figures[side].push(value);
  table.set(row, figures);
}

function print(heading: string, table: Table): void {
  const median = (figures: readonly number[]): number =>
    percentile(
      figures.toSorted((a, b) => a - b),
      0.5,
    );
  console.log(`| ${heading} | user | root | user/root |\n|---|---:|---:|---:|`);
  for (const [row, figures] of table) {
    const [user, root] = [median(figures.user), median(figures.root)];
    console.log(`| ${row} | ${Math.round(user)} | ${Math.round(root)} | ${(user / root).toFixed(2)} |`);
  }
}

async function measure(machine: UserMachine): Promise<Table> {
  const table: Table = new Map();
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const side of SIDES) {
      const output = await machine.run('root', `node $CLONE/dist/test/bench/mount.js ${side}/mnt ${flags}`);
      const { results } = JSON.parse(output) as { results: { name: string; unit: string; value: number }[] };
      for (const { name, unit, value } of results) add(table, `${name} (${unit})`, side, value);
    }
  }
  return table;
}

async function requests(): Promise<Table> {
  const table: Table = new Map();
  for (const side of SIDES) {
    const text = await (await fetch(`http://127.0.0.1:${portOf(side) + 6}/metrics`)).text();
    const counts = /^ringfs_fuse_request_duration_seconds_count\{.*operation="(\w+)".*\} (\d+)$/gm;
    for (const [, operation, count] of text.matchAll(counts)) add(table, operation!, side, Number(count));
  }
  return table;
}

const machine = await UserMachine.start();
try {
  await machine.run('root', 'echo user_allow_other >/etc/fuse.conf');
  for (const side of SIDES) {
    const ports = `--base-port ${portOf(side)} --metrics-base-port ${portOf(side) + 3}`;
    const up = `ringfs up --data ${side}/data --mount ${side}/mnt ${ports} -o allow_other --detach`;
    process.stderr.write(await machine.run(side, `mkdir -p ${side}/mnt; ${up}`));
  }
  // The kernel asks for the access list of a directory on the path, unless the caller owns it.
  await machine.run('root', 'chown 0:0 user/mnt');
  if (values.with === undefined) print('case', await measure(machine));
  else {
    const mounts = SIDES.map((side) => `${side}=${machine.home}/${side}/mnt`).join(' ');
    process.stdout.write(await machine.run('root', `node '${path.resolve(values.with)}' ${flags} ${mounts}`));
  }
  console.log();
  print('requests', await requests());
} finally {
  for (const side of SIDES) await machine.attempt(side, `ringfs down --data ${side}/data`);
  await machine.remove();
}
