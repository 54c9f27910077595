import type { TestEvent } from 'node:test/reporters';
import { shortName } from './file-times.ts';

const SUFFIX = '.test.js';

/** Follows the test files of a run. one-process.ts makes each file a suite of its name. */
export class Progress {
  readonly #label: string;
  readonly #files: number;
  readonly #running = new Set<string>();
  #ended = 0;
  #failed = 0;

  constructor(label: string, files: number) {
    this.#label = label;
    this.#files = files;
  }

  note({ type, data }: TestEvent): void {
    if ((type !== 'test:dequeue' && type !== 'test:complete') || !data.name.endsWith(SUFFIX)) return;
    const file = shortName(data.name).slice(0, -SUFFIX.length);
    if (type === 'test:dequeue') this.#running.add(file);
    else if (this.#running.delete(file)) {
      this.#ended++;
      if (data.details.error !== undefined) this.#failed++;
    }
  }

  line(seconds: number): string {
    const failed = this.#failed > 0 ? ` (${this.#failed} with failures)` : '';
    const running = this.#running.size > 0 ? `; running ${[...this.#running].join(', ')}` : '';
    const ended = `${this.#ended} of ${this.#files} files after ${seconds.toFixed(0)}s`;
    return `   ${this.#label}: ${ended}${failed}${running}\n`;
  }
}
