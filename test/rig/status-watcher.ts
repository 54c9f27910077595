import type { ChildProcess } from 'node:child_process';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Backend } from './backend.ts';

const PROGRAM = path.join(import.meta.dirname, 'workers/status.js');

/** The part of `ringfs status --json` that scenarios use. */
export interface ClusterStatus {
  readonly health: string;
  readonly leader: string | null;
  readonly risks: readonly { readonly what: string }[];
  readonly faults?: readonly { readonly server: string; readonly part: string }[];
  readonly servers: readonly ServerReport[];
}

export interface ServerReport {
  readonly id: string;
  readonly address: string;
  readonly health: string;
  readonly detail: string;
  readonly metadataRepair?: { readonly state: string };
  readonly version?: string;
  readonly raft: { readonly appliedIndex: number } | null;
  readonly ring: {
    readonly underReplicated: number;
    readonly members: number;
    readonly mode: string;
    readonly scrub: { readonly passes: number } | null;
  } | null;
}

/** A process on the operator's machine that asks for the status. It ends with the rig. */
export class StatusWatcher {
  readonly #child: ChildProcess;
  readonly #answers: AsyncIterator<string>;

  constructor(backend: Backend, keyFile: string) {
    this.#child = backend.operator([PROGRAM, keyFile]);
    this.#child.stdin!.on('error', () => undefined);
    this.#answers = createInterface({ input: this.#child.stdout! })[Symbol.asyncIterator]();
  }

  async status(addresses: string): Promise<ClusterStatus> {
    this.#child.stdin!.write(`${addresses}\n`);
    const { done, value } = await this.#answers.next();
    if (done === true) throw new Error('the process that asks for the status has ended');
    return JSON.parse(value) as ClusterStatus;
  }

  close(): void {
    this.#child.kill('SIGKILL');
  }
}
