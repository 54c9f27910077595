import { spawn } from 'node:child_process';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { REPOSITORY } from '../releases/fixtures.ts';

export interface Person {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
}

export const SUPERUSER: Person = { name: 'root', uid: 0, gid: 0, groups: [] };

/** A call was refused. Any other error of an interface fails the test. */
export class Refused extends Error {}

/** Makes system calls as any person. It needs root. */
export class Kernel {
  readonly #agent = spawn('python3', ['-S', path.join(REPOSITORY, 'test/support/rights/kernel-agent.py')], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  readonly #answers = createInterface({ input: this.#agent.stdout })[Symbol.asyncIterator]();

  /** Throws Refused. */
  async call<T = string | null>(person: Person, call: string, ...args: unknown[]): Promise<T> {
    this.#agent.stdin.write(`${JSON.stringify([person, call, args])}\n`);
    const { value, error } = JSON.parse((await this.#answers.next()).value);
    if (error === undefined) return value;
    throw /^(EACCES|EPERM)$/.test(error) ? new Refused(error) : new Error(`${call} ${args}: ${error}`);
  }

  close(): void {
    this.#agent.stdin.end();
  }
}
