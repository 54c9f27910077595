/**
 * The speed of the coder, and a code on a real cluster: its space, reads with and without failed
 * nodes, and what is rebuilt while a node is away. Prints JSON.
 *
 *     node dist/test/bench/tiers.js [--code 8+3] [--mib 256] [--away-seconds 300]
 */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { positionsBelow } from '../../src/content/erasure/fragments.ts';
import { derivePieces } from '../../src/content/erasure/reed-solomon.ts';
import { connect } from '../../src/library/index.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';
import { rounded } from './bench-servers.ts';

const MIB = 2 ** 20;
const { values } = parseArgs({
  options: {
    code: { type: 'string', default: '8+3' },
    mib: { type: 'string', default: '256' },
    'away-seconds': { type: 'string', default: '300' },
  },
});
const [data, parity] = values.code.split('+').map(Number) as [number, number];
const content = randomBytes(Number(values.mib) * MIB);
const print = (figures: object): boolean => process.stdout.write(`${JSON.stringify(figures)}\n`);

function coderMibPerS(): number {
  const pieces = new Map(positionsBelow(data).map((at) => [at, randomBytes((4 * MIB) / data)]));
  const startMs = performance.now();
  for (let block = 0; block < 256; block++) derivePieces(pieces, positionsBelow(data + parity));
  return Math.round((1_024 * 1_000) / (performance.now() - startMs));
}

const loopbackBytes = (): number => Number(readFileSync('/sys/class/net/lo/statistics/rx_bytes', 'utf8'));

/** The median of five new clients, and the bytes that all processes send for each byte read. */
async function reads(addresses: readonly string[]): Promise<{ mibPerS: number; sentPerContent: number }> {
  const speeds: number[] = [];
  const sentBefore = loopbackBytes();
  while (speeds.length < 5) {
    const fs = await connect({ servers: addresses });
    const startMs = performance.now();
    const read = await fs.readFile('/file');
    speeds.push(Math.round((1_000 * content.length) / MIB / (performance.now() - startMs)));
    assert.ok(content.equals(read));
    await fs.close();
  }
  const sentPerContent = rounded((loopbackBytes() - sentBefore) / speeds.length / content.length, 2);
  return { mibPerS: speeds.sort((a, b) => a - b)[2]!, sentPerContent };
}

print({ coderMibPerS: coderMibPerS() });
// All nodes share this machine. At the default rate they would overload it, and time out.
process.env['RINGFS_REPAIR_RATE'] ??= '512K';
const cluster = await TestCluster.start('--mode', 'replicated', '--nodes', `${data + parity + 1}`);
try {
  const addresses = cluster.addresses.slice(0, 1);
  const healthy = () =>
    until('all servers are healthy', async () => {
      const status = await cluster.status();
      return status.health === 'ok' && status;
    });
  const { servers } = await healthy();
  const signal = (count: number, name: string): void => {
    for (const { pid } of servers.slice(-count)) process.kill(pid!, name);
  };
  const total = async (field: string): Promise<number> => {
    const status = await succeeds('status', '--json', '--data', cluster.data).catch(
      (error: Error) => error.message,
    );
    return [...status.matchAll(new RegExp(`"${field}": *(\\d+)`, 'g'))].reduce(
      (sum, [, count]) => sum + Number(count),
      0,
    );
  };
  const fs = await connect({ servers: addresses });
  await fs.write('/file', content);
  await fs.close();
  print({ copies: await reads(addresses) });
  const startMs = performance.now();
  await succeeds('tier', 'add', 'cold', '--code', values.code, '--after', '0', '--data', cluster.data);
  await until('all copies are gone', async () =>
    (await cluster.status()).servers.every(({ ring }) => ring?.blocks === 0),
  );
  const onDisk = Number.parseInt(await shAsync(`du -scB1 ${cluster.data}/*/block/fragments | tail -1`), 10);
  print({
    convertedInS: Math.round((performance.now() - startMs) / 1_000),
    diskPerContent: rounded(onDisk / content.length, 3),
  });
  print({ code: await reads(addresses) });
  signal(1, 'SIGSTOP');
  await sleep(Number(values['away-seconds']) * 1_000);
  signal(1, 'SIGCONT');
  await healthy();
  print({ awaySeconds: Number(values['away-seconds']), rebuilt: await total('rebuilt') });
  // `ringfs up` would start a killed server again.
  signal(parity, 'SIGSTOP');
  try {
    await sleep(15_000);
    print({ nodesOff: parity, code: await reads(addresses) });
  } finally {
    signal(parity, 'SIGCONT');
  }
} finally {
  await cluster.remove();
}
