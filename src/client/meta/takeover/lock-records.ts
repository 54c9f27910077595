import type { Lock } from '../../../core/namespace/locks/ranges.ts';
import { lockRequestOf, lockWanted } from '../../../core/namespace/ops/lock.ts';
import type { Delegation, SetLock } from '../../../gen/ringfs/v1/namespace.ts';
import type { IntentRecord } from '../../../ports/intents.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { DelegatedLocksIntent } from '../../state/kinds.ts';
import type { IntentTable } from '../../state/table.ts';
import type { LockedFile } from '../write-behind/locks/lock-reports.ts';
import { isSecured, isUnreported, type LockReports } from '../write-behind/locks/lock-reports.ts';

/** The locks that this client has granted or released locally, until a change reports them. */
export class DelegatedLockRecords {
  readonly #table: IntentTable<DelegatedLocksIntent>;
  readonly #records = new Map<
    number,
    { readonly record: IntentRecord; readonly reliesOn: Delegation | undefined }
  >();

  constructor(log: IntentLog) {
    this.#table = log.table('DELEGATED_LOCKS');
  }

  save(file: LockedFile, reliesOn: Delegation | undefined): void {
    const { ino } = file;
    if (!isUnreported(file)) {
      this.forget(ino);
      return;
    }
    const requests = (locks: readonly Lock[]): SetLock[] => locks.map((lock) => lockRequestOf(ino, lock));
    const record = this.#table.replace(this.#records.get(ino)?.record, {
      ino,
      reliesOn: reliesOn === undefined ? [] : [reliesOn],
      held: requests(file.held),
      reported: requests(file.reported),
      isSecured: isSecured(file),
    });
    this.#records.set(ino, { record, reliesOn });
  }

  /** The recorded inodes, each with the delegation that its record names. */
  entries(): [number, Delegation | undefined][] {
    return [...this.#records].map(([ino, { reliesOn }]) => [ino, reliesOn]);
  }

  forget(ino: number): void {
    this.#table.free(this.#records.get(ino)?.record);
    this.#records.delete(ino);
  }

  /** Reports the locks of an earlier worker, under its delegations. */
  reportInherited(reports: LockReports): void {
    for (const { record, value } of this.#table.inherited()) {
      const { ino } = value;
      const held = value.held.map((lock) => lockWanted(lock, 0));
      const reported = value.reported.map((lock) => lockWanted(lock, 0));
      const secured = value.isSecured ? held : [];
      reports.report({ ino, unit: ino, rivalUntilMs: 0, held, reported, secured }, value.reliesOn);
      this.#table.free(record);
    }
  }
}
