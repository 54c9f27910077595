import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { Readable } from 'node:stream';
import { decodeDump } from '../../../src/server/meta/maintenance/dump-format.ts';
import { copyRows, readDumpHeader } from '../../../src/server/meta/maintenance/load-dump.ts';
import { NamespaceMachine } from '../namespace/namespace-machine.ts';
import { MemoryObjectStore } from '../objects/memory-object-store.ts';
import { FIXTURES } from './fixtures.ts';

/** A bucket, a source and its standby, as RingFS 0.2.0 has written them. See make-tiers.sh. */

const ARCHIVE = path.join(FIXTURES, 'a24003d2.tiers.tar.gz');

export const releasedFile = (name: string): Uint8Array =>
  new Uint8Array(execFileSync('tar', ['-xzOf', ARCHIVE, name]));

export function releasedBucket(): MemoryObjectStore {
  const names = execFileSync('tar', ['-tzf', ARCHIVE], { encoding: 'utf8' }).match(
    /(?<=^bucket\/).*[^/\n]$/gm,
  )!;
  return new MemoryObjectStore(new Map(names.map((name) => [name, releasedFile(`bucket/${name}`)])));
}

/** The rows as they were on the disk of the server. */
export async function releasedRows(of: 'source' | 'standby'): Promise<NamespaceMachine> {
  const machine = new NamespaceMachine();
  const parts = decodeDump(Readable.from([releasedFile(`${of}.dump`)]));
  machine.skipIndexes((await readDumpHeader(parts)).meta!.index);
  await copyRows(parts, machine.store);
  return machine;
}
