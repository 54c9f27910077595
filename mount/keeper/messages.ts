/**
 * What a keeper and its workers tell each other. A keeper outlives upgrades, so the workers of
 * later releases must understand all of this.
 */
import type { ControlRequest, StoreReport } from '../control-socket.ts';
import type { Attachment, KeptSettings, Program } from './kept-mount.ts';

/** Has the Assignment of a worker, as JSON. */
export const WORKER_VARIABLE = 'RINGFS_WORKER';

/** A worker kills itself upon this signal, between two requests. */
export const RETIRE_SIGNAL = 'SIGUSR2';

/** The exit status of a worker that has found the state of its mount damaged: EX_DATAERR. */
export const DAMAGED_STATUS = 65;

export type Assignment =
  /** Runs the command line of the user. `prints`: no parent of the keeper prints the ready line. */
  | { readonly role: 'first'; readonly prints: boolean }
  /** Takes over after `go`. A candidate checks first, while the old worker serves. */
  | { readonly role: 'successor' | 'candidate'; readonly folder: string; readonly settings: KeptSettings }
  /** Logs why the keeper gives up, and moves the intent log to the unsent changes. */
  | {
      readonly role: 'leaver';
      readonly folder: string;
      readonly settings: KeptSettings;
      readonly reason: string;
    };

export interface Succession {
  readonly restarts: number;
  readonly upgrades: number;
  /** Why there is a new worker, for the log. */
  readonly reason: string;
}

export type KeeperMessage =
  /** No earlier worker can run any more. */
  | ({ readonly type: 'go' } & Succession)
  /** The answer to the first worker's `serving`. */
  | { readonly type: 'kept'; readonly problem?: string }
  | { readonly type: 'ask'; readonly id: number; readonly request: ControlRequest }
  /** The parent of the keeper no longer supervises it. */
  | { readonly type: 'let-go' };

export type WorkerMessage =
  | { readonly type: 'checked'; readonly folder: string; readonly settings: KeptSettings }
  | { readonly type: 'serving'; readonly folder: string; readonly attachment: Attachment }
  | { readonly type: 'answer'; readonly id: number; readonly report: StoreReport }
  /** The mount is over, and no successor may follow. */
  | { readonly type: 'ending'; readonly report: StoreReport };

/** Renews the time limit of a candidate. */
export const PROGRESS = { type: 'progress' } as const;

/** A line of JSON on the control socket of a keeper. */
export type KeeperRequest =
  | { readonly type: 'replace'; readonly program: Program; readonly settings: KeptSettings }
  /** The keeper starts no worker while this connection lasts. Another keeper adopts the mount. */
  | { readonly type: 'pause' }
  /** After `pause`: the keeper ends without an unmount. */
  | { readonly type: 'dismiss' };

export interface KeeperAnswer {
  /** Absent after a success. */
  readonly problem?: string | undefined;
}
