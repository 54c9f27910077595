import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { equalBytes } from '../base/bytes.ts';
import { CLUSTER_KEY } from '../core/namespace/keys.ts';
import type { SnapshotPart } from '../gen/ringfs/v1/raft.ts';
import { ClusterRow } from '../gen/ringfs/v1/rows.ts';
import { CliError } from '../text/cli-error.ts';

/** Recognises what only `ringfs migrate` reads. All other commands refuse it with these errors. */

export const OLD_RELEASE = 'RingFS 0.1.0 (commit bfeb8cb)';
export const IDENTITY_FILE = 'ringfs.json';
/** `format` of ringfs.json in the old release. No later format may have this number. */
export const OLD_IDENTITY_FORMAT = 2;
export const OLD_ROWS_FORMAT = 1;

/**
 * What ringfs.json says about a directory.
 * - `old`: the old release wrote it.
 * - `switching`: the new data is verified, and is being renamed to its place.
 * - `copying`: it is the unfinished target of `--to`.
 * - `other`: the file is missing, unreadable, or of a later release.
 */
export type DirectoryKind = 'old' | 'switching' | 'copying' | 'other';

export function kindOf(dir: string): DirectoryKind {
  let found: { format?: unknown; instanceId?: unknown; checksum?: unknown; migration?: unknown } | null;
  try {
    found = JSON.parse(readFileSync(path.join(dir, IDENTITY_FILE), 'utf8'));
  } catch {
    return 'other';
  }
  if (found?.migration === 'switching' || found?.migration === 'copying') return found.migration;
  // The old release also ran on files of format 1 that had only the two names.
  const onlyNames = found?.format === 1 && found.instanceId === undefined && found.checksum === undefined;
  return found?.format === OLD_IDENTITY_FORMAT || onlyNames ? 'old' : 'other';
}

/** The directory of `ringfs up` that `serverDir` lies in. Undefined for a server of its own. */
export function clusterDirectoryOf(serverDir: string): string | undefined {
  const parent = path.dirname(serverDir);
  return /^s\d+$/.test(path.basename(serverDir)) && existsSync(path.join(parent, 'cluster.json'))
    ? parent
    : undefined;
}

/** Why the data directory of a server cannot be used yet. Undefined if it needs no migration. */
export function migrationRefusal(serverDir: string): CliError | undefined {
  const cluster = clusterDirectoryOf(serverDir);
  const data = cluster ?? serverDir;
  const command = `ringfs migrate --data ${data}`;
  switch (kindOf(serverDir)) {
    case 'old':
      return new CliError(
        `${data} has the format of ${OLD_RELEASE}, and must be converted once`,
        cluster === undefined
          ? `stop all servers of the cluster, then run: ${command}`
          : `run: ringfs down --data ${data} && ${command}`,
      );
    case 'switching':
      return new CliError(`the migration of ${data} was interrupted`, `finish it: ${command}`);
    case 'copying':
      return new CliError(
        `${data} is the target of a migration that was interrupted`,
        `run it again: ringfs migrate --data OLD --to ${data}`,
      );
    case 'other':
      return undefined;
  }
}

/** The same for the directory of `ringfs up`. */
export function clusterRefusal(
  data: string,
  servers: readonly { readonly id: string }[],
): CliError | undefined {
  return servers.map(({ id }) => migrationRefusal(path.join(data, id))).find((refusal) => refusal);
}

/** The format of the rows of a dump, if this part has the cluster row. That is the first row. */
export function rowsFormatIn({ body }: SnapshotPart): number | undefined {
  if (body?.$case !== 'rows') return undefined;
  const [key, value] = [body.value.keys[0], body.value.values[0]];
  if (key === undefined || value === undefined || !equalBytes(key, CLUSTER_KEY)) return undefined;
  return ClusterRow.decode(value).formatVersion;
}

/** Passes the parts of a dump on. Throws CliError if the old release wrote it. */
export async function* refusingOldDump(
  file: string,
  parts: AsyncIterable<SnapshotPart>,
): AsyncIterableIterator<SnapshotPart> {
  for await (const part of parts) {
    if (rowsFormatIn(part) === OLD_ROWS_FORMAT) {
      throw new CliError(
        `the dump has the format of ${OLD_RELEASE}, and must be converted once`,
        `run: ringfs migrate --dump ${file} --out NEW_DUMP --data DIR, where DIR has the blocks`,
      );
    }
    yield part;
  }
}
