import type { ChangeSnapshots, ChangeSnapshotsReply } from '../../../gen/ringfs/v1/meta.ts';
import { changingNames } from '../leader/snapshots/name-leases.ts';
import type { SessionContext } from '../requests/context.ts';

/** Only for administrators. Throws what the methods of Snapshots, Purge and History throw. */
export async function changeSnapshots(
  { lead, noteDone }: SessionContext,
  { change }: ChangeSnapshots,
): Promise<ChangeSnapshotsReply> {
  const { snapshots, purge, history } = lead.past;
  const { $case, value } = change!;
  const target = 'name' in value ? value.name : value.path;
  switch ($case) {
    case 'take': {
      const snapshot = await snapshots.take(value);
      noteDone?.({ action: 'snapshot.create', target, details: { path: value.path } });
      return { snapshot };
    }
    case 'delete':
      await snapshots.delete(value);
      noteDone?.({ action: 'snapshot.delete', target });
      break;
    case 'setSchedule': {
      const { path, everySeconds, keep } = value;
      await snapshots.setSchedule(value);
      noteDone?.({ action: 'schedule.set', target, details: { path, everySeconds, keep } });
      break;
    }
    case 'removeSchedule':
      await snapshots.removeSchedule(target);
      noteDone?.({ action: 'schedule.remove', target });
      break;
    case 'planPurge':
      return { snapshot: undefined, plan: await purge.plan(value) };
    case 'purge': {
      // It may end in the middle, and what it has forgotten by then is gone.
      const onBegin = (): void => noteDone?.({ action: 'purge', target });
      return { snapshot: undefined, purged: await purge.run(value, onBegin) };
    }
    case 'retention': {
      const { keepSeconds } = value;
      await changingNames(lead, () => history.change(value));
      noteDone?.(
        keepSeconds === undefined
          ? { action: 'retention.unset', target }
          : { action: 'retention.set', target, details: { keepSeconds } },
      );
    }
  }
  return { snapshot: undefined };
}
