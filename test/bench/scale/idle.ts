import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetaObserver } from '../../../src/client/meta/meta-observer.ts';
import { LEVEL_MAX } from '../../../src/core/namespace/level.ts';
import { callAdmin } from '../../../src/io/grpc/admin-client.ts';
import { metaConnector } from '../../../src/io/grpc/connectors.ts';
import { systemRandom } from '../../../src/io/os/system-random.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';
import { type BenchServers, cpuSecondsOf, rounded } from '../bench-servers.ts';

const SETTLE_MS = 20_000;
const IDLE_SECONDS = 20;
const REPORT_MS = 1_000;
const TIB = 2 ** 40;
/** Sessions begin at this pace, so that few are awake at a time. */
const SESSION_PAUSE_MS = 10;

/** A server takes only so many connections from one address. */
function spreadOverLoopback(): void {
  const { connect } = net;
  let count = 0;
  net.connect = ((options: net.TcpNetConnectOpts, onConnect: () => void) =>
    connect({ ...options, localAddress: `127.0.0.${2 + (count++ % 200)}` }, onConnect)) as typeof connect;
}

/** Reports as a block node does, until the signal. Its usage grows by 1 MB a second. */
async function simulatedNode(address: string, at: number, signal: AbortSignal, onReport: () => void) {
  const id = `n${at}`;
  const parts = { timers: new SystemTimers(), random: systemRandom, logger: new RecordingLogger() };
  const options = { addresses: [address], name: id, clusterId: '' };
  const observer = new MetaObserver({ connector: metaConnector(), ...parts }, options);
  const node = { id, address: `127.0.0.1:${40_000 + at}`, capacityBytes: 3 * TIB, virtualNodes: 32 };
  const details = { holdsBlocks: false, levelMax: LEVEL_MAX, startId: 1 };
  for (let usedBytes = TIB; !signal.aborted; usedBytes += 1e6) {
    await observer.report({ ...node, usedBytes }, details).then(onReport, () => undefined);
    await sleep(REPORT_MS);
  }
  observer.close();
}

/**
 * The share of a core that the leader needs for idle mounts, and for the reports of block nodes.
 */
export async function idle(servers: BenchServers, sessions: number, nodes: number): Promise<object> {
  spreadOverLoopback();
  const address = servers.addresses[0]!;
  const first = servers.client('bench', 120_000);
  await first.statfs();
  const stop = new AbortController();
  const reporting = [];
  let reports = 0;
  for (let at = 0; at < nodes; at++) {
    reporting.push(simulatedNode(address, at, stop.signal, () => reports++));
    await sleep(SESSION_PAUSE_MS);
  }
  const clients = [];
  for (let at = 0; at < sessions; at++) {
    clients.push(servers.client(`idle ${at}`, 120_000, true));
    await sleep(SESSION_PAUSE_MS);
  }
  await sleep(SETTLE_MS);
  const { pid } = await callAdmin(address, 'status', {}, 30_000);
  const before = { seconds: cpuSecondsOf(pid), reports, atMs: performance.now() };
  await sleep(IDLE_SECONDS * 1000);
  const seconds = (performance.now() - before.atMs) / 1000;
  const result = {
    sessions,
    nodes,
    cores: rounded((cpuSecondsOf(pid) - before.seconds) / seconds),
    reportsPerSecond: Math.round((reports - before.reports) / seconds),
    connected: clients.filter((client) => client.stats().leader !== undefined).length,
    nodesAlive: (await first.blockNodes()).filter(({ alive }) => alive).length,
  };
  stop.abort();
  await Promise.all(reporting);
  return result;
}
