import { backupsShown } from '../../admin/settings/backup-schedules.ts';
import type { BackupJobReply, BackupJobRequest, BackupsShown } from '../../gen/ringfs/v1/backup_schedules.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';
import { BACKUP_ASK_TIMEOUT_MS } from '../limits.ts';
import type { ServiceComponents } from '../settings/replica-settings.ts';
import { runBackupCommand } from './backup-process.ts';
import { BackupRunner } from './backup-runner.ts';
import { BackupScheduler } from './backup-scheduler.ts';

/** Both parts of the scheduled backups, with the network and the processes of this machine. */
export class BackupService {
  readonly #scheduler: BackupScheduler;
  readonly #runner: BackupRunner;

  constructor(components: ServiceComponents, server: { readonly id: string; readonly advertise: string }) {
    this.#scheduler = new BackupScheduler({
      ...components,
      ask: (address, request) => callAdmin(address, 'backupJob', request, BACKUP_ASK_TIMEOUT_MS),
    });
    this.#runner = new BackupRunner(
      { ...components, run: (command, signal) => runBackupCommand(components, command, signal) },
      server,
    );
  }

  start(): void {
    this.#scheduler.start();
  }

  answer(request: BackupJobRequest): Promise<BackupJobReply> {
    return this.#runner.answer(request);
  }

  /** Undefined if nothing is scheduled. */
  async shown(replica: Replica): Promise<BackupsShown | undefined> {
    const stored = await this.#scheduler.storeOf(replica).read();
    return stored.row.sealed.length === 0 ? undefined : backupsShown(stored);
  }
}
