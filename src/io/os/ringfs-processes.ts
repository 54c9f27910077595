import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { leadingOptions } from '../../base/leading-options.ts';
import { ifReadable } from './if-readable.ts';
import { threadStatus } from './thread-status.ts';

/** Finds ringfs processes of any release in /proc. Without /proc there are none. */

export interface RingfsProcess {
  readonly pid: number;
  readonly parent: number;
  readonly uid: number;
  /** What follows `ringfs` on the command line, with the name of the command first. */
  readonly args: readonly string[];
}

/** The entry points of all releases. A later release must be able to stop an earlier one. */
const ENTRY_POINT = /(^|\/)dist\/(src\/)?cli\/main\.js$/;
/** Options of node whose next word is a file, such as a tracing agent. */
const NAMES_A_FILE = /^(-r|--require|--import|--(experimental-)?loader|--env-file(-if-exists)?)$/;

/**
 * The arguments of ringfs, if node runs its entry point. `commandLine` is the content of
 * /proc/PID/cmdline.
 */
export function ringfsArguments(commandLine: string): readonly string[] | undefined {
  const [program = '', ...args] = commandLine.replace(/\0$/, '').split('\0');
  const isNode = /^node(js)?[-.\d]*$/.test(path.basename(program)) || program === process.execPath;
  const script = args.findIndex((arg, at) => !arg.startsWith('-') && !NAMES_A_FILE.test(args[at - 1] ?? ''));
  if (!isNode || !ENTRY_POINT.test(args[script] ?? '')) return undefined;
  const words = args.slice(script + 1);
  const options = words.splice(0, leadingOptions(words));
  return [...words, ...options];
}

export function ringfsProcesses(): RingfsProcess[] {
  const pids = ifReadable(() => readdirSync('/proc'))?.filter((name) => /^\d+$/.test(name)) ?? [];
  return pids.flatMap((pid) => ifReadable(() => describe(Number(pid))) ?? []);
}

function describe(pid: number): RingfsProcess | undefined {
  const args = ringfsArguments(readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
  if (args === undefined) return undefined;
  const status = threadStatus(pid);
  return status && { pid, parent: status.parent, uid: status.realUid, args };
}
