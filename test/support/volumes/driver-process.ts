import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { environment, RINGFS_MAIN, until } from '../processes/test-cluster.ts';

/** A ringfs command that serves until a signal. */
export class DriverProcess {
  output = '';
  readonly #args: readonly string[];
  #child: ChildProcess | undefined;
  #ended: Promise<unknown[]> | undefined;

  constructor(...args: string[]) {
    this.#args = args;
  }

  get pid(): number {
    return this.#child!.pid!;
  }

  async start(isReady = (): boolean => /^ready/m.test(this.output)): Promise<this> {
    const child = spawn(process.execPath, [RINGFS_MAIN, ...this.#args], { env: environment() });
    this.#child = child;
    this.#ended = once(child, 'exit');
    this.output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text: Buffer) => {
        this.output += text.toString();
      });
    }
    await until(`${this.#args.join(' ')} is ready`, () => {
      assert.equal(child.exitCode, null, this.output);
      return isReady();
    });
    return this;
  }

  /** Returns the exit status. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<unknown> {
    this.#child?.kill(signal);
    return (await this.#ended)?.[0];
  }

  async killAndRestart(): Promise<void> {
    await this.stop('SIGKILL');
    await this.start();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}
