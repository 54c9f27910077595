/**
 * The CPU time that a server needs to apply a change and to write its rows to RocksDB, in
 * microseconds. All threads count. The commands are like those of a mount under a delegation. Each
 * round is printed; the first has cold code. Two builds that print the same hash wrote the same
 * rows.
 *
 *     node dist/test/bench/apply.js [--history on|off] [--files 5000] [--rounds 3]
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { ROOT_INO } from '../../src/base/ids.ts';
import { FORMAT_VERSION } from '../../src/core/namespace/cluster.ts';
import type { ApplyOutcome } from '../../src/core/namespace/types.ts';
import { Command, type Op } from '../../src/gen/ringfs/v1/namespace.ts';
import * as op from '../support/namespace/namespace-ops.ts';
import { ApplyRig } from './apply-rig.ts';
import { rounded } from './bench-servers.ts';

/** Between two writes of the state. A tick follows every fifth write. */
const FILES_PER_WRITE = 500;
const APPENDS_PER_WRITE = 50;
const WRITES_PER_TICK = 5;
const FILES_PER_BATCH = 100;
const FILE_BYTES = 4_096;

const { values } = parseArgs({
  options: {
    history: { type: 'string', default: 'on' },
    files: { type: 'string', default: '5000' },
    rounds: { type: 'string', default: '3' },
  },
});
const files = Number(values.files);
const keepSeconds = values.history === 'on' ? 86_400 : undefined;
const rig = await ApplyRig.open();
let index = 0;
let sequence = 0;
let writes = 0;
let cpuUs = 0;

const now = () => ({ sec: 1_800_000_000 + index, nsec: 123_456_789 });

async function counted<T>(work: () => Promise<T>): Promise<T> {
  const before = process.cpuUsage();
  const result = await work();
  const { user, system } = process.cpuUsage(before);
  cpuUs += user + system;
  return result;
}

async function apply(body: Command['body']): Promise<ApplyOutcome> {
  const data = Command.encode({ body }).finish();
  const { outcome } = await counted(() => rig.apply(++index, data));
  const answer = outcome.result.body;
  assert(answer?.$case === 'ok' || (answer?.$case === 'batch' && answer.value.failures.length === 0));
  return outcome;
}

async function tick(): Promise<void> {
  await apply({ $case: 'tick', value: { time: now(), elapsedMs: index, quietIndex: 0, quietSince: now() } });
}

async function write(): Promise<void> {
  if (keepSeconds !== undefined && ++writes % WRITES_PER_TICK === 0) await tick();
  await counted(() => rig.write());
}

const cluster = { clusterId: 'bench', replicas: 1, formatVersion: FORMAT_VERSION, keepSeconds };
await apply({ $case: 'initCluster', value: { ...cluster, time: now() } });
const opened = { nonce: new Uint8Array(16), client: 'bench', time: now() };
const session = (await apply({ $case: 'openSession', value: opened })).value;
const reliesOn = (await apply({ $case: 'delegate', value: { session, inos: [ROOT_INO] } })).granted!;
let { next: nextIno, end: inosEnd } = reliesOn.inos!;
await tick();

async function takeIno(): Promise<number> {
  if (nextIno === inosEnd - 2 * FILES_PER_BATCH) {
    const { granted } = await apply({ $case: 'delegate', value: { session, inos: [] } });
    ({ next: nextIno, end: inosEnd } = granted!.inos!);
  }
  return nextIno++;
}

async function batch(changes: readonly Op[]): Promise<void> {
  const numbers = { session, sequence: ++sequence, ackedBelow: sequence, after: sequence - 1 };
  const each = changes.map((change) => ({ time: now(), ops: [change], uid: 1000 }));
  const value = { ...numbers, reliesOn: [...reliesOn.delegations], changes: each, giveBack: [] };
  await apply({ $case: 'batch', value });
}

/** Returns the microseconds for each of `count` steps. */
async function usOf(count: number, step: (at: number) => Promise<void>, perWrite: number): Promise<number> {
  cpuUs = 0;
  for (let at = 0; at < count; at++) {
    await step(at);
    if ((at + 1) % perWrite === 0 || at + 1 === count) await write();
  }
  return cpuUs / count;
}

async function usPerFile(send: (numbers: number[]) => Promise<unknown>): Promise<number> {
  const numbers = (at: number) => Array.from({ length: FILES_PER_BATCH }, (_, i) => at * FILES_PER_BATCH + i);
  const step = async (at: number): Promise<void> => void (await send(numbers(at)));
  return rounded(
    (await usOf(files / FILES_PER_BATCH, step, FILES_PER_WRITE / FILES_PER_BATCH)) / FILES_PER_BATCH,
    1,
  );
}

async function round(name: string): Promise<object> {
  const inos: number[] = [];
  const make = (file: string, ino: number): Op => op.makeNode(ROOT_INO, file, op.REG | 0o644, { ino });
  const create = await usPerFile(async (numbers) => {
    for (const i of numbers) inos[i] = await takeIno();
    const pack = (i: number) =>
      op.packed(
        0,
        FILE_BYTES,
        `${name}${numbers[0]}`,
        (i - numbers[0]!) * FILE_BYTES,
        FILES_PER_BATCH * FILE_BYTES,
      );
    await batch(numbers.flatMap((i) => [make(`${name}-${i}`, inos[i]!), op.write(inos[i]!, [pack(i)])]));
  });
  const rename = await usPerFile((numbers) =>
    batch(numbers.map((i) => op.rename(ROOT_INO, `${name}-${i}`, ROOT_INO, `${name}+${i}`))),
  );
  const unlink = await usPerFile((numbers) => batch(numbers.map((i) => op.unlink(ROOT_INO, `${name}+${i}`))));
  const reap = await usPerFile((numbers) =>
    apply({
      $case: 'reapOrphans',
      value: { inos: numbers.map((i) => inos[i]!), chunksMax: FILES_PER_BATCH },
    }),
  );
  const log = await takeIno();
  await batch([make(name, log)]);
  const bytes = new Uint8Array(512);
  // A mount moves the inline bytes of a log to a block when they are many.
  const moved = (at: number): Op => op.write(log, [op.block((at - 127) * 512, 128 * 512, `${name}:${at}`)]);
  const appendOne = (at: number) =>
    batch([at % 128 === 127 ? moved(at) : op.write(log, [op.inline(at * 512, bytes)])]);
  const append = rounded(await usOf(files / 2, appendOne, APPENDS_PER_WRITE), 1);
  return { create, rename, unlink, reap, append, hash: rig.hash };
}

try {
  for (let at = 1; at <= Number(values.rounds); at++) {
    process.stdout.write(`${JSON.stringify(await round(`round${at}`))}\n`);
  }
} finally {
  await rig.close();
}
