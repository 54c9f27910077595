import { forEachLimited } from '../base/async.ts';
import type { InnerDisk, Listing, LocalEntry, SkippedName, Unsyncable } from '../ports/local-folder.ts';
import {
  childOf,
  type ExaminedEntry,
  isWithin,
  parentOf,
  type RemoteEntry,
  type SyncedEntry,
  sameDisk,
  upFrom,
} from './entries.ts';
import { isOvertaken, reasonOfOne } from './failures.ts';
import { isGitDirectory, isGitTemporary } from './git.ts';
import { BadIgnoreFile, isIgnoreFile, type Patterns, patternsIn } from './ignore-file.ts';
import { IgnoreRules } from './ignore-rules.ts';
import { DISK_CALLS_MAX, LISTINGS_MAX } from './limits.ts';
import { filesToHash, rowsOfTornMoves } from './moves.ts';
import { listRemote } from './remote-listing.ts';
import type { Scan, ScanSources } from './scan-types.ts';

/** A directory that at least one side has. */
interface Directory extends Patterns {
  readonly here: boolean;
  readonly there: boolean;
  readonly disk: InnerDisk | undefined;
}

interface Listings {
  readonly here: Listing<LocalEntry>;
  readonly there: Listing<RemoteEntry>;
}

type Found<E> = E | Unsyncable | undefined;

const DISK_AWAY = 'the disk that was mounted here is missing; mount it, or add --forget-disks';

const HALF_IGNORED = 'one side has an ignored entry of this name, but of another type';

const isDirectory = (entry: LocalEntry | RemoteEntry | Unsyncable): boolean =>
  entry.type === 'unsyncable' ? entry.directory : entry.type === 'directory';

const usable = <E extends { type: string }>(entry: Found<E>): E | undefined =>
  entry?.type === 'unsyncable' ? undefined : (entry as E | undefined);

/** Walks both sides together. Throws BadIgnoreFile, and the errors of the two top directories. */
export async function scan(sources: ScanSources): Promise<Scan> {
  return await new Scanner(sources).run();
}

class Scanner {
  readonly #sources: ScanSources;
  readonly #local = new Map<string, ExaminedEntry>();
  readonly #remote = new Map<string, RemoteEntry>();
  readonly #occupied = { local: new Set<string>(), remote: new Set<string>() };
  readonly #skipped: SkippedName[] = [];
  readonly #repositories = new Set<string>();
  readonly #rules = new Map<string, IgnoreRules>();
  /** The disks that rows of the index lie on, by mount point. */
  readonly #disks = new Map<string, InnerDisk>();
  /** Rows that are void, and paths at and below which all rows are. */
  readonly #voidRows = new Set<string>();
  readonly #voidTrees = new Set<string>();
  /** Ignore files in directories that only one side has. */
  readonly #lonely: (readonly [path: string, side: 'local' | 'remote'])[] = [];
  readonly #patterns: string[] = [];
  #next: Directory[] = [];
  #overtaken = false;
  #patternsDiffer = false;

  constructor(sources: ScanSources) {
    this.#sources = sources;
    if (sources.forgetDisks) return;
    for (const { local } of sources.synced.values()) {
      if (local.disk) this.#disks.set(local.disk.path, local.disk);
    }
  }

  async run(): Promise<Scan> {
    const rules = new IgnoreRules();
    const there = this.#sources.remote !== undefined;
    await this.#visit({ path: '', here: true, there, disk: undefined, rules, formerRules: rules });
    while (this.#next.length > 0) {
      const level = this.#next;
      this.#next = [];
      await forEachLimited(level, LISTINGS_MAX, async (directory) => {
        await this.#visit(directory).catch((thrown: unknown) => this.#failed(directory.path, thrown));
      });
    }
    // An ignore file outlives the deletion of its directory while ignored entries depend on it.
    for (const [path, side] of this.#lonely) {
      if (this.#occupied[side].has(parentOf(path))) this.#voidRows.add(path);
    }
    const { synced, voidRows } = this.#rows();
    await this.#hash(synced);
    for (const path of rowsOfTornMoves(this.#local, this.#remote, synced)) {
      synced.delete(path);
      voidRows.push(path);
    }
    return {
      local: this.#local,
      remote: this.#remote,
      synced,
      occupied: this.#occupied,
      skipped: this.#skipped.sort((a, b) => (a.path < b.path ? -1 : 1)),
      overtaken: this.#overtaken,
      patternsDiffer: this.#patternsDiffer,
      voidRows,
      repositories: this.#repositories,
      rules: this.#rules,
      patterns: this.#patterns.sort().join('\0'),
    };
  }

  async #visit(outside: Directory): Promise<void> {
    const { local, remote, kept } = this.#sources;
    const { path } = outside;
    const [here, there]: [Listing<LocalEntry>, Listing<RemoteEntry>] = await Promise.all([
      outside.here ? local.list(path) : new Map(),
      outside.there && remote !== undefined
        ? (kept?.list(remote.strict, path) ?? listRemote(remote.strict, path))
        : new Map(),
    ]);
    const names = [...new Set([...here.keys(), ...there.keys()])];
    if (isGitDirectory(path, (name) => here.has(name) || there.has(name))) this.#repositories.add(path);
    for (const name of names) this.#checkDisk(childOf(path, name), usable(here.get(name)), outside.disk);
    const directory = await this.#withPatterns(outside, names, { here, there });
    for (const name of names) this.#take(directory, childOf(path, name), here.get(name), there.get(name));
  }

  /** A row describes one disk. It says nothing about another one that is mounted over it. */
  #checkDisk(path: string, entry: LocalEntry | undefined, diskOfParent: InnerDisk | undefined): void {
    const row = this.#sources.synced.get(path);
    if (row === undefined || row.local.stamp === entry?.stamp) return;
    if (!sameDisk(row.local.disk, entry === undefined ? diskOfParent : entry.disk)) this.#voidRows.add(path);
  }

  async #withPatterns(
    directory: Directory,
    names: readonly string[],
    { here, there }: Listings,
  ): Promise<Directory> {
    const lonely = !directory.here || !directory.there;
    const files = names.filter(isIgnoreFile).map((name) => {
      const path = childOf(directory.path, name);
      if (lonely) this.#lonely.push([path, directory.here ? 'local' : 'remote']);
      const synced = lonely || this.#voidRows.has(path) ? undefined : this.#sources.synced.get(path);
      return { path, local: here.get(name), remote: usable(there.get(name)), synced };
    });
    const sources = { local: this.#sources.local, files: this.#sources.remote?.followingLinks };
    const { texts, ...rules } = await patternsIn(sources, directory, files);
    for (const text of texts) this.#patterns.push(`${directory.path}\0${text}`);
    this.#patternsDiffer ||= texts.length > 1;
    this.#rules.set(directory.path, rules.rules);
    return { ...directory, ...rules };
  }

  /** Puts one name into the trees, unless it is ignored or cannot be synced. */
  #take(directory: Directory, path: string, here: Found<LocalEntry>, there: Found<RemoteEntry>): void {
    const found = [here, there].filter((entry) => entry !== undefined);
    const ignoredBy = (rules: IgnoreRules): number =>
      found.filter((entry) => rules.ignores(path, isDirectory(entry))).length;
    const { rules, formerRules } = directory;
    const ignored = isGitTemporary(path, this.#repositories) ? found.length : ignoredBy(rules);
    if (ignored > 0 || (formerRules !== rules && ignoredBy(formerRules) > 0)) this.#voidTrees.add(path);
    const awaited = this.#disks.get(path);
    if (ignored === found.length) {
      if (here !== undefined) this.#occupy('local', directory.path);
      if (there !== undefined) this.#occupy('remote', directory.path);
    } else if (ignored > 0) this.#skip(path, HALF_IGNORED);
    else if (here?.type === 'unsyncable') this.#skip(path, here.reason);
    else if (there?.type === 'unsyncable') this.#skip(path, there.reason);
    else if (awaited !== undefined && !sameDisk(awaited, here?.disk)) this.#skip(path, DISK_AWAY);
    else {
      if (here !== undefined) this.#local.set(path, here);
      if (there !== undefined) this.#remote.set(path, there);
      if (here?.disk?.path === path) this.#occupy('local', path);
      const sides = { here: here?.type === 'directory', there: there?.type === 'directory' };
      const disk = here?.disk ?? directory.disk;
      if (sides.here || sides.there) this.#next.push({ ...directory, ...sides, path, disk });
    }
  }

  #occupy(side: 'local' | 'remote', directory: string): void {
    for (const path of upFrom(directory)) this.#occupied[side].add(path);
  }

  /** An entry that is skipped must not look deleted. So it is left out on all sides. */
  #skip(path: string, reason: string): void {
    this.#skipped.push({ path, reason });
    this.#local.delete(path);
    this.#remote.delete(path);
    this.#occupy('local', parentOf(path));
    this.#occupy('remote', parentOf(path));
  }

  #failed(path: string, thrown: unknown): void {
    this.#overtaken ||= isOvertaken(thrown);
    this.#skip(path, thrown instanceof BadIgnoreFile ? thrown.message : reasonOfOne(thrown));
  }

  #rows(): { synced: Map<string, SyncedEntry>; voidRows: string[] } {
    const hidden = new Set(this.#skipped.map(({ path }) => path));
    const synced = new Map<string, SyncedEntry>();
    const voidRows: string[] = [];
    for (const [path, row] of this.#sources.synced) {
      if (isWithin(path, this.#voidTrees)) voidRows.push(path);
      else if (isWithin(path, hidden)) continue;
      else if (this.#voidRows.has(path)) voidRows.push(path);
      else synced.set(path, row);
    }
    return { synced, voidRows };
  }

  async #hash(synced: Map<string, SyncedEntry>): Promise<void> {
    const { local } = this.#sources;
    await forEachLimited(filesToHash(this.#local, synced), DISK_CALLS_MAX, async ([path, known]) => {
      const entry = this.#local.get(path)!;
      const settled = entry.settled || local.isSettled(entry.mtimeMs);
      try {
        const hash = await known.hashOf((options) => local.read(path, entry.stamp, options));
        this.#local.set(path, { ...entry, settled, hash });
      } catch (thrown) {
        // Without a hash, an unchanged file would look changed, and cause a false conflict.
        this.#failed(path, thrown);
        synced.delete(path);
      }
    });
  }
}
