import { SetMap } from '../../../../base/set-map.ts';

interface Return {
  readonly inos: readonly number[];
  readonly done: Promise<void>;
}

/** The batches that give delegations back, from their arrival until their answer. */
export class Returns {
  readonly #bySession = new SetMap<number, Return>();

  add(session: number, inos: readonly number[], answer: Promise<unknown>): void {
    if (inos.length === 0) return;
    const forget = (): void => this.#bySession.remove(session, entry);
    const entry: Return = { inos, done: answer.then(forget, forget) };
    this.#bySession.add(session, entry);
  }

  /** Resolves when the session's last batch that `matches` is applied, or has failed. */
  underway(session: number, matches: (inos: readonly number[]) => boolean): Promise<void> | undefined {
    return [...(this.#bySession.get(session) ?? [])].findLast(({ inos }) => matches(inos))?.done;
  }
}
