import { findAddresses } from '../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../admin/discovery/keys.ts';
import { contactError } from '../../admin/no-servers.ts';
import { NoServersError } from '../../library/index.ts';
import { CliError } from '../../text/cli-error.ts';
import { didOrWould, formatBytes, report, table } from '../../text/output.ts';
import { warn } from '../../text/terminal-text.ts';
import { lostLimits } from '../../volumes/fullness.ts';
import type { OnUnreadable } from '../../volumes/records.ts';
import { VolumeClient } from '../../volumes/volume-client.ts';
import { asVolumeError } from '../../volumes/volume-error.ts';
import type { Volume, Volumes } from '../../volumes/volumes.ts';
import type { ListFlags, VolumeFlags } from '../definitions/volume.ts';

type Listed = Volume & { readonly deleted?: string };

/** Throws CliError. */
async function withVolumes<T>(flags: VolumeFlags, work: (volumes: Volumes) => Promise<T>): Promise<T> {
  const servers = findAddresses(flags);
  await using client = new VolumeClient(
    async () => ({ servers, keyFile: keyFileInUse(), root: flags.root }),
    flags.timeout * 1000,
  );
  return await client.use(work).catch((error: unknown) => {
    if (error instanceof NoServersError) throw contactError(error);
    throw new CliError(asVolumeError(error).message);
  });
}

const jsonOf = ({ version: _version, id: _id, options: _options, ...shown }: Listed): object => shown;

async function deletedOf(volumes: Volumes, onUnreadable: OnUnreadable): Promise<Listed[]> {
  const listed: Listed[] = [];
  for (const { record, directory, deletedMs } of await volumes.trash.list(onUnreadable)) {
    listed.push({
      ...(await volumes.describe(record, directory)),
      deleted: new Date(deletedMs).toISOString(),
    });
  }
  return listed;
}

export async function runList(flags: ListFlags): Promise<void> {
  const problems: string[] = [];
  const note: OnUnreadable = ({ message }) => problems.push(message);
  const listed = await withVolumes<Listed[]>(flags, (volumes) =>
    flags.deleted === true ? deletedOf(volumes, note) : volumes.list(note),
  );
  const head = ['handle', 'claim or name', 'used', 'size', flags.deleted === true ? 'deleted' : 'created'];
  const rows = listed.map(({ handle, name, claim = name, usedBytes, bytes, created, deleted = created }) => [
    handle,
    claim,
    formatBytes(usedBytes),
    bytes === null ? '-' : formatBytes(bytes),
    deleted,
  ]);
  report(flags, { volumes: listed.map(jsonOf) }, table(head, rows));
  for (const text of listed.flatMap((volume) => lostLimits(volume) ?? [])) warn(text);
  if (problems.length > 0) throw new CliError('the list is incomplete', problems.join('\n  '));
}

function print(flags: VolumeFlags, volume: Volume, verb: string): void {
  report(flags, jsonOf(volume), `${verb} ${volume.name}, with the handle ${volume.handle}`);
}

export function runDelete(handle: string, flags: VolumeFlags): Promise<void> {
  return withVolumes(flags, async (volumes) => {
    const volume = await volumes.get(handle);
    if (flags.dryRun !== true) await volumes.delete(handle);
    print(flags, volume, didOrWould(flags, 'deleted', 'delete'));
  });
}

export function runUndelete(wanted: string, flags: VolumeFlags): Promise<void> {
  return withVolumes(flags, async (volumes) => {
    const deleted = await volumes.trash.find(wanted);
    await volumes.trash.undelete(deleted, flags);
    const volume = await volumes.describe(
      deleted.record,
      flags.dryRun === true ? deleted.directory : undefined,
    );
    print(flags, volume, didOrWould(flags, 'brought back', 'bring back'));
  });
}

export function runDiscard(wanted: string, flags: VolumeFlags): Promise<void> {
  return withVolumes(flags, async (volumes) => {
    const { record, directory } = await volumes.trash.find(wanted);
    const volume = await volumes.describe(record, directory);
    if (flags.dryRun !== true) await volumes.trash.discard(directory);
    print(flags, volume, didOrWould(flags, 'removed', 'remove'));
  });
}
