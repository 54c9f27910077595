import { FsError } from '../../../base/errno.ts';
import { pathBelow } from '../../../base/path-bytes.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { TreeEntry } from './entries.ts';
import { SourceTree } from './source-tree.ts';

/** Gaps that are named. All are counted. */
const GAPS_LISTED_MAX = 1_000;

/** Files of which history has not kept the version. */
export interface Gaps {
  readonly count: number;
  /** Of the first 1,000. */
  readonly paths: readonly string[];
}

/** A restore would lack files. Nothing was changed. */
export class GapsError extends FsError {
  readonly gaps: Gaps;

  constructor(gaps: Gaps, path: string) {
    super(
      'ENODATA',
      `history has not kept ${gaps.count === 1 ? '1 file' : `${gaps.count} files`} of that moment`,
      {
        path,
      },
    );
    this.gaps = gaps;
  }
}

/** Looks at all that a restore will copy, before it changes anything. */
export class Survey {
  readonly gaps = { count: 0, paths: [] as string[] };
  /** Files and directories that can be copied. */
  entries = 0;
  readonly #source: SourceTree;

  constructor(past: MetaService, signal: AbortSignal | undefined) {
    this.#source = new SourceTree(past, { withContent: false, signal });
  }

  async add({ ino, type, attr }: Omit<TreeEntry, 'name'>, path: Uint8Array): Promise<void> {
    if (attr !== undefined) this.entries++;
    else if (this.gaps.count++ < GAPS_LISTED_MAX) this.gaps.paths.push(Buffer.from(path).toString());
    if (type !== S_IFDIR) return;
    for await (const entry of this.#source.entries(ino)) {
      if (entry.type !== S_IFDIR && entry.attr !== undefined) this.entries++;
      else await this.add(entry, pathBelow(path, entry.name));
    }
  }
}
