import type { MessagePort } from 'node:worker_threads';
import type { Script, ScriptValue } from '../../ports/script-engine.ts';

export interface WorkerData {
  /** Carries the answers to commands. The worker reads it while its script waits. */
  readonly answers: MessagePort;
  /** Shared. 1: an answer is in the port. */
  readonly answered: Int32Array;
}

export type Job =
  | { readonly type: 'check'; readonly source: Uint8Array }
  | {
      readonly type: 'run';
      readonly script: Script;
      readonly keys: readonly Uint8Array[];
      readonly args: readonly Uint8Array[];
    };

export type Report =
  | { readonly type: 'ready' }
  | { readonly type: 'command'; readonly words: readonly Uint8Array[] }
  | { readonly type: 'done'; readonly value: ScriptValue }
  /** The engine has given up, and must not be used again. */
  | { readonly type: 'broken'; readonly reason: string };
