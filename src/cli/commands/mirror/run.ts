import { keepInStep } from '../../../daemon/mirror/mirror-loop.ts';
import { type PairFlags, withPair } from '../../../daemon/mirror/sites.ts';
import { preview } from '../../../mirror/preview.ts';
import type { Finding } from '../../../mirror/verify.ts';
import { numbered, report, withRest } from '../../../text/output.ts';
import type { MirrorFlags } from '../../definitions/mirror.ts';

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
  withPair(flags, async ({ source, target, signal }) => {
    const verdict = await preview(source, target, signal, isFull);
    const { different = 0, surplus: removed = 0, findings = [] } = verdict ?? {};
    const paths = findings.map(({ path, problem }) => ({
      path: `${Buffer.from(path)}` || '/',
      action: ACTIONS[problem],
    }));
    const changes = verdict === undefined || different > 0;
    report(flags, { dryRun: true, changes, different, removed, paths }, [
      ...withRest(
        paths.map(({ path, action }) => `${action} ${path}`),
        different,
      ).map((line) => `  ${line}`),
      verdict === undefined
        ? `${target.name} would become a standby, and get the whole tree of ${source.name}`
        : `would change ${numbered(different, 'path')} on ${target.name}, and remove ${removed} of them`,
    ]);
  });
