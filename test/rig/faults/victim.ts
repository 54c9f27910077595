import path from 'node:path';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { until } from '../commands.ts';
import { untilStatus } from '../diagnosis.ts';
import type { Stage } from '../scenario.ts';
import type { ClusterStatus } from '../status-watcher.ts';
import { damageFile, filesByKind, type Way } from './file-damage.ts';

const HEALED_MS = 90_000;
/** The scrubber finds damage in blocks that no program reads. */
const EAGER_SCRUBBER = ['--scrub-interval', '2', '--scrub-rate', '256M'];

export interface Trial {
  readonly kind: string;
  readonly way: Way;
  readonly state: 'stopped' | 'running';
  /** Decides the file, the place in it, and how the server is stopped. */
  readonly seed: number;
}

/** One server takes all damage. Damage that stays unnoticed thus never adds up to a majority. */
export class Victim {
  readonly #stage: Stage;
  readonly #id: string;

  constructor(stage: Stage, id: string) {
    this.#stage = stage;
    this.#id = id;
    stage.rig.setFlags(id, EAGER_SCRUBBER);
  }

  get files(): Map<string, string[]> {
    return filesByKind(this.#stage.rig.dataOf(this.#id));
  }

  /** A start moves the rows from RocksDB's log into tables and blob files. */
  async restart(): Promise<void> {
    await this.#stage.rig.stop(this.#id);
    await this.#stage.rig.start(this.#id);
    await this.#healed();
  }

  /** Returns what was done, or undefined if no file of the kind has content. */
  async undergo(trial: Trial): Promise<string | undefined> {
    const { rig } = this.#stage;
    const random = seededRandom(trial.seed);
    const stop = random.next() < 0.5 ? 'kill' : 'stop';
    if (!this.files.has(trial.kind)) await this.restart();
    if (trial.state === 'stopped') await rig[stop](this.#id);
    const done = this.#damage(trial, random);
    if (trial.state === 'running') {
      if (done === undefined) return undefined;
      await this.#proves(trial);
      // Many files are read only at a start.
      await rig[stop](this.#id);
    }
    await rig.start(this.#id);
    if (done === undefined) await this.#healed();
    else {
      await this.#proves(trial);
      await this.#audited();
    }
    return done;
  }

  #damage({ kind, way }: Trial, random: Random): string | undefined {
    const files = this.files.get(kind) ?? [];
    const first = random.below(files.length);
    for (const file of [...files.slice(first), ...files.slice(0, first)]) {
      const done = damageFile(path.join(this.#stage.rig.dataOf(this.#id), file), way, random);
      if (done === undefined) continue;
      this.#stage.note(`${file} of ${this.#id}: ${done}`);
      return done;
    }
    return undefined;
  }

  /** The server heals, and gives the right data as the leader. */
  async #proves({ kind }: Trial): Promise<void> {
    const stage = this.#stage;
    const { rig, workload } = stage;
    if (kind.startsWith('block/')) await this.#scrubbed();
    // Reads may uncover the damage, and the server then gives up the lead until it has healed.
    for (let hasLed = false, attempt = 0; !hasLed; attempt++) {
      if (attempt === 3) throw new Error(`${this.#id} does not keep the lead`);
      await this.#healed();
      await stage.lead(this.#id);
      await workload.recheck(stage.some(rig.mounts));
      hasLed = (await rig.status()).leader === this.#id;
    }
  }

  /** Damage in rows that are never read waits for the audit, which takes hours. fsck begins one. */
  async #audited(): Promise<void> {
    const { rig } = this.#stage;
    const finding = await rig.operate(rig.metas, 'fsck').then(
      () => undefined,
      (error: Error) => `${(error.cause as { stdout: string }).stdout} ${error.message.split(': ').at(-1)}`,
    );
    if (finding === undefined) return;
    this.#stage.note(`fsck has found: ${finding.trim().replaceAll(/\s+/g, ' ')}`);
    await until('fsck finds nothing wrong', HEALED_MS, () => rig.operate(rig.metas, 'fsck').then(() => true));
    await this.#healed();
  }

  /** Waits for a pass of the scrubber that begins after now. */
  async #scrubbed(): Promise<void> {
    const passesIn = ({ servers }: ClusterStatus): number =>
      servers.find(({ id }) => id === this.#id)?.ring?.scrub?.passes ?? 0;
    let [last, more] = [Number.POSITIVE_INFINITY, 0];
    await this.#until('has scrubbed its blocks', (status) => {
      // The count begins anew when the store is opened again.
      more += Math.max(0, passesIn(status) - last);
      last = passesIn(status);
      return more >= 2;
    });
  }

  /** The status tells of a repair for a while. Only the end of the scenario waits that out. */
  #healed(): Promise<void> {
    return this.#until('is healthy', ({ servers }) =>
      this.#stage.rig.servers.every((server) => {
        const row = servers.find(({ id }) => id === server);
        const isRepaired = server === this.#id && row?.metadataRepair?.state === 'done';
        return (row?.health === 'ok' || isRepaired) && row.raft !== null && row.ring?.underReplicated === 0;
      }),
    );
  }

  async #until(what: string, fits: (status: ClusterStatus) => boolean): Promise<void> {
    const { rig } = this.#stage;
    const isOver = async (status: ClusterStatus) => !(await rig.isRunning(this.#id)) || fits(status);
    await untilStatus(this.#stage, `${this.#id} ${what}`, HEALED_MS, isOver);
    if (await rig.isRunning(this.#id)) return;
    throw new Error(
      `${this.#id} has ended: ${(await rig.log(this.#id)).trim().split('\n').slice(-2).join(' ')}`,
    );
  }

  /** After a failed trial, so that the others can run. */
  async renew(): Promise<void> {
    const { rig } = this.#stage;
    await rig.kill(this.#id);
    await rig.loseVolume(this.#id);
    await rig.start(this.#id, ['--rejoin']);
    await this.#healed();
  }
}
