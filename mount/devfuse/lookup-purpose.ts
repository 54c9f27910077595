import { readFile } from 'node:fs/promises';
import type { Timers } from '../../src/ports/clock.ts';

/**
 * Why the kernel has sent a LOOKUP:
 *
 * - `check`: it checks a dentry that it has.
 * - `renameCheck`: the same for the source or the target of a rename.
 * - `rename`: it makes the dentry for such a name.
 * - `walk`: it makes any other dentry.
 */
export type LookupPurpose = 'check' | 'renameCheck' | 'rename' | 'walk';

/** A thread that has sent a request may need a moment to fall asleep. */
const POLLS_MAX = 200;
const POLL_MS = 1;

/**
 * The request does not tell its purpose, but the kernel stack of its thread does. Undefined without
 * CAP_SYS_ADMIN (proc_pid_stack(5)). Never rejects.
 */
export async function lookupPurpose(thread: number, timers: Timers): Promise<LookupPurpose | undefined> {
  for (let polls = 0; polls < POLLS_MAX; polls++) {
    const stack = await readFile(`/proc/${thread}/stack`, 'latin1').catch(() => undefined);
    if (stack === undefined) return undefined;
    const isOfRename = stack.includes('rename') && !stack.includes('link_path_walk');
    if (stack.includes('fuse_dentry_revalidate')) return isOfRename ? 'renameCheck' : 'check';
    if (stack.includes('fuse_lookup')) return isOfRename ? 'rename' : 'walk';
    await timers.sleep(POLL_MS);
  }
  return undefined;
}
