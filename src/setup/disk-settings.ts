import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parseDocument } from 'yaml';
import { decodeTextFile } from '../base/text-file.ts';
import { CliError } from '../text/cli-error.ts';
import { flagText } from '../text/config-file.ts';
import { spelledAs } from '../text/spelling.ts';
import { parseYamlFile } from '../text/yaml-file.ts';

/** The disks in the content of server.yaml. Each function throws CliError or TextFileError. */

const settingsIn = (bytes: Uint8Array): Record<string, unknown> =>
  (parseYamlFile(bytes).written ?? {}) as Record<string, unknown>;

const keyOf = (bytes: Uint8Array, name: string): string | undefined =>
  Object.keys(settingsIn(bytes)).find((key) => spelledAs(key, [name]) !== undefined);

/** Undefined if the file lacks this setting. */
export function listIn(bytes: Uint8Array, name: string): string[] | undefined {
  const key = keyOf(bytes, name);
  return key === undefined ? undefined : flagText(settingsIn(bytes)[key], key).split(',').filter(Boolean);
}

/** In the order of their ports. Services run in the root directory. */
export const disksIn = (bytes: Uint8Array): string[] =>
  (listIn(bytes, 'disk') ?? []).map((disk) => path.resolve('/', disk));

/** The file with these disks. Its comments and its other settings stay. */
export function withDisks(bytes: Uint8Array, disks: readonly string[]): string {
  const key = keyOf(bytes, 'disk') ?? 'disk';
  // With this schema, a name such as 007 stays text.
  const document = parseDocument(
    decodeTextFile(bytes, () => true),
    { schema: 'failsafe' },
  );
  document.set(key, document.createNode(disks, { flow: true }));
  const text = document.toString({ lineWidth: 0, flowCollectionPadding: false });
  if (isDeepStrictEqual(settingsIn(Buffer.from(text)), { ...settingsIn(bytes), [key]: disks })) return text;
  throw new CliError(
    'the disks cannot be added to the settings without a change to others',
    `write the line yourself, and repeat this command: disk: ${JSON.stringify(disks)}`,
  );
}
