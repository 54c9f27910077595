import { createHash } from 'node:crypto';
import { stringify } from 'yaml';
import { isLoopback } from '../base/address.ts';
import { COMMAND, escapedPath, keyFileOf, PACKAGE_COMMAND } from './layout.ts';
import type { MachineRecord, ServerRecord } from './record.ts';

/** The content of the files that the setup writes. Each format gets its own quoting. */

const isPlain = (text: string): boolean => /^[\w@+=:,./-]+$/.test(text);

export const shellWord = (text: string): string =>
  isPlain(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** The command that undoes the join of this record. */
export const leaveCommand = ({ instance, mount }: Pick<MachineRecord, 'instance' | 'mount'>): string =>
  `ringfs leave${instance === undefined ? '' : ` ${shellWord(mount ?? 'DIR')}`}`;

/** A value in an EnvironmentFile of systemd.exec(5). */
const environmentValue = (text: string): string =>
  isPlain(text) ? text : `"${text.replaceAll(/["\\$`]/g, '\\$&')}"`;

/** A word in a unit, see systemd.syntax(7). */
const unitWord = (text: string): string =>
  isPlain(text) ? text : `"${text.replaceAll(/["\\]/g, '\\$&').replaceAll('%', '%%')}"`;

/** All addresses, so that a later change of `advertise` is enough to move the server. */
export function listenAddressOf(advertise: string): string {
  if (isLoopback(advertise)) return advertise;
  return `${advertise.startsWith('[') ? '[::]' : '0.0.0.0'}${advertise.slice(advertise.lastIndexOf(':'))}`;
}

export function serverText({ command, name, servers }: MachineRecord, server: ServerRecord): string {
  const { advertise, data, roles, rejoin, replicas, restores } = server;
  const others = servers.filter((address) => address !== advertise);
  const settings = {
    id: name,
    ...(roles.includes('meta') ? {} : { roles: roles.join(',') }),
    listen: listenAddressOf(advertise),
    advertise,
    key: keyFileOf('server'),
    data,
    ...(command === 'init' ? { peers: `${name}=${advertise}` } : { join: others.join(',') }),
    ...(replicas !== undefined && { replicas }),
    ...(rejoin && { rejoin: 'yes' }),
    ...(restores && { 'cluster-id': restores.name, restores: restores.identity }),
  };
  const head = `# Written by ringfs ${command}. You may edit it. All settings: ringfs server --help`;
  return `${head}\n${stringify(settings, { lineWidth: 0 })}`;
}

export const mountOptionsOf = ({ role, instance, readOnly, isSeparate }: MachineRecord): string =>
  `key=${keyFileOf(role, instance)},bg${readOnly === true ? ',ro' : ''}${isSeparate === true ? ',nosharecache' : ''}`;

export const mountText = (record: MachineRecord, directory: string): string =>
  [
    `# Written by ringfs ${record.command}. You may edit it. All options: ringfs mount --help`,
    `SERVERS=${environmentValue(record.servers.join(','))}`,
    `DIRECTORY=${environmentValue(directory)}`,
    `OPTIONS=${environmentValue(mountOptionsOf(record))}`,
    '# The service adds new servers to SERVERS, so that the next boot finds the cluster.',
    'FOLLOW_SERVERS=yes',
    '',
  ].join('\n');

const SIGNATURE = /^# Written by ringfs, which leaves this file alone once it is edited\. Checksum: (\w+)\n/m;
const checksumOf = (body: string): string => createHash('sha256').update(body).digest('hex').slice(0, 16);

/** The signature is the first line, or follows the `#!` line of a script. */
export function signed(body: string): string {
  const line = `# Written by ringfs, which leaves this file alone once it is edited. Checksum: ${checksumOf(body)}\n`;
  return body.replace(/^(#!.*\n)?/, (interpreter) => interpreter + line);
}

/** Whether some release has written this file of systemd, and no person has changed it. */
export function isUnedited(text: string): boolean {
  const [line, checksum] = SIGNATURE.exec(text) ?? [];
  return line !== undefined && checksum === checksumOf(text.replace(line, ''));
}

/** A unit of the Debian package, for another installation. `searchPath` leads to its Node.js. */
export function unitText(packaged: string, searchPath: string | undefined, command = COMMAND): string {
  const environment = searchPath === undefined ? '' : `Environment=${unitWord(`PATH=${searchPath}`)}\n`;
  const body = packaged.replaceAll(PACKAGE_COMMAND, command);
  return signed(body.replace('[Service]\n', (section) => section + environment));
}

/** Lets the server wait for the disk with another data directory, and write below `writable`. */
export const dataDropInText = (data: string, writable: string): string =>
  signed(`[Unit]\nRequiresMountsFor=${unitWord(data)}\n\n[Service]\nReadWritePaths=${unitWord(writable)}\n`);

/**
 * Lets the server wait for a further disk, and write below `writable`. Unlike RequiresMountsFor,
 * this lets it start and go on without a disk that has failed.
 */
export function diskDropInText(mountPoint: string, writable: string): string {
  const unit = `${escapedPath(mountPoint)}.mount`;
  return signed(
    `[Unit]\nWants=${unit}\nAfter=${unit}\n\n[Service]\nReadWritePaths=${unitWord(`-${writable}`)}\n`,
  );
}
