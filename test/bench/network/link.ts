/**
 * The link between this process's network namespace and that of the servers. Neither namespace has
 * another device. The addresses are from 198.18.0.0/15, which RFC 2544 reserves for benchmarks.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { MIB } from '../../../src/base/limits.ts';
import type { Link } from '../compare/results.ts';
import { median } from '../systems.ts';
import { Side } from './side.ts';

const [NEAR_ADDRESS, FAR_ADDRESS] = ['198.18.0.1', '198.18.0.2'];
const [ECHO_PORT, SINK_PORT] = [7, 9];
/** A device drops packets beyond these, which wait for the relay. */
const QUEUE_PACKETS = '10000';

export const addAddress = (side: Side, address: string): Promise<void> =>
  side.run('ip', 'address', 'add', `${address}/15`, 'dev', 'link0');

export interface LinkOptions {
  readonly rttMs: number;
  readonly mbitPerS: number | undefined;
}

/** Returns the servers' end. */
export async function connect({ rttMs, mbitPerS }: LinkOptions, log: string): Promise<Side> {
  const [near, far] = [await Side.open([], log), await Side.open(['--net'], log)];
  const relay = spawn(
    process.execPath,
    [`${import.meta.dirname}/relay.js`, 'link0', 'link1', String(rttMs / 2)],
    { stdio: ['ignore', 'pipe', 'inherit'] },
  );
  relay.on('exit', () => {
    throw new Error('the relay has ended');
  });
  await once(relay.stdout, 'data');
  await near.run('ip', 'link', 'set', 'link1', 'netns', String(far.pid));
  await far.run('ip', 'link', 'set', 'link1', 'name', 'link0');
  for (const [side, address] of [
    [near, NEAR_ADDRESS],
    [far, FAR_ADDRESS],
  ] as const) {
    await addAddress(side, address);
    await side.run('ip', 'link', 'set', 'lo', 'up');
    await side.run('ip', 'link', 'set', 'link0', 'txqueuelen', QUEUE_PACKETS, 'up');
    if (mbitPerS === undefined) continue;
    const bucket = ['tbf', 'rate', `${mbitPerS}mbit`, 'burst', '256k', 'latency', '10ms'];
    await side.run('tc', 'qdisc', 'add', 'dev', 'link0', 'root', ...bucket);
  }
  return far;
}

export async function measureLink(far: Side, rttMs: number): Promise<Link> {
  const server = far.start(
    process.execPath,
    `${import.meta.dirname}/echo.js`,
    FAR_ADDRESS,
    String(ECHO_PORT),
    String(SINK_PORT),
  );
  await far.untilListening(FAR_ADDRESS, SINK_PORT);
  // A long round trip makes both measurements slow, so they shrink with it.
  const count = Math.ceil(512 / Math.max(1, rttMs));
  const link = { roundTripMs: await roundTripMs(count), mibPerS: await mibPerS(Math.max(64, count)) };
  server.kill();
  return link;
}

async function roundTripMs(count: number): Promise<number> {
  const socket = connectTcp({ host: FAR_ADDRESS, port: ECHO_PORT, noDelay: true });
  await once(socket, 'connect');
  const timesMs: number[] = [];
  while (timesMs.length < count) {
    const startMs = performance.now();
    socket.write('x');
    await once(socket, 'data');
    timesMs.push(performance.now() - startMs);
  }
  await once(socket.end(), 'close');
  return median(timesMs);
}

async function mibPerS(mib: number): Promise<number> {
  const socket = connectTcp({ host: FAR_ADDRESS, port: SINK_PORT }).resume();
  await once(socket, 'connect');
  const piece = Buffer.alloc(MIB);
  const startMs = performance.now();
  for (let i = 0; i < mib; i++) socket.write(piece);
  await once(socket.end(), 'close');
  return (1000 * mib) / (performance.now() - startMs);
}
