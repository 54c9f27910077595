import { getOrInsert } from '../../../base/get-or-insert.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { ForgottenRow } from '../../../gen/ringfs/v1/namespace.ts';
import { inodeKey, TABLE } from '../keys.ts';
import { ATTR } from '../rows.ts';
import type { Row, RowSource } from '../types.ts';
import { type Horizons, NEVER } from './horizons.ts';
import { copyKey } from './keys.ts';
import { type Lifetime, lifetimeOf } from './lifetime.ts';
import { momentAfter } from './moments.ts';
import type { Scope, Scopes } from './scopes.ts';
import type { Thinning } from './thinning.ts';

/** Their rows depend on a version of an inode. */
const DEPENDENT_TABLES: ReadonlySet<number> = new Set([TABLE.pastChunk, TABLE.pastXattr, TABLE.hold]);
/** Versions that are read ahead for each row of a page. A scan for one row costs more. */
const VERSIONS_PER_ROW_MAX = 4;

export interface JudgeComponents {
  readonly source: RowSource;
  readonly scopes: Scopes;
  readonly listSnapshots: () => Promise<readonly Scope[]>;
  readonly horizons: Horizons;
  readonly thinning: Thinning;
}

/**
 * Finds the rows of the past that neither history nor a snapshot needs, for one pass over them.
 *
 * History keeps all directories back to its oldest moment, and chooses among the versions of other
 * inodes. A row that depends on a version stays for as long as the version does. So a version is
 * whole or absent, and a reader finds out which by reading it last.
 */
export class Judge {
  /** Of the rows that history keeps. */
  keptBytes = 0;
  readonly #c: JudgeComponents;
  readonly #judgedUpTo: number;
  /** Some versions of the inodes of the current page, by inode. */
  readonly #versions = new Map<number, Lifetime[]>();

  /** `judgedUpTo`: the snapshots are known to need each row that died up to this index. */
  constructor(components: JudgeComponents, judgedUpTo = 0) {
    this.#c = components;
    this.#judgedUpTo = judgedUpTo;
  }

  /** The pages must have the versions in descending order of their keys. */
  async needless(page: readonly Row[]): Promise<ForgottenRow[]> {
    const { source, scopes, listSnapshots } = this.#c;
    // Both are read after the page. A moment that they lack is later than all of these rows.
    const snapshots = await listSnapshots();
    const oldest = (await momentAfter(source, 0))?.index ?? NEVER;
    const lifetimes = page.map(([key, value]) => lifetimeOf(key, value));
    await this.#readVersionsOf(
      lifetimes.filter(({ died }, at) => died > oldest && DEPENDENT_TABLES.has(page[at]![0][0]!)),
    );
    const needless: ForgottenRow[] = [];
    for (const [at, [key, value]] of page.entries()) {
      const lifetime = lifetimes[at]!;
      const { died } = lifetime;
      if (died > oldest && (await this.historyNeeds(key, value, lifetime))) {
        this.keptBytes += key.length + value.length;
      } else if (died > this.#judgedUpTo && !(await scopes.need(snapshots, key, value))) {
        needless.push({ key, died });
      }
    }
    return needless;
  }

  /** For a row that died after the oldest moment. */
  async historyNeeds([table]: Uint8Array, value: Uint8Array, lifetime: Lifetime): Promise<boolean> {
    if (DEPENDENT_TABLES.has(table!)) return await this.#hasVersion(lifetime);
    if (table !== TABLE.pastInode) return true;
    const attr = ATTR.decode(value);
    if (isDirectory(attr)) return true;
    return (await this.#c.horizons.keep(attr, lifetime)) && (await this.#c.thinning.keeps(lifetime));
  }

  /** A version is copied no later than the rows that depend on it, so it cannot come afterwards. */
  async #hasVersion({ ino, born, died }: Lifetime): Promise<boolean> {
    const isKnown = (): boolean =>
      this.#versions.get(ino)?.some((version) => version.born < died && born < version.died) === true;
    if (isKnown()) return true;
    await this.#readVersions(copyKey(inodeKey(ino), born + 1), ino, 1);
    return isKnown();
  }

  /** The inodes of a page are mostly neighbours, so one scan finds the versions for most rows. */
  async #readVersionsOf(rows: readonly Lifetime[]): Promise<void> {
    this.#versions.clear();
    const inos = rows.map(({ ino }) => ino);
    if (inos.length === 0) return;
    const gte = copyKey(inodeKey(Math.min(...inos)), 0);
    await this.#readVersions(gte, Math.max(...inos), VERSIONS_PER_ROW_MAX * inos.length);
  }

  async #readVersions(gte: Uint8Array, lastIno: number, limit: number): Promise<void> {
    const lt = copyKey(inodeKey(lastIno), Number.MAX_SAFE_INTEGER);
    for await (const [key, value] of this.#c.source.scan({ gte, lt, limit })) {
      const version = lifetimeOf(key, value);
      getOrInsert(this.#versions, version.ino, () => []).push(version);
    }
  }
}
