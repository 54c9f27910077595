import { existsSync, readdirSync, readFileSync, statfsSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { MountInspector } from '../../../../mount/inspection.ts';
import { type MountEntry, runCommand } from '../../../../mount/mount-point.ts';
import { defaultMountLog } from '../../../daemon/mount/start/log-file.ts';
import { readManifest } from '../../../daemon/package-manifest.ts';
import { ifReadable } from '../../../io/os/if-readable.ts';
import { userName } from '../../../io/os/owner-names.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { profileReport } from '../profile/report.ts';
import { type Bundle, endOfFile } from './bundle.ts';

/** The parts of a bug report that need no cluster. */

/** Long enough to see which operations hang. */
const PROFILE_MS = 1_000;
const JOURNAL_LINES = 2_000;
const JOURNAL_TIMEOUT_MS = 5_000;
/** The files of a data directory that describe it. All others have keys, metadata or content. */
const STATE_FILES = ['cluster.json', 'run.json', 'ringfs.json'];

const timers = new SystemTimers();

export function aboutMachine(): object {
  const release = ifReadable(() => readFileSync('/etc/os-release', 'utf8')) ?? '';
  return {
    ringfs: readManifest().version,
    time: new Date().toISOString(),
    node: process.versions.node,
    system: /^PRETTY_NAME="?([^"\n]*)/m.exec(release)?.[1] ?? os.type(),
    kernel: os.release(),
    arch: os.arch(),
    host: os.hostname(),
    uid: process.geteuid?.(),
    cpus: os.availableParallelism(),
    load: os.loadavg(),
    memoryBytes: os.totalmem(),
    freeMemoryBytes: os.freemem(),
  };
}

/** `data` is that of `ringfs up`, or of one server. */
export async function addDataDirectory(bundle: Bundle, data: string): Promise<void> {
  const namesIn = (folder: string): string[] => ifReadable(() => readdirSync(path.join(data, folder))) ?? [];
  const entries = readdirSync(data);
  const { bsize, blocks, bavail } = statfsSync(data);
  bundle.addJson('data/directory.json', {
    data,
    entries,
    diskBytes: bsize * blocks,
    freeBytes: bsize * bavail,
  });
  for (const name of namesIn('keys')) bundle.hideContentOf(path.join(data, 'keys', name));
  const ofServers = entries.filter((name) => /^s\d+$/.test(name)).map((name) => `${name}/ringfs.json`);
  for (const name of [...STATE_FILES, ...ofServers].filter((each) => existsSync(path.join(data, each)))) {
    await bundle.attempt(name, () =>
      bundle.addText(`data/${name}`, endOfFile(path.join(data, name)).toString()),
    );
  }
  for (const name of namesIn('logs')) await bundle.addLog(path.join(data, 'logs', name));
}

export async function addMounts(bundle: Bundle, mounts: readonly MountEntry[]): Promise<void> {
  const described = mounts.map(async (mount) => {
    const log = defaultMountLog(mount.mountPoint);
    if (existsSync(log)) await bundle.addLog(log);
    return { ...mount, ...(await bundle.attempt(mount.mountPoint, () => inspected(bundle, mount))) };
  });
  bundle.addJson('mounts.json', await Promise.all(described));
}

async function inspected(bundle: Bundle, mount: MountEntry): Promise<object> {
  const inspector = await MountInspector.connect(mount, timers);
  if (inspector === undefined) {
    throw new Error('its process has died, or is of another user');
  }
  try {
    const description = await inspector.describe();
    const { keyFile, logFile } = description;
    if (keyFile !== undefined) bundle.hideContentOf(keyFile);
    // The mount of a user must not make root put any file into the bundle.
    if (logFile !== undefined) await bundle.addLog(logFile, mount.ownerUid);
    await inspector.profile({});
    await timers.sleep(PROFILE_MS);
    return {
      ...description,
      profile: profileReport(mount.mountPoint, await inspector.profile({}), userName),
    };
  } finally {
    inspector.close();
  }
}

/** The logs of servers that systemd runs. */
export async function addJournal(bundle: Bundle): Promise<void> {
  if (!existsSync('/run/systemd/system')) return;
  const args = ['--no-pager', '--quiet', '--output=short-iso', `--lines=${JOURNAL_LINES}`, '--unit=ringfs*'];
  const { failed, output } = await runCommand('journalctl', args, { timeoutMs: JOURNAL_TIMEOUT_MS });
  if (!failed && output !== '') bundle.addText('logs/journal.log', `${output}\n`);
}
