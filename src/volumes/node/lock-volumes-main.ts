/**
 * A program that locks files for its parent: lock-volumes-main.js claim|keep FILE...
 *
 * Each file gets a shared lock of its open file description, and is then sent to a socket. The
 * sockets are the descriptors from 3 on. `claim` fails if any other lock exists. For each file, the
 * output has a line with `held`, `busy` or an error.
 */
import { constants, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { loadDescriptorCalls } from '../../../mount/descriptor-calls.ts';

const FIRST_SOCKET = 3;
/** The other pod of a node lets go of a volume within this time. */
const PATIENCE_MS = 2_000;
const POLL_MS = 200;

const [mode, ...files] = process.argv.slice(2);
const { tryRecordLock, send } = await loadDescriptorCalls();

async function lock(file: string, socket: number): Promise<'held' | 'busy'> {
  if (mode === 'claim') mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  const fd = openSync(file, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  const endMs = performance.now() + PATIENCE_MS;
  while (!tryRecordLock(fd, mode === 'claim' ? 'exclusive' : 'shared')) {
    if (performance.now() > endMs) return 'busy';
    await sleep(POLL_MS);
  }
  // Unlike flock(2), this conversion leaves no gap.
  if (mode === 'claim' && !tryRecordLock(fd, 'shared')) return 'busy';
  send(socket, fd);
  return 'held';
}

for (const [at, file] of files.entries()) {
  const result = await lock(file, FIRST_SOCKET + at).catch((error: Error) => error.message);
  process.stdout.write(`${result.replaceAll('\n', ' ')}\n`);
}
