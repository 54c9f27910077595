import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { pathBelow } from '../../../base/path-bytes.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { TreeEntry } from '../entries.ts';
import { type SourceTree, sourceTree } from '../source-tree.ts';
import type { Omissions } from './omissions.ts';
import { type Checking, mayCopy } from './own-rights.ts';
import type { Plan } from './plan.ts';

/** Gaps that are named. All are counted. */
const GAPS_LISTED_MAX = 1_000;

/** Files of which history has not kept the version. */
export interface Gaps {
  readonly count: number;
  /** Of the first 1,000. */
  readonly paths: readonly string[];
  /** So many of them were kept, but the user may not read or place them. Absent for root. */
  readonly denied?: number;
}

/** Such as `history has not kept 2 files`. */
export function gapsText({ count, denied = 0 }: Gaps): string {
  const files = (n: number): string => (n === 1 ? '1 file' : `${n} files`);
  const lost = count > denied ? [`history has not kept ${files(count - denied)}`] : [];
  return [...lost, ...(denied > 0 ? [`you may not bring back ${files(denied)}`] : [])].join(', and ');
}

/** A restore would lack files. Nothing was changed. */
export class GapsError extends FsError {
  readonly gaps: Gaps;

  constructor(gaps: Gaps, path: string) {
    super('ENODATA', `${gapsText(gaps)} of that moment`, { path });
    this.gaps = gaps;
  }
}

export interface SurveyComponents extends Checking {
  readonly past: MetaService;
  /** Of the source, for the list of gaps. */
  readonly path?: Uint8Array;
  /** Leaves out the files of which history has not kept the version. */
  readonly skipMissing?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly omissions?: Omissions | undefined;
  /** Gets each entry. */
  readonly plan?: Plan | undefined;
}

/** Looks at all that a restore will copy, before it changes anything. */
export class Survey {
  readonly gaps: { count: number; paths: string[]; denied?: number } = { count: 0, paths: [] };
  /** Files and directories that can be copied. */
  entries = 0;
  readonly #c: SurveyComponents;
  readonly #source: SourceTree;
  /** A file that closes after the survey must fail the copy, and not be missing in silence. */
  readonly #closed = new Set<number>();

  constructor(components: SurveyComponents) {
    this.#c = components;
    this.#source = sourceTree(components.past, 'survey', components);
  }

  /** Without `mayPlace`, the user may not write in the directory for the copy. */
  async add(source: Omit<TreeEntry, 'name'>, path: Uint8Array, mayPlace = true): Promise<void> {
    const { ino, type, attr } = source;
    const { omissions, plan } = this.#c;
    const reason = omissions?.reasonFor(ino);
    if (reason !== undefined) return plan?.omit(path, reason);
    if (attr !== undefined && (!mayPlace || !(await mayCopy(this.#c, attr)))) {
      if (mayPlace) this.#closed.add(ino);
      this.gaps.denied = (this.gaps.denied ?? 0) + 1;
      return this.#count(undefined, path);
    }
    if (plan?.has(path) !== true) this.#count(attr, path);
    if (type !== S_IFDIR) return;
    for await (const entry of this.#source.entries(source)) {
      await this.add(entry, pathBelow(path, entry.name));
    }
  }

  /** Throws GapsError, unless the copy may have gaps. */
  refuseGaps(): void {
    const { skipMissing, path = EMPTY_BYTES } = this.#c;
    if (this.gaps.count > 0 && skipMissing !== true) {
      throw new GapsError(this.gaps, Buffer.from(path).toString() || '/');
    }
  }

  /** Whether the copy gets an entry. Throws ENODATA for a gap that is not allowed. */
  takes({ ino, attr }: TreeEntry): boolean {
    if (this.#c.omissions?.reasonFor(ino) !== undefined || this.#closed.has(ino)) return false;
    if (attr !== undefined || this.#c.skipMissing === true) return attr !== undefined;
    throw new FsError('ENODATA', 'history has given up a file of that moment meanwhile');
  }

  #count(attr: Attr | undefined, path: Uint8Array): void {
    if (attr !== undefined) {
      this.entries++;
      this.#c.plan?.add(attr, path);
    } else if (this.gaps.count++ < GAPS_LISTED_MAX) this.gaps.paths.push(Buffer.from(path).toString());
  }
}
