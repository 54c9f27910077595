/**
 * With FOLLOW_SERVERS=yes in its file, ringfs-mount@.service adds new servers to SERVERS there. The
 * next boot then finds the cluster even if all servers of the first day are gone.
 */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import path from 'node:path';
import { describeMount } from '../../../../mount/local-mounts.ts';
import { resolveMount } from '../../../../mount/mount-point.ts';
import { splitSource } from '../../../../mount/source.ts';
import { isAddress } from '../../../base/address.ts';
import { splitAddress } from '../../../io/http/split-address.ts';
import { configDirectory } from '../../../io/os/config-directory.ts';
import { ifReadable } from '../../../io/os/if-readable.ts';
import { writeStateFileSync } from '../../../io/os/state-file.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { warn } from '../../../text/terminal-text.ts';
import { recordSource } from '../mount-units.ts';

/** A change of the servers takes far longer than this. */
const INTERVAL_MS = 5_000;
const FOLLOWS = /^FOLLOW_SERVERS=yes[ \t\r]*$/m;
/** Other forms of the line are a person's, and stay. */
const SERVERS = /^SERVERS=("?)([^\s"'\\]+)\1(?=[ \t\r]*$)/gm;

const listedIn = (text: string): string[] =>
  [...text.matchAll(SERVERS)].flatMap((line) => splitSource(line[2]!).servers.split(','));

/**
 * The new text and source of a service's file. Undefined if the file is to stay as it is. `seen`
 * are the addresses that the mount has had since its start.
 */
export function withServers(
  text: string,
  known: readonly string[],
  seen?: ReadonlySet<string>,
): { readonly text: string; readonly source: string } | undefined {
  const [line, ...more] = text.matchAll(SERVERS);
  const old = line?.[2];
  if (!FOLLOWS.test(text) || old === undefined || more.length > 0) return undefined;
  const { servers } = splitSource(old);
  const addresses = known.filter(isAddress);
  const listed = servers.split(',');
  // A file that names none of them has been changed for another cluster.
  if (!addresses.some((each) => listed.includes(each))) return undefined;
  if (addresses.every((each) => listed.includes(each))) return undefined;
  // A host name may lead to the cluster when all addresses have changed.
  const names = listed.filter((each) => isAddress(each) && isIP(splitAddress(each).host) === 0);
  // `ringfs readdress` or a person has written these for the next reload.
  const added = listed.filter((each) => seen?.has(each) === false);
  const source = [...new Set([...addresses, ...names, ...added])].join(',') + old.slice(servers.length);
  return { text: text.replace(SERVERS, () => `SERVERS=${source}`), source };
}

const read = (file: string): string => ifReadable(() => readFileSync(file, 'latin1')) ?? '';

async function update(unit: string, file: string, mountPoint: string, seen: Set<string>): Promise<void> {
  const mounted = FOLLOWS.test(read(file)) ? await resolveMount(mountPoint) : undefined;
  const told = mounted && (await describeMount(mounted));
  for (const address of told?.addresses ?? []) seen.add(address);
  const next = told && withServers(read(file), told.addresses, seen);
  if (next === undefined) return;
  const real = realpathSync(file);
  writeStateFileSync(real, Buffer.from(next.text, 'latin1'), statSync(real).mode);
  await recordSource(unit, next.source);
}

/** Works until the result is aborted. A failure is logged once, and never ends the service. */
export function followServers(unit: string, mountPoint: string): AbortController {
  const [stop, timers] = [new AbortController(), new SystemTimers()];
  const file = path.join(configDirectory(), 'mount', `${/@(.*)\.service$/.exec(unit)?.[1]}.conf`);
  let logged = '';
  const follow = async (): Promise<never> => {
    const seen = new Set(listedIn(read(file)));
    for (;;) {
      await timers.sleep(INTERVAL_MS, stop.signal);
      await update(unit, file, mountPoint, seen).catch(({ message }: Error) => {
        if (message !== logged) warn(`cannot add the new servers to ${file}: ${message}`);
        logged = message;
      });
    }
  };
  follow().catch(() => {});
  return stop;
}
