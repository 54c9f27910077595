import type { MountDescription } from '../../../../mount/inspection.ts';
import { hasWorker, isAlive, type KeptMount } from '../../../../mount/keeper/kept-mount.ts';
import { describeMount, fileSystemMounts, isOwnMount } from '../../../../mount/local-mounts.ts';
import { keptMount } from '../../../../mount/serving-process.ts';
import { memoryFinding } from '../../../admin/health/cluster-findings.ts';
import { type Finding, ok, warning } from '../../../admin/health/finding.ts';
import { bindingText } from '../../../daemon/mount/key-binding.ts';
import { numbered } from '../../../text/output.ts';

const MANUAL = 'see docs/start/mounting.md';

/** `installed` is the version of this program. */
function mountFinding(mountPoint: string, told: MountDescription, installed: string): Finding {
  const { version, restarts, takeoverLimit, problem, cacheFailures = 0, logFile = 'its log' } = told;
  const runs = `the mount on ${mountPoint} runs RingFS ${version}`;
  if (restarts === undefined) return warning(`${runs}, without a keeper`, 'unmount it and mount it again');
  const what = `${runs}, with ${numbered(restarts, 'restart')}`;
  if (takeoverLimit !== undefined) return warning(`${what}, and survives no crash: ${takeoverLimit}`, MANUAL);
  if (problem !== undefined) return warning(`${what}, but ${problem}`, `see ${logFile}`);
  if (version !== installed) {
    return warning(what, `for ${installed}, run: ringfs mount --replace ${mountPoint}`);
  }
  if (cacheFailures > 0) return warning(`${what}, and its cache on disk has failed`, `${logFile} says why`);
  return restarts === 0 ? ok(what) : warning(what, `${logFile} says why`);
}

/** For a mount that does not answer. Undefined if its processes are not visible here. */
function silentFinding(mountPoint: string, kept: KeptMount): Finding | undefined {
  const { keeper, worker, trouble = 'a takeover is under way' } = kept.state;
  const mount = `the mount on ${mountPoint}`;
  if (hasWorker(kept)) {
    return warning(
      `${mount} has a worker that does not answer`,
      `if that lasts, run: ringfs mount --replace ${mountPoint}, or: kill -KILL ${worker.pid}`,
    );
  }
  return isAlive(keeper) ? warning(`${mount} has no worker, so calls wait: ${trouble}`, MANUAL) : undefined;
}

/** One for each mount of this machine that this user may ask. */
export async function mountFindings(installed: string): Promise<Finding[]> {
  const findings = fileSystemMounts().map(async (mount) => {
    const told = await describeMount(mount);
    // Root must not follow the paths in the record of another user.
    const kept = isOwnMount(mount) ? await keptMount(mount) : undefined;
    if (told === undefined) return (kept && silentFinding(mount.mountPoint, kept)) ?? [];
    const { mode, keySquash, memory } = told;
    const it = `the mount on ${mount.mountPoint}`;
    return [
      mountFinding(mount.mountPoint, told, installed),
      ...(mode === undefined ? [] : [ok(`${it} is ${mode.name}: ${mode.reason}`)]),
      ...(keySquash === undefined ? [] : [ok(`${it} is bound: ${bindingText(keySquash)}`)]),
      ...memoryFinding(it, memory),
    ];
  });
  return (await Promise.all(findings)).flat();
}
