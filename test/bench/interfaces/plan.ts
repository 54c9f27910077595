/** All rows in the order in which they run, and the choice among them. */
import type { Row } from './row.ts';
import { libraryRows, mcpRows } from './rows/clients.ts';
import { commandRows, mirrorRows, syncRows } from './rows/copies.ts';
import { coldRows, encryptionRows, mountRows, quotaRows, snapshotRows, tierRows } from './rows/mounts.ts';
import { backupRows, historyRows } from './rows/past.ts';
import { redisRows } from './rows/redis.ts';
import { s3Rows } from './rows/s3.ts';
import { httpRows, linkRows, pageRows, webdavRows } from './rows/web.ts';

/** A system runs from its first group to its last, so groups with the same peer are neighbours. */
export const ROW_GROUPS: Readonly<Record<string, readonly Row[]>> = {
  s3: s3Rows,
  webdav: webdavRows,
  http: httpRows,
  page: pageRows,
  links: linkRows,
  redis: redisRows,
  library: libraryRows,
  mcp: mcpRows,
  sync: syncRows,
  commands: commandRows,
  mirror: mirrorRows,
  snapshots: snapshotRows,
  quota: quotaRows,
  encryption: encryptionRows,
  tiers: tierRows,
  mount: mountRows,
  cold: coldRows,
  backup: backupRows,
  history: historyRows,
};

export const ALL_ROWS: readonly Row[] = Object.values(ROW_GROUPS).flat();

/** Parts of the names of the rows that depend most on the cost of a commit or of a block. */
const SHORT = [
  'S3: PUT 4 KiB, 16',
  'S3: DELETE 4 KiB, 16',
  'S3: GET in ranges',
  'WebDAV: PUT 4 KiB, 16',
  'Redis: SET, 50',
  'Redis: SET, pipelines',
  'sync of a tree: no change',
  '`put` a tree',
  '`.snapshots`: read a tree',
  'encryption: write a tree',
  'synchronous mount: mkdir',
  'synchronous mount: unlink',
  'four streams',
  'random ranges',
  '`tar x`, cold',
  'backup of a tree: restore',
  '`undelete`',
];

function rowsOf(word: string): readonly Row[] {
  if (word === 'all') return ALL_ROWS;
  if (word === 'short') return SHORT.flatMap(rowsOf);
  const found = Object.hasOwn(ROW_GROUPS, word)
    ? ROW_GROUPS[word]!
    : ALL_ROWS.filter(({ name }) => name.includes(word));
  if (found.length === 0) throw new Error(`no row matches '${word}'`);
  return found;
}

/**
 * `words` are groups, parts of names, `all` or `short`. The rows that prepare or check the chosen
 * ones are added. Returns the names. Throws if a word matches nothing.
 */
export function chooseRows(words: readonly string[]): string[] {
  const chosen = new Set(words.flatMap(rowsOf).map(({ name }) => name));
  // The loop also visits the names that it adds.
  for (const name of chosen) {
    const { needs = [], checkedBy = name } = ALL_ROWS.find((row) => row.name === name)!;
    for (const other of [...needs, checkedBy]) chosen.add(other);
  }
  return ALL_ROWS.map(({ name }) => name).filter((name) => chosen.has(name));
}

export interface RowPlan {
  readonly names: readonly string[];
  readonly rounds: number;
  readonly files: number;
  readonly mib: number;
  readonly seed: number;
}

/**
 * The small and the large amount of a row. They are ten times apart, unless the row is one call.
 */
export function amountsOf({ unit, share = 1 }: Row, { files, mib }: RowPlan): [number, number] {
  if (unit === 'call') return [1, 1];
  const small = Math.max(1, Math.round((share * (unit === 'MiB' ? mib : files)) / 10));
  return [small, 10 * small];
}
