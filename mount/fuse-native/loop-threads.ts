import { existsSync, readdirSync } from 'node:fs';

const THREADS = '/proc/self/task';

/** Empty on other systems than Linux. */
const ownThreads = (): readonly string[] => (existsSync(THREADS) ? readdirSync(THREADS) : []);

/**
 * The threads in which libfuse serves one mount. They run until the kernel ends the connection,
 * which a detached mount keeps while it is in use. The package never joins them. They call into
 * JavaScript and use its buffers, so they crash a process that ends before them.
 */
export class LoopThreads {
  #threads: readonly string[] = [];

  /** Call this in the same turn as the native mount. No other thread can start in between. */
  noteStart(): void {
    const before = ownThreads();
    queueMicrotask(() => {
      this.#threads = ownThreads().filter((thread) => !before.includes(thread));
    });
  }

  /** The first thread joins all later ones before it ends. */
  get isRunning(): boolean {
    return ownThreads().some((thread) => this.#threads.includes(thread));
  }
}
