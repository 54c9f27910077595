import type { MountDescription } from '../../../../mount/inspection.ts';
import { type Finding, ok, warning } from '../../../admin/health/finding.ts';
import { numbered } from '../../../text/output.ts';
import { describeMount, ringfsMounts } from '../../local-mounts.ts';

/** `installed` is the version of this program. */
export function mountFinding(
  mountPoint: string,
  {
    version,
    restarts,
    takeoverLimit,
    logFile,
  }: Pick<MountDescription, 'version' | 'restarts' | 'takeoverLimit' | 'logFile'>,
  installed: string,
): Finding {
  const runs = `the mount on ${mountPoint} runs RingFS ${version}`;
  if (restarts === undefined) return warning(`${runs}, without a keeper`, 'unmount it and mount it again');
  const what = `${runs}, with ${numbered(restarts, 'restart')}`;
  if (takeoverLimit !== undefined) {
    return warning(`${what}, and survives no crash: ${takeoverLimit}`, 'see docs/start/mounting.md');
  }
  if (version !== installed) {
    return warning(what, `for ${installed}, run: ringfs mount --replace ${mountPoint}`);
  }
  return restarts === 0 ? ok(what) : warning(what, `${logFile ?? 'its log'} says why`);
}

/** One for each mount of this machine that answers this user. */
export async function mountFindings(installed: string): Promise<Finding[]> {
  const mounts = ringfsMounts().filter(
    (each, at, all) => all.findIndex(({ device }) => device === each.device) === at,
  );
  const findings = mounts.map(async (mount) => {
    const told = await describeMount(mount);
    return told === undefined ? [] : [mountFinding(mount.mountPoint, told, installed)];
  });
  return (await Promise.all(findings)).flat();
}
