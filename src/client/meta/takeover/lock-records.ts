import type { Lock } from '../../../core/namespace/locks/ranges.ts';
import { lockRequestOf, lockWanted } from '../../../core/namespace/ops/lock.ts';
import type { Delegation, SetLock } from '../../../gen/ringfs/v1/namespace.ts';
import { DurableMap } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { LockedFile } from '../write-behind/locks/lock-reports.ts';
import { isSecured, isUnreported, type LockReports } from '../write-behind/locks/lock-reports.ts';

/** The locks that this client has granted or released locally, until a change reports them. */
export class DelegatedLockRecords {
  readonly #files: DurableMap<'DELEGATED_LOCKS'>;

  constructor(log: IntentLog) {
    this.#files = new DurableMap(log, 'DELEGATED_LOCKS', 'ino');
  }

  save(file: LockedFile, reliesOn: Delegation | undefined): void {
    const { ino } = file;
    if (!isUnreported(file)) {
      this.forget(ino);
      return;
    }
    const requests = (locks: readonly Lock[]): SetLock[] => locks.map((lock) => lockRequestOf(ino, lock));
    this.#files.set(ino, {
      reliesOn: reliesOn === undefined ? [] : [reliesOn],
      held: requests(file.held),
      reported: requests(file.reported),
      isSecured: isSecured(file),
    });
  }

  /** The recorded inodes, each with the delegation that its record names. */
  entries(): [number, Delegation | undefined][] {
    return this.#files.values().map(({ ino, reliesOn }) => [ino, reliesOn[0]]);
  }

  forget(ino: number): void {
    this.#files.delete(ino);
  }

  /** Reports the locks of an earlier worker, under its delegations. */
  reportInherited(reports: LockReports): void {
    for (const value of this.#files.values()) {
      const { ino } = value;
      const held = value.held.map((lock) => lockWanted(lock, 0));
      const reported = value.reported.map((lock) => lockWanted(lock, 0));
      const secured = value.isSecured ? held : [];
      reports.report({ ino, unit: ino, rivalUntilMs: 0, held, reported, secured }, value.reliesOn);
      this.forget(ino);
    }
  }
}
