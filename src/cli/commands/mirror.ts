import type { FileFlags } from '../../admin/file-session.ts';
import { lineOf } from '../../admin/health/finding.ts';
import { mirrorLines, mirrorReport, mirrorRisks } from '../../admin/health/mirror-report.ts';
import { takesWrites } from '../../core/namespace/mirror/row.ts';
import { keepInStep } from '../../daemon/mirror/mirror-loop.ts';
import {
  ownContact,
  type PairFlags,
  partsOf,
  untilStopped,
  withPair,
  withSite,
} from '../../daemon/mirror/sites.ts';
import { freeze } from '../../mirror/pairing.ts';
import { MirrorError } from '../../mirror/site.ts';
import { promote } from '../../mirror/standby.ts';
import { type Finding, preview, verify } from '../../mirror/verify.ts';
import { CliError } from '../../text/cli-error.ts';
import { whenText } from '../../text/local-time.ts';
import { numbered, report, withRest } from '../../text/output.ts';
import type {
  ExchangeFlags,
  FreezeFlags,
  MirrorFlags,
  PromoteFlags,
  VerifyFlags,
} from '../definitions/mirror.ts';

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

function reportPlan(flags: FileFlags, changes: boolean, plan: string): void {
  report(flags, { dryRun: true, changes }, [changes ? plan : 'nothing would change']);
}

const mirrorCommand = (from: string, to: string): string => `ringfs mirror --servers ${from} --to ${to}`;

export const runSwitch = (flags: ExchangeFlags): Promise<void> =>
  withPair(flags, async ({ mirror, source, target }) => {
    const [from, to] = [source.name, target.name];
    if (flags.dryRun === true) {
      return reportPlan(
        flags,
        await mirror.plan('switch'),
        `${to} would take the writes, and ${from} would be its standby`,
      );
    }
    await mirror.switch(flags.force === true);
    report(flags, { source: to, standby: from }, [
      `${to} takes the writes, and ${from} is its standby; keep it in step with: ${mirrorCommand(to, from)}`,
    ]);
  });

export const runRejoin = (flags: ExchangeFlags): Promise<void> =>
  withPair(flags, async ({ mirror, source, target }) => {
    const [from, to] = [source.name, target.name];
    if (flags.dryRun === true) {
      return reportPlan(
        flags,
        await mirror.plan('rejoin'),
        `a snapshot would keep the tree of ${to}, and the next delta would replace it with that of ${from}`,
      );
    }
    const snapshot = await mirror.rejoin(flags.force === true);
    report(flags, { source: from, standby: to, snapshot: snapshot ?? null }, [
      ...(snapshot === undefined ? [] : [`the snapshot ${snapshot} of ${to} keeps the tree that it had`]),
      `${to} is a standby of ${from}; keep it in step with: ${mirrorCommand(from, to)}`,
    ]);
  });

export const runPromote = (flags: PromoteFlags): Promise<void> =>
  untilStopped((signal) =>
    withSite(ownContact(flags), signal, async (site) => {
      const parts = partsOf({}, signal);
      const { row } = (
        await promote(parts, site, flags.force === true, flags.dryRun).finally(() => parts.bar.end())
      ).state;
      const source = row.shown > 0 && row.source?.timeMs !== 0 ? row.source : undefined;
      const asOf = source === undefined ? null : new Date(source.timeMs);
      if (flags.dryRun === true) {
        const tree = asOf === null ? '' : `, with the tree of ${source?.name} as of ${whenText(asOf)}`;
        return reportPlan(flags, !takesWrites(row), `${site.name} would take writes${tree}`);
      }
      report(flags, { promoted: !takesWrites(row), asOf }, [
        `${site.name} takes writes${takesWrites(row) ? ' already' : ''}`,
        ...(asOf === null
          ? []
          : [
              `it has the tree of ${source?.name} as of ${whenText(asOf)}`,
              'if that cluster comes back, stop its writes with: ringfs mirror freeze',
            ]),
      ]);
    }),
  );

export const runFreeze = (flags: FreezeFlags): Promise<void> =>
  withSite(ownContact(flags), undefined, async (site) => {
    await freeze(site, { ifEmpty: false, force: flags.force === true });
    report(flags, { frozen: true }, [`${site.name} takes no writes until: ringfs mirror promote`]);
  });

export const runForget = (typed: string, flags: FileFlags): Promise<void> =>
  withSite(ownContact(flags), undefined, async ({ meta: { mirror } }) => {
    const { standbys } = (await mirror.read()).row;
    // A new standby may have the addresses of the one that it replaces. The list has that first.
    const standby = standbys.find(({ name, identity }) => typed === name || typed === identity);
    if (standby === undefined) {
      throw new MirrorError(`there is no standby ${typed}`, 'see: ringfs mirror status');
    }
    await mirror.change({ $case: 'forgetStandby', value: standby.identity });
    report(flags, { forgotten: standby.identity }, [`forgot the standby ${standby.name}`]);
  });
