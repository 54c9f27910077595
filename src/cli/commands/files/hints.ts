import type { FileFlags } from '../../../admin/file-session.ts';
import { dryRunJson } from '../../../text/dry-run.ts';
import { printJson } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';

export const PATHS = 'paths begin at the root of the RingFS tree; see: ringfs ls /';
export const NEEDS_KEY =
  'this needs the key of the cluster; run it as root on a server, or name its file with --key';

/** Prints the result of a command, as JSON or as one line. */
export function report(flags: FileFlags, json: object, line: string): void {
  if (flags.json === true) printJson({ ...json, ...dryRunJson(flags) });
  else process.stdout.write(`${printable(line)}\n`);
}
