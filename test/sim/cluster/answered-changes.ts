import type { TouchedInode } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Applied } from '../../../src/meta/replica.ts';
import { Violation } from '../harness/world.ts';
import type { SimWorld } from './world.ts';

/** A change that a client has answered before the cluster had it. */
interface AheadChange {
  readonly session: number;
  readonly touched: readonly TouchedInode[];
  /** The client has reported a loss in one of its inodes since. */
  reported: boolean;
}

const show = ({ touched }: AheadChange): string =>
  touched.map(({ attr }) => `version ${attr?.version} of inode ${attr?.ino}`).join(' and ');

/**
 * Compares the changes that clients have answered with those that the cluster has applied. A change
 * is known by its session, and by the versions that it gives to its inodes.
 */
export class AnsweredChanges {
  readonly #world: SimWorld;
  /** By client, in the order of the answers. */
  readonly #ahead = new Map<string, AheadChange[]>();
  /** Each version that the cluster has, as `session/inode/version`. */
  readonly #applied = new Set<string>();
  /** The client that has made each inode. */
  readonly #makers = new Map<number, string>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  applied({ session, duplicate, result, touched = [] }: Applied['outcome']): void {
    if (duplicate) return;
    for (const { attr, previousVersion } of result.body?.$case === 'ok'
      ? result.body.value.touched
      : touched) {
      for (let version = previousVersion + 1; version <= (attr?.version ?? 0); version++) {
        this.#applied.add(`${session}/${attr?.ino}/${version}`);
      }
    }
  }

  answered(client: string, session: number, touched: readonly TouchedInode[]): void {
    for (const { attr, previousVersion } of touched) {
      if (attr === undefined || previousVersion > 0) continue;
      const maker = this.#makers.get(attr.ino);
      this.#makers.set(attr.ino, client);
      if (maker === undefined) continue;
      this.#world.fail(new Violation('inode-number', `${client} made inode ${attr.ino}, as ${maker} had`));
    }
    const change = { session, touched, reported: false };
    if (this.#isApplied(change)) return;
    if (!this.#ahead.has(client)) this.#ahead.set(client, []);
    this.#ahead.get(client)?.push(change);
  }

  lossReported(client: string, inos: readonly number[]): void {
    for (const change of this.#ahead.get(client) ?? []) {
      change.reported ||= change.touched.some(({ attr }) => inos.includes(attr?.ino ?? 0));
    }
  }

  /**
   * To be called when no change is under way. Each change is applied or reported as lost, except
   * for the last ones of a client that has died.
   */
  check(isAlive: (client: string) => boolean): void {
    for (const [client, changes] of this.#ahead) {
      const at = changes.findIndex((change) => !change.reported && !this.#isApplied(change));
      if (at < 0) continue;
      const missing = `the cluster lacks ${show(changes[at]!)}, which ${client} has answered`;
      const later = changes.slice(at).find((change) => this.#isApplied(change));
      if (later !== undefined) this.#world.fail(new Violation('prefix', `${missing} before ${show(later)}`));
      if (isAlive(client)) this.#world.fail(new Violation('unreported', `${missing} and not reported`));
    }
  }

  #isApplied({ session, touched }: AheadChange): boolean {
    return touched.every(({ attr }) => this.#applied.has(`${session}/${attr?.ino}/${attr?.version}`));
  }
}
