import { isIPv6 } from 'node:net';
import { isAddress, isWildcard } from '../base/address.ts';
import { usageError } from '../text/cli-error.ts';

/** From old to new. A key is a host or an address, in lower case. Its value is of the same kind. */
export type AddressChanges = ReadonlyMap<string, string>;

/** A whole HOST:PORT in the text of a setting. */
const ADDRESS = /(?<![\w.-])(\[[0-9a-f:.]+\]|\w[\w.-]*):(\d{1,5})(?![\w.-])/gi;
/** The default name of a cluster has the addresses of its first day, and never changes. */
const KEPT_LINE = /^\s*(#|["']?cluster[-_]?id["']?\s*:)/i;

const HINT = 'write OLD=NEW, such as 10.0.0.1=10.1.0.1, 10.0.0.1=host1 or host1:7400=host1:7500';

function parseSide(text: string): { readonly text: string; readonly hasPort: boolean } {
  const side = isIPv6(text) ? `[${text}]` : text;
  const hasPort = isAddress(side);
  const address = hasPort ? side : `${side}:1`;
  if (!isAddress(address) || isWildcard(address)) {
    throw usageError(`'${text}' is no address of a server`, HINT);
  }
  return { text: side, hasPort };
}

/** Throws a usage error. */
export function parseChanges(words: readonly string[]): AddressChanges {
  const changes = new Map<string, string>();
  for (const word of words) {
    const [from, to, ...more] = word.split('=').map(parseSide);
    if (from === undefined || to === undefined || more.length > 0) {
      throw usageError(`'${word}' is no pair of addresses`, HINT);
    }
    if (from.hasPort !== to.hasPort) throw usageError(`only one side of '${word}' has a port`, HINT);
    if (changes.has(from.text.toLowerCase())) throw usageError(`${from.text} has two new addresses`);
    changes.set(from.text.toLowerCase(), to.text);
  }
  const hostOf = (side: string): string => (isAddress(side) ? side.replace(/:\d+$/, '') : side);
  const olds = [...changes.keys()];
  for (const to of changes.values()) {
    // A repeated command would change such an address a second time.
    const side = to.toLowerCase();
    if (!olds.some((old) => old === side || old === hostOf(side) || hostOf(old) === side)) continue;
    throw usageError(
      `${to} is both an old and a new address`,
      'leave out servers that keep their address; if servers swap addresses, edit the settings by hand',
    );
  }
  return changes;
}

/** Replaces the addresses in the text of a file. All other text stays, and so do comments. */
export function withChanges(text: string, changes: AddressChanges): string {
  const changed = (address: string, host: string, port: string): string => {
    const newHost = changes.get(host.toLowerCase());
    return changes.get(address.toLowerCase()) ?? (newHost === undefined ? address : `${newHost}:${port}`);
  };
  // YAML would take a value that begins with a bracket for a list.
  const quoted = (line: string): string =>
    line.replace(/^(\s*(?:[\w-]+:|-)\s+)(\[[0-9a-f:.]+\]:\d\S*)/i, '$1"$2"');
  return text
    .split('\n')
    .map((line) => (KEPT_LINE.test(line) ? line : quoted(line.replace(ADDRESS, changed))))
    .join('\n');
}

/** Whether the text has a new address, as it has after the change. */
export const hasNewAddress = (text: string, changes: AddressChanges): boolean =>
  withChanges(text, new Map([...changes].map(([from, to]) => [to.toLowerCase(), from]))) !== text;
