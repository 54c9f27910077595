/** Ends the processes and mounts that a failed or interrupted test has left in its sandbox. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { parseMountInfo } from '../../../mount/mount-point.ts';
import { ifReadable } from '../../../src/io/os/if-readable.ts';

/** A supervisor can start a process between the search and its own death. */
const KILL_ROUNDS_MAX = 10;
const UMOUNT_MS_MAX = 30_000;

const isIn = (folder: string, file: string): boolean => `${file}/`.startsWith(`${folder}/`);

/** Daemons leave their parent and their process group, but they keep TMPDIR. */
function processesIn(sandbox: string): number[] {
  const belongs = (pid: number): boolean =>
    readFileSync(`/proc/${pid}/environ`, 'utf8')
      .split('\0')
      .some((variable) => isIn(`TMPDIR=${sandbox}`, variable));
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && pid !== process.pid && ifReadable(() => belongs(pid)) === true);
}

/** The latest mount comes first. */
function mountsIn(sandbox: string): string[] {
  return parseMountInfo(readFileSync('/proc/self/mountinfo', 'utf8'))
    .map(({ mountPoint }) => mountPoint)
    .filter((mountPoint) => isIn(sandbox, mountPoint))
    .reverse();
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

export function endLeftovers(sandbox: string): void {
  assert.match(sandbox, /^\/.+\/.+/, 'a sandbox is a folder below a temporary directory');
  for (let round = 0; round < KILL_ROUNDS_MAX; round++) {
    const pids = processesIn(sandbox);
    if (pids.length === 0) break;
    pids.forEach(kill);
  }
  // With -f, the kernel also frees the programs that wait for a dead mount.
  const [program, flags] = process.geteuid?.() === 0 ? ['umount', '-icfl'] : ['fusermount3', '-uz'];
  for (const mountPoint of mountsIn(sandbox)) {
    spawnSync(program, [flags, mountPoint], { timeout: UMOUNT_MS_MAX });
  }
}

/** Throws if a mount stays, because its files may not be those of a test. */
export function removeSandbox(sandbox: string): void {
  endLeftovers(sandbox);
  assert.deepEqual(mountsIn(sandbox), [], `mounts stay in ${sandbox}`);
  // Tests make trees that are too deep for node:fs.
  const remove = (): boolean => spawnSync('rm', ['-rf', sandbox]).status === 0;
  if (remove()) return;
  spawnSync('chattr', ['-R', '-i', sandbox]);
  spawnSync('chmod', ['-R', 'u+rwX', sandbox]);
  remove();
}
