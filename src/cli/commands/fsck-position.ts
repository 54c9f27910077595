import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { FsckPosition, type PositionFile, type PositionOptions } from '../../admin/fsck/position.ts';
import { stampOf } from '../../core/namespace/identity.ts';
import { readCluster } from '../../core/namespace/read.ts';
import type { RowSource } from '../../core/namespace/types.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { rewriteFile } from '../../io/os/state-file.ts';
import { userStateFolder } from '../../io/os/state-folder.ts';
import type { Clock } from '../../ports/clock.ts';
import { warn } from '../../text/terminal-text.ts';

/** Each cluster has one file. A check goes on only in the same history of that cluster. */
export async function openPosition(
  { rows, clock }: { readonly rows: RowSource; readonly clock: Clock },
  options: PositionOptions,
): Promise<FsckPosition | undefined> {
  const row = await readCluster(rows).catch(() => undefined);
  // The check of the namespace reports a damaged row.
  if (row === undefined) return undefined;
  const { identity, epoch } = stampOf(row, options.index);
  const file = positionFile(path.join(userStateFolder(), 'fsck', hash('sha256', identity)), (problem) =>
    warn(`an interrupted check will begin anew, because its position cannot be kept: ${problem}`),
  );
  return new FsckPosition({ rows, clock, file }, { ...options, subject: `${epoch} ${options.subject}` });
}

/** A check goes on without a file that it cannot use. Only the first failed write is reported. */
export function positionFile(file: string, onUnwritable?: (problem: string) => void): PositionFile {
  let hasFailed = false;
  return {
    read: () => ifReadable(() => JSON.parse(readFileSync(file, 'utf8')) as unknown),
    write(content) {
      try {
        mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
        rewriteFile(file, JSON.stringify(content));
      } catch (error) {
        if (!hasFailed) onUnwritable?.((error as Error).message);
        hasFailed = true;
      }
    },
    remove: () => ifReadable(() => rmSync(file)),
  };
}
