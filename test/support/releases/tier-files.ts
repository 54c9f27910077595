import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { Readable } from 'node:stream';
import { decodeDump } from '../../../src/server/meta/maintenance/dump-format.ts';
import { copyRows, readDumpHeader } from '../../../src/server/meta/maintenance/load-dump.ts';
import { NamespaceMachine } from '../namespace/namespace-machine.ts';
import { MemoryObjectStore } from '../objects/memory-object-store.ts';
import { FIXTURES, type Release } from './fixtures.ts';

/** A bucket, a source and its standby, as a release has written them. See make-tiers.sh. */

const archiveOf = (release: Release): string => path.join(FIXTURES, `${release}.tiers.tar.gz`);

export const releasedFile = (release: Release, name: string): Uint8Array =>
  new Uint8Array(execFileSync('tar', ['-xzOf', archiveOf(release), name]));

export function releasedBucket(release: Release): MemoryObjectStore {
  const names = execFileSync('tar', ['-tzf', archiveOf(release)], { encoding: 'utf8' }).match(
    /(?<=^bucket\/).*[^/\n]$/gm,
  )!;
  return new MemoryObjectStore(new Map(names.map((name) => [name, releasedFile(release, `bucket/${name}`)])));
}

/** The rows as they were on the disk of the server. */
export async function releasedRows(release: Release, of: 'source' | 'standby'): Promise<NamespaceMachine> {
  const machine = new NamespaceMachine();
  const parts = decodeDump(Readable.from([releasedFile(release, `${of}.dump`)]));
  machine.skipIndexes((await readDumpHeader(parts)).meta!.index);
  await copyRows(parts, machine.store);
  return machine;
}
