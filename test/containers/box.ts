import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

export const inRepository = (file: string): string => path.resolve(import.meta.dirname, '../../..', file);
export const setting = (name: string): string =>
  path.resolve(process.env[name] ?? assert.fail('run: npm run test:containers'));
export const cached = (name: string): string => path.join(setting('RINGFS_TEST_CACHE'), name);

/** For `Box.start`. */
export const archiveInRoot = (): Record<string, string> => ({
  [`/root/${path.basename(setting('RINGFS_ARCHIVE'))}`]: setting('RINGFS_ARCHIVE'),
});

const WAIT_MS_MAX = 600_000;

/** The blocks of shell commands below a heading of the manual. */
export function commandsOf(page: string, heading: string): string[] {
  const section = readFileSync(inRepository(`docs/start/${page}`), 'utf8')
    .split(/^##+ /m)
    .find((text) => text.startsWith(`${heading}\n`));
  const blocks = [...(section ?? '').matchAll(/^```sh\n(.*?)^```/gms)].map((match) => match[1]!);
  assert.notEqual(blocks.length, 0, `${page} has no commands below ${heading}`);
  return blocks;
}

/** See box.sh. */
export class Box {
  readonly #name: string;
  #isOwn = false;

  constructor(name: string) {
    this.#name = name;
  }

  async #call(...args: string[]): Promise<string> {
    const running = promisify(execFile)('bash', [
      inRepository('test/containers/box.sh'),
      this.#name,
      ...args,
    ]);
    running.child.stdin?.end();
    const { stdout } = await running.catch((error: Error & { stdout: string }) =>
      assert.fail(error.message + error.stdout),
    );
    return stdout.trim();
  }

  /** `paths` are of this machine, by their paths in the box. */
  async start(system: 'bare' | 'containers', paths: Readonly<Record<string, string>>): Promise<void> {
    const all = Object.entries(paths);
    await this.#call('start', cached(system), ...all.map(([inside, outside]) => `${outside}:${inside}`));
    this.#isOwn = true;
  }

  /** Runs a script in /root, and returns its output. Throws with the output if it fails. */
  run(script: string): Promise<string> {
    return this.#call('run', 'bash', '--norc', '-euc', script);
  }

  /** Repeats a script until it succeeds. */
  async until(script: string): Promise<string> {
    for (const endMs = performance.now() + WAIT_MS_MAX; performance.now() < endMs; await sleep(2000)) {
      const output = await this.run(script).catch(() => undefined);
      if (output !== undefined) return output;
    }
    return await this.run(script);
  }

  async stop(): Promise<void> {
    if (this.#isOwn) await this.#call('stop');
  }
}
