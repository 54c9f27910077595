import { keepInStep } from '../../../daemon/mirror/mirror-loop.ts';
import {
  contactsOf,
  type PairFlags,
  partsOf,
  untilStopped,
  withMirror,
} from '../../../daemon/mirror/sites.ts';
import { preview } from '../../../mirror/preview.ts';
import type { Finding } from '../../../mirror/verify.ts';
import { numbered } from '../../../text/output.ts';
import type { MirrorFlags } from '../../definitions/mirror.ts';
import { report } from '../backup/report.ts';

const ACTIONS: Record<Finding['problem'], string> = {
  missing: 'add',
  surplus: 'remove',
  'another file': 'replace',
  attributes: 'update',
  xattrs: 'update',
  content: 'update',
  unreadable: 'resend',
};

export const runMirror = (flags: MirrorFlags): Promise<void> =>
  flags.dryRun === true ? runPreview(flags, flags.full === true) : keepInStep(flags);

const runPreview = (flags: PairFlags, isFull: boolean): Promise<void> =>
  untilStopped((signal) =>
    withMirror(contactsOf(flags), partsOf(flags, signal), async (_, source, target) => {
      const verdict = await preview(source, target, signal, isFull);
      const { different = 0, surplus: removed = 0, findings = [] } = verdict ?? {};
      const paths = findings.map(({ path, problem }) => ({
        path: `${Buffer.from(path)}` || '/',
        action: ACTIONS[problem],
      }));
      const changes = verdict === undefined || different > 0;
      report(flags, { dryRun: true, changes, different, removed, paths }, [
        ...paths.map(({ path, action }) => `  ${action} ${path}`),
        ...(different > paths.length ? [`  and ${different - paths.length} more`] : []),
        verdict === undefined
          ? `${target.name} would become a standby, and get the whole tree of ${source.name}`
          : `would change ${numbered(different, 'path')} on ${target.name}, and remove ${removed} of them`,
      ]);
    }),
  );
