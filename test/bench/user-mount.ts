/**
 * Measures the mount of an ordinary user beside that of root, in turns. Each has its own cluster of
 * three servers. Then prints the requests that both mounts have answered. Needs root.
 *
 *     node dist/test/bench/user-mount.js [--with PROGRAM.mjs] [-- FLAGS of the benchmark]
 *
 * The benchmark is `compare.js --only one-mount`, or PROGRAM. It gets `user=DIR root=DIR`.
 *
 * The benchmark runs as root on both mounts, because it drops the caches of the kernel.
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { freePorts } from '../support/processes/free-ports.ts';
import { UserMachine } from '../support/processes/user-machine.ts';
import { printRow } from './systems.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { with: { type: 'string' } },
});
const flags = positionals.map((word) => `'${word}'`).join(' ');
const SIDES = ['user', 'root'] as const;
type Side = (typeof SIDES)[number];

/** Three servers, their metrics, and the metrics of the mount. */
const PORTS_PER_SIDE = 7;
const firstPort = await freePorts(2 * PORTS_PER_SIDE);
const portOf = (side: Side): number => firstPort + SIDES.indexOf(side) * PORTS_PER_SIDE;

async function requestCounts(side: Side): Promise<Map<string, number>> {
  const text = await (await fetch(`http://127.0.0.1:${portOf(side) + 6}/metrics`)).text();
  const lines = /^ringfs_fuse_request_duration_seconds_count\{.*operation="(\w+)".*\} (\d+)$/gm;
  return new Map([...text.matchAll(lines)].map(([, operation, count]) => [operation!, Number(count)]));
}

async function printRequests(): Promise<void> {
  const counts = await Promise.all(SIDES.map(requestCounts));
  printRow(['requests', ...SIDES]);
  printRow(['---', '---', '---']);
  for (const operation of new Set(counts.flatMap((side) => [...side.keys()]))) {
    printRow([operation, ...counts.map((side) => String(side.get(operation) ?? 0))]);
  }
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
  const program = values.with
    ? `'${path.resolve(values.with)}'`
    : '$CLONE/dist/test/bench/compare.js --only one-mount';
  const mounts = SIDES.map((side) => `${side}=${machine.home}/${side}/mnt`).join(' ');
  console.log(await machine.run('root', `node ${program} ${flags} ${mounts}`));
  await printRequests();
} finally {
  for (const side of SIDES) await machine.attempt(side, `ringfs down --data ${side}/data`);
  await machine.remove();
}
