import { assert } from '../../../../base/assert.ts';
import {
  FILES,
  type FilesEffect,
  type FilesEvent,
  type FilesState,
  type Transition,
} from '../../../../core/coherence/protocol.ts';
import { step } from '../../../../core/coherence/table.ts';
import type { Inodes } from '../../../../gen/ringfs/v1/meta.ts';
import type { Session } from '../sessions/sessions.ts';
import type { DirectoryRecalls } from './leases/directory-recalls.ts';
import type { LeaseTable } from './leases/leases.ts';
import type { CoherencePolicy, SharedFilesCause } from './policy/policy.ts';

/** Number of directories of one holder whose files stay shared. Grants and upgrades list them. */
export const SHARED_FILES_DIRECTORIES_MAX = 256;

export interface SharedFilesComponents {
  readonly recalls: Pick<DirectoryRecalls, 'isShared' | 'recall'>;
  readonly leases: Pick<LeaseTable, 'directoryOf'>;
  readonly sessions: { get(id: number): Pick<Session, 'root' | 'lendsFiles'> | undefined };
  readonly policy: Pick<CoherencePolicy, 'keepsFilesShared'>;
  readonly onTransition: (transition: Transition) => void;
}

interface FilesRecord {
  readonly session: number;
  /** The directory. */
  readonly ino: number;
  state: FilesState;
  /** The delegations that may include the directory. The record ends with the last one. */
  readonly roots: Set<number>;
  /** Number of unconfirmed recalls of all files. */
  recalls: number;
}

/** What a grant or an upgrade does with the files of one directory. */
type Decision = readonly [record: FilesRecord, event: 'keep' | 'upgrade'];

/**
 * Runs the FILES table, and recalls the leases for grants and upgrades. Other sessions can keep
 * their leases on the files of a large directory while its holder adds names there.
 *
 * Invariant: if another session has a lease on a file that a holder could change, then the
 * directory is downgraded, or is among `directoriesOf` the holder.
 */
export class SharedFiles {
  readonly #c: SharedFilesComponents;
  /** By holder and directory. Records outlast a stream, because a grant can reach the next one. */
  readonly #records = new Map<number, Map<number, FilesRecord>>();

  constructor(components: SharedFilesComponents) {
    this.#c = components;
  }

  areShared(holder: number, directory: number): boolean {
    return this.#records.get(holder)?.has(directory) === true;
  }

  /** The value of `files_lent_in`. */
  directoriesOf(holder: number): Inodes | undefined {
    const records = this.#records.get(holder);
    return records && { inos: [...records.keys()] };
  }

  /** The files that no other session has leased or holds at this moment. */
  exclusiveAmong(holder: number, files: readonly number[]): number[] {
    const { recalls, leases, sessions } = this.#c;
    // A subtree-restricted client must not learn which files outside of its subtree are in use.
    const mayKnow = (file: number): boolean =>
      sessions.get(holder)?.root === undefined || this.areShared(holder, leases.directoryOf(file) ?? 0);
    return files.filter((file) => mayKnow(file) && !recalls.isShared(file, holder));
  }

  /**
   * `DirectoryRecalls.recall` for a grant. `delegated` has all delegated inodes. Such files are
   * always recalled, because the holder of a directory must not cache the file of another holder.
   */
  recallForGrant(
    holder: number,
    inos: readonly number[],
    delegated: Iterable<number>,
  ): Promise<unknown> | undefined {
    return this.#recall(holder, inos, delegated, (ino) => this.#decide(holder, ino, [ino], 'grant'));
  }

  /**
   * `DirectoryRecalls.recall` for an upgrade that names `directories` and `files`. `upgrading` has
   * the roots of those directories that are Upgrading.
   */
  recallForUpgrade(
    holder: number,
    directories: readonly number[],
    files: readonly number[],
    upgrading: ReadonlyMap<number, Iterable<number>>,
  ): Promise<unknown> | undefined {
    // The holder may name any inode, also one outside its subtree, or one of another holder.
    const own = [...new Set(directories)].filter((ino) => upgrading.has(ino) || this.areShared(holder, ino));
    return this.#recall(holder, own, files, (ino) => {
      const roots = upgrading.get(ino);
      if (roots !== undefined) return this.#decide(holder, ino, roots, 'upgrade');
      return files.length > 0 ? this.#decide(holder, ino, [], 'file') : [this.#recordOf(holder, ino), 'keep'];
    });
  }

  /** A delegation has ended. The leases stay until the next grant. */
  ended(holder: number, root: number): void {
    for (const record of this.#records.get(holder)?.values() ?? []) {
      if (record.roots.delete(root) && record.roots.size === 0) this.#fire(record, 'end');
    }
  }

  #recordOf(session: number, ino: number): FilesRecord {
    const known = this.#records.get(session)?.get(ino);
    return known ?? { session, ino, state: 'FilesExclusive', roots: new Set(), recalls: 0 };
  }

  /** The policy is asked only if the holder understands `files_lent_in`, and that list has room. */
  #decide(holder: number, ino: number, roots: Iterable<number>, cause: SharedFilesCause): Decision {
    const { sessions, policy } = this.#c;
    const record = this.#recordOf(holder, ino);
    for (const root of roots) record.roots.add(root);
    const hasRoom =
      this.areShared(holder, ino) || (this.#records.get(holder)?.size ?? 0) < SHARED_FILES_DIRECTORIES_MAX;
    const mayKeep = hasRoom && sessions.get(holder)?.lendsFiles === true;
    return [record, mayKeep && policy.keepsFilesShared(holder, ino, cause) ? 'keep' : 'upgrade'];
  }

  #recall(
    holder: number,
    inos: readonly number[],
    namedFiles: Iterable<number>,
    decide: (ino: number) => Decision,
  ): Promise<unknown> | undefined {
    const { recalls, leases } = this.#c;
    const whole: FilesRecord[] = [];
    const kept: number[] = [];
    for (const ino of inos) {
      const [record, event] = decide(ino);
      if (this.#fire(record, event).includes('recallAllFiles')) whole.push(record);
      else kept.push(ino);
    }
    const isInKept = (file: number): boolean => kept.includes(leases.directoryOf(file) ?? 0);
    const single = { directories: kept, files: kept.length === 0 ? [] : [...namedFiles].filter(isInKept) };
    const directories = whole.map(({ ino }) => ino);
    for (const record of whole) record.recalls++;
    const confirm = (): void => {
      for (const record of whole) if (--record.recalls === 0) this.#fire(record, 'leasesRecalled');
    };
    const confirmed = recalls.recall(directories, holder, single);
    if (confirmed === undefined) confirm();
    return confirmed?.then(confirm);
  }

  /** The only place where a state changes. Returns the effects, which callers carry out in bulk. */
  #fire(record: FilesRecord, event: FilesEvent): readonly FilesEffect[] {
    const { session, ino, state: from } = record;
    const [to, ...effects] = step(FILES, from, event);
    if (to === from) return effects;
    assert(to === 'FilesExclusive' || record.roots.size > 0, 'files are shared only under a delegation');
    record.state = to;
    const records = this.#records.get(session) ?? new Map<number, FilesRecord>();
    if (to === 'FilesExclusive') records.delete(ino);
    else records.set(ino, record);
    if (records.size === 0) this.#records.delete(session);
    else this.#records.set(session, records);
    this.#c.onTransition({ session, ino, from, to });
    return effects;
  }
}
