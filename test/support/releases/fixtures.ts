import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { removeFolder } from '../processes/remove-folder.ts';

/** What each release has written and offered. See test/fixtures/releases/README.md. */

export const RELEASES = ['bfeb8cb6', 'd28b2845', 'a24003d2', '1140d1bb', '9e3f7e73'] as const;
export type Release = (typeof RELEASES)[number];

export const REPOSITORY = path.resolve(import.meta.dirname, '../../../..');
export const FIXTURES = path.join(REPOSITORY, 'test/fixtures/releases');

/** One name of the sample tree, as sample-tree.py lists it. */
export interface TreeEntry {
  readonly ino: number;
  readonly mode: number;
  readonly nlink: number;
  readonly uid: number;
  readonly gid: number;
  readonly rdev: number;
  readonly mtimeNs: string;
  readonly target?: string;
  readonly xattrs?: Readonly<Record<string, string>>;
  readonly size?: number;
  readonly content?: readonly (readonly [offset: number, length: number, sha256: string])[];
}
export type Tree = Readonly<Record<string, TreeEntry>>;

/** The files of a release in a temporary folder. */
export class ReleaseData {
  readonly root = mkdtempSync(path.join(tmpdir(), 'ringfs-release-'));
  /** The directory of `ringfs up`, after a crash. */
  readonly data = this.path('data');
  readonly dump = this.path('dump');
  readonly servers = ['s1', 's2', 's3', 's4'].map((id) => path.join(this.data, id));

  /** `part` names another archive of the release. */
  constructor(release: Release, part?: 'mount' | 'backups') {
    const archive = part === undefined ? `${release}.tar.gz` : `${release}.${part}.tar.gz`;
    execFileSync('tar', ['-xzf', path.join(FIXTURES, archive), '-C', this.root]);
  }

  path(...names: string[]): string {
    return path.join(this.root, ...names);
  }

  /** What the release's own mount showed. */
  tree(of: 'data' | 'dump'): Tree {
    return JSON.parse(readFileSync(this.path(`${of}.json`), 'utf8')) as Tree;
  }

  remove(): void {
    removeFolder(this.root);
  }
}

/** The lines of a release's public interface that begin with one of `kinds`. */
export function recordedInterface(release: Release, kinds: readonly string[]): string[] {
  return readFileSync(path.join(FIXTURES, `${release}.interface.txt`), 'utf8')
    .split('\n')
    .filter((line) => kinds.includes(line.split(' ')[0]!));
}

/** The changelog says what to do about these. */
export const WITHDRAWN =
  /^metric ringfs_(surplus_|meta_contention_groups_)|^mount-option handoff=|\.ring\.repair\.surplusBlocks:/;
