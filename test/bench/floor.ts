/**
 * What this machine allows for two durable copies. A client and two nodes in a chain do only the
 * work that RingFS cannot avoid: TLS, the hashes, the writes and their syncs. There is no FUSE, no
 * gRPC, no Raft and no index.
 *
 *     node dist/test/bench/floor.js [folder]
 */
import { execFileSync, fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, open, rm } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { forEachLimited } from '../../src/base/async.ts';
import { hashBlock } from '../../src/hash/block-hash.ts';
import { ClusterKey, formatClusterKey, SECRET_BYTES } from '../../src/io/tls/cluster-key.ts';

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;

interface Load {
  readonly bytes: number;
  readonly count: number;
  readonly inFlight: number;
}
const STREAM: Load = { bytes: 4 * MIB, count: 128, inFlight: 6 };
const APPENDS: Load = { bytes: 512, count: 2000, inFlight: 1 };

interface NodeTask {
  readonly file: string;
  readonly messageBytes: number;
  readonly nextPort: number | undefined;
}

/** Sends messages to a node. It answers each with one byte. */
function senderTo(port: number): (message: Uint8Array) => Promise<void> {
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }).setNoDelay();
  const waiting: (() => void)[] = [];
  socket.on('data', (answers: Buffer) => {
    for (const resolve of waiting.splice(0, answers.length)) resolve();
  });
  return (message) => {
    socket.write(message);
    return new Promise((resolve) => waiting.push(resolve));
  };
}

function receive(socket: TLSSocket, messageBytes: number, onMessage: (message: Buffer) => void): void {
  let message = Buffer.allocUnsafe(messageBytes);
  let filled = 0;
  socket.on('data', (piece: Buffer) => {
    for (let at = 0; at < piece.length; ) {
      const copied = piece.copy(message, filled, at);
      at += copied;
      filled += copied;
      if (filled < messageBytes) return;
      onMessage(message);
      message = Buffer.allocUnsafe(messageBytes);
      filled = 0;
    }
  });
}

async function serve({ file, messageBytes, nextPort }: NodeTask): Promise<void> {
  const key = ClusterKey.parse(formatClusterKey(randomBytes(SECRET_BYTES)));
  const identity = key.issue({ role: 'server', name: 'floor', keyId: '' }, Date.now(), Date.now() + DAY_MS);
  const handle = await open(file, 'w');
  const forward = nextPort === undefined ? undefined : senderTo(nextPort);
  let offset = 0;
  const server = createServer({ key: identity.privateKey, cert: identity.certificates }, (socket) => {
    receive(socket.setNoDelay(), messageBytes, (message) => {
      hashBlock(message);
      const stored = handle.write(message, 0, messageBytes, offset).then(() => handle.datasync());
      offset += messageBytes;
      void Promise.all([stored, forward?.(message)]).then(() => socket.write('.'));
    });
  });
  server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port));
  process.on('disconnect', () => process.exit());
}

async function perSecond(
  { count, inFlight }: Load,
  work: (index: number) => Promise<unknown>,
): Promise<number> {
  const startMs = performance.now();
  await forEachLimited([...new Array(count).keys()], inFlight, async (index) => void (await work(index)));
  return (count * 1000) / (performance.now() - startMs);
}

async function throughChain(files: readonly string[], load: Load): Promise<number> {
  let nextPort: number | undefined;
  const nodes = [];
  for (const file of files) {
    const task: NodeTask = { file, messageBytes: load.bytes, nextPort };
    const node = fork(process.argv[1]!, [JSON.stringify(task)]);
    nodes.push(node);
    [nextPort] = (await once(node, 'message')) as [number];
  }
  const send = senderTo(nextPort!);
  const data = randomBytes(load.bytes);
  const rate = await perSecond(load, () => send(hashBlock(data).data));
  for (const node of nodes) node.disconnect();
  return rate;
}

/** Only the writes and syncs, in this process. */
async function toDisk(files: readonly string[], load: Load): Promise<number> {
  const handles = await Promise.all(files.map((file) => open(file, 'w')));
  const data = randomBytes(load.bytes);
  const rate = await perSecond(load, (index) =>
    Promise.all(
      handles.map((to) => to.write(data, 0, data.length, index * data.length).then(() => to.datasync())),
    ),
  );
  for (const handle of handles) await handle.close();
  return rate;
}

async function coldRead(file: string, check: (data: Uint8Array) => unknown): Promise<number> {
  execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none']);
  const handle = await open(file);
  const { bytes } = STREAM;
  const rate = await perSecond(STREAM, async (index) =>
    check((await handle.read(Buffer.allocUnsafe(bytes), 0, bytes, index * bytes)).buffer),
  );
  await handle.close();
  return rate;
}

async function measure(parent: string): Promise<void> {
  const directory = await mkdtemp(join(parent, 'bench-floor-'));
  const copies = (name: string) => [join(directory, `${name}1`), join(directory, `${name}2`)] as const;
  const mib = (blocks: number): number => Math.round((blocks * STREAM.bytes) / MIB);
  try {
    const results = {
      writeMiBPerS: {
        disk: mib(await toDisk(copies('a'), STREAM)),
        floor: mib(await throughChain(copies('b'), STREAM)),
      },
      readMiBPerS: {
        disk: mib(await coldRead(copies('b')[0], () => {})),
        floor: mib(await coldRead(copies('b')[1], hashBlock)),
      },
      appendsPerS: {
        disk: Math.round(await toDisk(copies('c'), APPENDS)),
        floor: Math.round(await throughChain(copies('d'), APPENDS)),
      },
    };
    process.stdout.write(`${JSON.stringify(results)}\n`);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

if (process.send === undefined) await measure(process.argv[2] ?? tmpdir());
else await serve(JSON.parse(process.argv[2]!) as NodeTask);
