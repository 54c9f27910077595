import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { MIB } from '../../../src/base/limits.ts';
import { callAdmin } from '../../../src/io/grpc/admin-client.ts';
import { metaConnector } from '../../../src/io/grpc/connectors.ts';
import type { BenchServers } from '../bench-servers.ts';
import { fill } from './fill.ts';

const PING_MS = 250;
const PATIENT = { silenceMs: 120_000 };

/** A session without a cache. It pings and confirms recalls, as a mount does. */
async function lightSession(address: string, client: string) {
  const connection = await metaConnector().connect(address, {
    connectTimeoutMs: PATIENT.silenceMs,
    onPush: ({ $case, value }) => {
      if ($case === 'recall') connection.send({ $case: 'recallAck', value: { recallId: value.recallId } });
    },
  });
  const hello = { session: 0, nonce: randomBytes(16), client, clusterId: '', observer: false, levelMax: 7 };
  await connection.call({ $case: 'hello', value: hello }, PATIENT);
  const ping = () => connection.call({ $case: 'ping', value: {} }, PATIENT);
  await ping();
  void (async () => {
    while (connection.open) await Promise.all([ping().catch(() => undefined), sleep(PING_MS)]);
  })();
  return connection;
}

/** Each session lists all files with their attributes, and keeps its leases. */
export async function readers(servers: BenchServers, files: number, sessions: number): Promise<object> {
  const address = servers.addresses[0]!;
  const directories = await fill(servers.client('bench', 120_000), files);
  const connections = [];
  const rssMiB: number[] = [];
  let leased = 0;
  for (let at = 0; at < sessions; at++) {
    const connection = await lightSession(address, `reader ${at}`);
    connections.push(connection);
    for (const ino of directories) {
      const value = { ino, after: new Uint8Array(), limit: 1024, withAttrs: true };
      const reply = await connection.call({ $case: 'readDir', value }, PATIENT);
      if (reply.$case !== 'readDir') throw new Error(JSON.stringify(reply));
      if (reply.value.leased) leased += reply.value.entries.length;
    }
    rssMiB.push(Math.round((await callAdmin(address, 'status', {}, 30_000)).rssBytes / MIB));
  }
  for (const connection of connections) connection.close();
  const byQuarter = [1, 2, 3, 4].map((quarter) => rssMiB[Math.ceil((sessions * quarter) / 4) - 1]);
  return { files, sessions, leased, highestRssMiB: Math.max(...rssMiB), rssMiBByQuarter: byQuarter };
}
