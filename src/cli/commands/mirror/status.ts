import type { FileFlags } from '../../../admin/file-session.ts';
import { lineOf } from '../../../admin/health/finding.ts';
import { mirrorLines, mirrorReport, mirrorRisks } from '../../../admin/health/mirror-report.ts';
import { ownContact, withPair, withSite } from '../../../daemon/mirror/sites.ts';
import { verify } from '../../../mirror/verify.ts';
import { CliError } from '../../../text/cli-error.ts';
import { numbered, report } from '../../../text/output.ts';
import type { VerifyFlags } from '../../definitions/mirror.ts';

export const runStatus = (flags: FileFlags): Promise<void> =>
  withSite(ownContact(flags), undefined, async ({ meta }) => {
    const mirror = mirrorReport(await meta.mirror.read());
    const [lines, warnings] = [mirrorLines(mirror), mirrorRisks(mirror).map(lineOf)];
    const plain =
      mirror.role === 'frozen' ? 'the cluster is frozen' : 'the cluster takes writes, and has no standby';
    report(flags, { ...mirror, warnings }, lines.length > 0 ? lines : [plain]);
    if (warnings.length > 0) throw new CliError(warnings.join('\n  '));
  });

export const runVerify = (flags: VerifyFlags): Promise<void> =>
  withPair(flags, async ({ source, target, signal }) => {
    const isWhole = flags.treesOnly !== true;
    const standby = mirrorReport(await target.meta.mirror.read(signal));
    const { equal, changed, different, knowsChanges, ...verdict } = await verify(
      source,
      target,
      signal,
      isWhole,
    );
    const findings = verdict.findings.map(({ path, problem }) => ({
      path: `${Buffer.from(path)}` || '/',
      problem,
    }));
    report(flags, { equal, changed, different, findings }, [
      ...findings.map(({ path, problem }) => `${path}: ${problem}`),
      `${equal} equal, ${different} different, and ${changed} changed at the source since the last delta`,
    ]);
    if (different === 0 && changed > 0 && isWhole && standby.source?.late === true) {
      throw new CliError(mirrorRisks(standby).map(lineOf).join('\n  '));
    }
    if (different === 0) return;
    const mend = 'stop the mirror, and start it with --full';
    throw new CliError(
      `${numbered(different, 'path differs', 'paths differ')} on the standby`,
      knowsChanges
        ? mend
        : `the source has no history of that time, so these may be recent changes; if not, ${mend}`,
    );
  });
