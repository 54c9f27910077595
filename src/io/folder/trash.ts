import { linkSync, lstatSync, mkdirSync, readdirSync, renameSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import type { Clock } from '../../ports/clock.ts';

const TRASH = 'trash';
const DAY_MS = 86_400_000;
/** The name of a batch says when it may go. So a run with fewer days does not shorten the time. */
const BATCH = /^\d{4}-\d\d-\d\dT\d\d\.\d\d\.\d\dZ(?:-\d+)?-until-(\d{4}-\d\d-\d\d)$/;

/** A file or link that a sync has removed or replaced. */
export interface TrashedFile {
  /** In the synced folder. */
  readonly path: string;
  /** Absolute. */
  readonly keptAt: string;
}

/**
 * Keeps what one run of a sync removes or replaces, in `trash/BATCH/PATH` of a state directory on
 * the same disk.
 */
export class Trash {
  readonly files: TrashedFile[] = [];
  readonly #clock: Pick<Clock, 'wallTime'>;
  readonly #days: number;
  /** The batch that is being filled, by state directory. */
  readonly #batches = new Map<string, string>();

  /** With 0 days, nothing is kept. */
  constructor(clock: Pick<Clock, 'wallTime'>, days: number) {
    this.#clock = clock;
    this.#days = days;
  }

  get enabled(): boolean {
    return this.#days > 0;
  }

  /**
   * A free name in the trash for the entry `relative`. Its directory exists. Finding it takes time,
   * so the caller checks the entry afterwards.
   */
  reserve(state: string, relative: string): string {
    const batch = this.#batches.get(state);
    const place = batch === undefined ? undefined : placeIn(batch, relative);
    if (place !== undefined) return place;
    // The batch has an earlier version, or a file where a directory is needed.
    const fresh = this.#newBatch(state);
    this.#batches.set(state, fresh);
    return placeIn(fresh, relative) ?? path.join(fresh, relative);
  }

  /** With `stay`, the file also keeps its name if the disk has hard links. */
  keep(file: string, trashed: TrashedFile, { stay }: { readonly stay: boolean }): void {
    if (!stay || !tryLink(file, trashed.keptAt)) renameSync(file, trashed.keptAt);
    this.files.push(trashed);
  }

  #newBatch(state: string): string {
    const nowMs = this.#clock.wallTime().sec * 1000;
    const time = `${new Date(nowMs).toISOString().slice(0, 19).replaceAll(':', '.')}Z`;
    const until = new Date(nowMs + this.#days * DAY_MS).toISOString().slice(0, 10);
    // A file from a private directory must not become readable for other users.
    makePrivateDirectory(path.join(state, TRASH));
    for (let count = 1; ; count++) {
      const batch = path.join(state, TRASH, `${time}${count === 1 ? '' : `-${count}`}-until-${until}`);
      if (makePrivateDirectory(batch)) return batch;
    }
  }

  /** Deletes the batches whose last day has ended. One that resists is tried again next time. */
  async purge(state: string): Promise<void> {
    const trash = path.join(state, TRASH);
    const today = new Date(this.#clock.wallTime().sec * 1000).toISOString().slice(0, 10);
    try {
      if (!lstatSync(trash).isDirectory()) return;
      for (const name of readdirSync(trash)) {
        if ((BATCH.exec(name)?.[1] ?? today) >= today) continue;
        await rm(path.join(trash, name), { recursive: true }).catch(() => undefined);
      }
    } catch {
      // There is no trash, or it belongs to another user.
    }
  }
}

/** False if it exists. Throws if something else has its name, such as a link. */
export function makePrivateDirectory(directory: string): boolean {
  if (lstatSync(directory, { throwIfNoEntry: false })?.isDirectory() === true) return false;
  mkdirSync(directory, 0o700);
  return true;
}

/** Undefined if the name, or that of a directory above it, is taken. */
function placeIn(batch: string, relative: string): string | undefined {
  let place = batch;
  for (const name of relative.split('/')) {
    const found = lstatSync(place, { throwIfNoEntry: false });
    if (found === undefined && place !== batch) mkdirSync(place);
    else if (found?.isDirectory() !== true) return undefined;
    place = path.join(place, name);
  }
  return lstatSync(place, { throwIfNoEntry: false }) === undefined ? place : undefined;
}

function tryLink(file: string, name: string): boolean {
  try {
    linkSync(file, name);
    return true;
  } catch {
    return false;
  }
}
