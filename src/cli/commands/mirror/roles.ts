import type { FileFlags } from '../../../admin/file-session.ts';
import { takesWrites } from '../../../core/namespace/mirror/row.ts';
import { ownContact, partsOf, untilStopped, withPair, withSite } from '../../../daemon/mirror/sites.ts';
import { freeze } from '../../../mirror/pairing.ts';
import { MirrorError } from '../../../mirror/site.ts';
import { promote } from '../../../mirror/standby.ts';
import { whenText } from '../../../text/local-time.ts';
import { report } from '../../../text/output.ts';
import type { ExchangeFlags, FreezeFlags, PromoteFlags } from '../../definitions/mirror.ts';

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
