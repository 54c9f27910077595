import assert from 'node:assert/strict';
import { createReadStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { TABLE } from '../../src/core/namespace/keys.ts';
import { decodeDump } from '../../src/server/meta/maintenance/dump-format.ts';
import { readHeader, readRows } from '../../src/server/meta/raft/snapshot-stream.ts';
import { ringfs } from '../support/processes/test-cluster.ts';

export type TableName = keyof typeof TABLE;

const NAMES = new Map<number, TableName>(Object.entries(TABLE).map(([name, at]) => [at, name as TableName]));

/** The bytes of the keys and values of each table, from a dump of the cluster in `data`. */
export async function storedBytes(data: string): Promise<Map<TableName, number>> {
  const directory = mkdtempSync(path.join(tmpdir(), 'ringfs-dump-'));
  try {
    const file = path.join(directory, 'dump');
    const { status, stderr } = ringfs('meta', 'dump', '--data', data, '--out', file);
    assert.equal(status, 0, stderr);
    const parts = decodeDump(createReadStream(file));
    await readHeader(parts);
    const bytes = new Map<TableName, number>();
    await readRows(parts, async (rows) => {
      for (const [key, value] of rows) {
        const name = NAMES.get(key[0]!)!;
        bytes.set(name, (bytes.get(name) ?? 0) + key.length + value.length);
      }
    });
    return bytes;
  } finally {
    rmSync(directory, { recursive: true });
  }
}
