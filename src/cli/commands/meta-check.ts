import { tmpdir } from 'node:os';
import { FINDINGS_TOLD_MAX } from '../../base/limits.ts';
import type { Finding, OnFinding } from '../../core/namespace/check/finding.ts';
import { checkDump, checkServer, type Report } from '../../daemon/maintenance/check.ts';
import { withScratch } from '../../daemon/maintenance/scratch.ts';
import { withAdvice } from '../../daemon/maintenance/stopped-server.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { numbered, printJson } from '../../text/output.ts';
import type { CheckFlags } from '../definitions/meta.ts';

/**
 * Checks the metadata of a stopped server, or of a dump. Throws CliError, also if it finds
 * something.
 */
export async function runMetaCheck(flags: CheckFlags): Promise<void> {
  if ((flags.data === undefined) === (flags.dump === undefined)) {
    throw usageError('there must be either --data DIR or --dump FILE', 'see: ringfs meta check --help');
  }
  const told: Finding[] = [];
  let count = 0;
  const onFinding: OnFinding = (finding) => {
    if (count++ < FINDINGS_TOLD_MAX) told.push(finding);
  };
  const report = await withAdvice(() =>
    withScratch(flags.scratch ?? tmpdir(), (folder) =>
      flags.dump === undefined
        ? checkServer(flags.data ?? '', folder, onFinding)
        : checkDump(flags.dump, folder, onFinding),
    ),
  );
  print(report, told, count, flags.json === true);
  if (count > 0) {
    throw new CliError(
      `${numbered(count, 'finding')} in ${report.what}`,
      'do not repair metadata by hand: restore a dump, or copy the data of a good server',
    );
  }
}

function print(
  { what, index, namespace, log }: Report,
  told: readonly Finding[],
  count: number,
  json: boolean,
): void {
  if (json) {
    printJson({ checked: what, index, findingCount: count, findings: told, namespace, log });
    return;
  }
  for (const { check, detail, ino, session, block } of told) {
    const where = [
      ino === undefined ? '' : ` inode ${ino}`,
      session === undefined ? '' : ` session ${session}`,
      block === undefined ? '' : ` block ${block}`,
    ].join('');
    process.stdout.write(`${check}:${where}${where === '' ? '' : ':'} ${detail}\n`);
  }
  if (count > told.length) process.stdout.write(`... and ${count - told.length} more\n`);
  if (namespace !== undefined) {
    const { inodes, directories, entries, orphans, blocks, sessions, unknownTables } = namespace;
    process.stdout.write(
      `${what} as of index ${index}: ${numbered(inodes, 'inode')}, ${directories} of them directories, ${numbered(entries, 'entry', 'entries')}, ` +
        `${numbered(orphans, 'orphan')}, ${numbered(blocks, 'block')}, ${numbered(sessions, 'session')}\n`,
    );
    if (unknownTables.length > 0) {
      const names = unknownTables.map((table) => table.toString(16)).join(', ');
      process.stdout.write(`not checked, because this version does not know them: tables ${names}\n`);
    }
  }
  if (log !== undefined) {
    const { start, last, hardState } = log;
    process.stdout.write(
      `log: entries ${start + 1} to ${last}, committed ${hardState?.commit ?? 0}, term ${hardState?.term ?? 0}\n`,
    );
  }
  if (count === 0) process.stdout.write('no contradictions found\n');
}
