import type { RaftAdmission, RaftConfState, RaftMessage } from '../../../gen/ringfs/v1/raft.ts';

/**
 * Shuts out the former stores of readmitted members (docs/internals/repair.md).
 *
 * The configuration has the index of each member's last readmission. Each message says up to which
 * index its sender knows that no readmission has replaced it. A replaced store never reaches the
 * index of that readmission, because it stops when it applies the entry.
 */
export class AdmissionGate {
  readonly #id: string;
  readonly #admittedAt: number;
  readonly #onReplaced: () => void;
  #recorded = new Map<string, number>();
  #through: number;

  /** `onReplaced` must stop the replica. */
  constructor(id: string, admission: RaftAdmission | undefined, onReplaced: () => void) {
    this.#id = id;
    this.#admittedAt = admission?.admittedAt ?? 0;
    this.#through = this.#admittedAt;
    this.#onReplaced = onReplaced;
  }

  /** For `RaftSender.admittedThrough`. */
  get through(): number {
    return this.#through;
  }

  /** `index`: the configuration is in force at this applied entry. */
  configure({ addresses }: RaftConfState, index: number): void {
    this.#recorded = new Map(
      addresses.flatMap(({ id, admittedAt }) => (admittedAt ? [[id, admittedAt]] : [])),
    );
    if ((this.#recorded.get(this.#id) ?? 0) > this.#admittedAt) this.#onReplaced();
    else this.#through = Math.max(this.#through, index);
  }

  /** For `RaftMessage.admittedAt`. */
  recordedFor(id: string): number | undefined {
    return this.#recorded.get(id);
  }

  admits({ from, sender, admittedAt = 0 }: RaftMessage): boolean {
    if ((sender?.admittedThrough ?? 0) < (this.#recorded.get(from) ?? 0)) return false;
    if (admittedAt <= this.#through) return true;
    this.#onReplaced();
    return false;
  }
}
