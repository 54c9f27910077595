/**
 * Compares the ways into a cluster: the mount, the library, and the clients of HTTP, S3, Redis and
 * MCP. Each writes and reads new files, one after the other. A write ends when the data is durable.
 *
 * Prints milliseconds for each file, and the ratio to the mount. The protocols take turns, so a
 * busy machine slows down all of them. Their caches are as their users have them: a file that was
 * just written may be read from a cache.
 *
 *     node dist/test/bench/protocols.js [--rounds 5]
 */
import { randomBytes } from 'node:crypto';
import { parseArgs } from 'node:util';
import { READ_BYTES_MAX } from '../../src/protocols/mcp/limits.ts';
import { openProtocols, type Protocol } from '../support/processes/open-protocols.ts';
import { TestCluster } from '../support/processes/test-cluster.ts';
import { percentile, rounded } from './bench-servers.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
/** Size and number of the files in one round. */
const KINDS = [
  { label: '4 KiB', bytes: 4 * KIB, files: 100 },
  { label: '16 MiB', bytes: 16 * MIB, files: 4 },
] as const;
const { values } = parseArgs({ options: { rounds: { type: 'string', default: '5' } } });

const timed = async (work: () => Promise<unknown>): Promise<number> => {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
};

/** Each returns milliseconds. */
const ACTIONS = {
  write: (protocol: Protocol, name: string, bytes: number) => {
    const content = randomBytes(bytes);
    return timed(() => protocol.write(name, content));
  },
  read: (protocol: Protocol, name: string, bytes: number) =>
    timed(async () => {
      const { length } = await protocol.read(name);
      if (length !== bytes) throw new Error(`${length} bytes were read`);
    }),
};

/** Mean milliseconds for one file. */
async function measure(
  protocol: Protocol,
  act: typeof ACTIONS.read,
  { bytes, files }: (typeof KINDS)[number],
) {
  let sum = 0;
  for (let i = 0; i < files; i++) sum += await act(protocol, `${bytes}-${i}`, bytes);
  return sum / files;
}

const cluster = await TestCluster.start();
try {
  const { protocols, close } = await openProtocols(cluster);
  try {
    process.stdout.write('size    action  protocol     ms per file  to the mount\n');
    for (const kind of KINDS) {
      for (const [action, act] of Object.entries(ACTIONS)) {
        const used = Object.entries(protocols).filter(
          ([name]) => name !== 'mcp' || kind.bytes <= READ_BYTES_MAX,
        );
        const times = new Map<string, number[]>(used.map(([name]) => [name, []]));
        for (let round = 0; round < Number(values.rounds); round++) {
          for (const [name, protocol] of used) times.get(name)!.push(await measure(protocol, act, kind));
        }
        const medians = [...times].map(
          ([name, ms]) =>
            [
              name,
              percentile(
                ms.sort((a, b) => a - b),
                0.5,
              ),
            ] as const,
        );
        const mount = medians[0]![1];
        for (const [name, ms] of medians) {
          const cells = [
            kind.label.padEnd(8),
            action.padEnd(8),
            name.padEnd(9),
            String(rounded(ms)).padEnd(13),
          ];
          process.stdout.write(`${cells.join('')}${rounded(ms / mount)}\n`);
        }
      }
    }
  } finally {
    await close();
  }
} finally {
  await cluster.remove();
}
