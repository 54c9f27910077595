import type { Backup } from '../../../src/backup/manifests.ts';
import { reachOf } from '../../../src/backup/reach.ts';
import type { BackupSite } from '../../support/meta/backup-site.ts';
import type { Described } from '../../support/meta/history-site.ts';
import { Violation } from '../harness/world.ts';

interface Made {
  readonly backup: Backup;
  /** The true order, whatever the clocks say. */
  readonly round: number;
  readonly tree: Map<string, Described>;
}

/** What the operator was promised. It reads the store without faults. */
export class Ledger {
  readonly made = new Map<string, Made>();
  /** The backups whose runs have succeeded. */
  readonly acknowledged = new Set<string>();
  readonly #backups: BackupSite;

  constructor(backups: BackupSite) {
    this.#backups = backups;
  }

  /** The backups of which each block can be read. `scans`: also by a search of the bundles. */
  async whole(scans: boolean): Promise<Made[]> {
    const repository = await this.#backups.open();
    if (scans) repository.scanAtDamage(undefined);
    const whole: Made[] = [];
    for (const { id, page } of await this.#backups.backups()) {
      const { blocks } = await reachOf(repository, [page]);
      const reads = await Promise.allSettled([...blocks].map((block) => repository.block(block)));
      if (reads.every(({ status }) => status === 'fulfilled')) whole.push(this.made.get(id)!);
    }
    return whole;
  }

  /** Each of these backups is still whole, or a later and whole one has replaced it. */
  async check(promised: readonly Made[]): Promise<void> {
    const whole = await this.whole(true);
    for (const { backup, round } of promised) {
      if (!this.acknowledged.has(backup.id) || whole.some((each) => each.backup.id === backup.id)) continue;
      if (this.#backups.store.objects.has(`backups/${backup.id}`)) {
        throw new Violation('broken', `the backup of round ${round} cannot be read`);
      }
      const isReplaced = whole.some(
        (later) =>
          later.round >= round &&
          later.backup.identity === backup.identity &&
          // The clone and its original share only the first round.
          (round === 0 || later.backup.addresses[0] === backup.addresses[0]) &&
          (later.backup.sums!.files > 0 || backup.sums!.files === 0),
      );
      if (!isReplaced) throw new Violation('pushed-out', `no good backup replaces that of round ${round}`);
    }
  }
}
