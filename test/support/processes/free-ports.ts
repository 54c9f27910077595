/**
 * Ports for processes that a test starts. Such a port is unbound before the start, and during a
 * restart. So each test process claims a range, by listening on its first port until it exits.
 */
import { createServer, type Server } from 'node:net';
import { isPortFree } from '../../../src/admin/discovery/processes.ts';

const HOST = '127.0.0.1';
/** All ranges are below the ephemeral ports, which outgoing connections take. */
const FIRST_PORT = 12_000;
const RANGES = 100;
const PORTS_PER_RANGE = 200;

let claimed: Promise<number> | undefined;
let nextOffset = 1;

/** The first of `count` consecutive free ports. */
export async function freePorts(count: number): Promise<number> {
  claimed ??= claimRange();
  const range = await claimed;
  for (let tries = 0; tries < PORTS_PER_RANGE; tries++) {
    // Ports that an earlier call has returned may not be bound yet, so they are passed over.
    if (nextOffset + count > PORTS_PER_RANGE) nextOffset = 1;
    const base = range + nextOffset;
    nextOffset += count;
    const free = await Promise.all(Array.from({ length: count }, (_, i) => isPortFree(HOST, base + i)));
    if (free.every(Boolean)) return base;
  }
  throw new Error(`no ${count} free ports above ${range}`);
}

async function claimRange(): Promise<number> {
  for (let i = 0; i < RANGES; i++) {
    // Successive tests get different ranges, in case a client has outlived its test.
    const port = FIRST_PORT + ((process.pid + i) % RANGES) * PORTS_PER_RANGE;
    if ((await listenAt(port))?.unref()) return port;
  }
  throw new Error('all ranges of ports are claimed');
}

function listenAt(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolve(undefined));
    server.listen({ host: HOST, port }, () => resolve(server));
  });
}
