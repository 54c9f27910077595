import { readFileSync, realpathSync, statSync } from 'node:fs';
import { readMachineFiles } from '../admin/discovery/machine-clusters.ts';
import { configDirectory } from '../io/os/config-directory.ts';
import { ifReadable } from '../io/os/if-readable.ts';
import { CliError } from '../text/cli-error.ts';
import { flagText } from '../text/config-file.ts';
import { parseYamlFile } from '../text/yaml-file.ts';
import { serverFile } from './layout.ts';
import type { FileStep } from './steps.ts';

/** What the files of this machine say now. A person may have written or changed them. */

export interface OwnServer {
  readonly name: string;
  readonly data: string;
  /** Its own address is the first. */
  readonly servers: readonly string[];
  readonly keyFile: string | undefined;
}

/** Undefined if there is no server.yaml. Throws CliError. */
export function ownServer(): OwnServer | undefined {
  const file = serverFile();
  const { clusters, problems } = readMachineFiles(configDirectory());
  const named = clusters.find((each) => each.file === file);
  if (named === undefined) {
    const problem = problems.find(({ message }) => message.includes(file));
    if (problem !== undefined) throw new CliError(problem.message, 'correct that file');
    return undefined;
  }
  const { id, data } = parseYamlFile(readFileSync(file)).written as Record<string, unknown>;
  const [name, directory] = [flagText(id, `${file}: id`), flagText(data, `${file}: data`)];
  return { name, data: directory, servers: named.servers, keyFile: named.keyFile };
}

/** DIRECTORY in the file of a mount service, as systemd reads it. */
export function directoryIn(file: string): string | undefined {
  const text = ifReadable(() => readFileSync(file, 'utf8')) ?? '';
  const [, quote, value] = [...text.matchAll(/^\s*DIRECTORY\s*=[ \t]*(["']?)(.+?)\1[ \t]*$/gm)].at(-1) ?? [];
  return quote === "'" ? value : value?.replaceAll(quote === '' ? /\\(.)/g : /\\(["\\$`])/g, '$1');
}

/** Gives a file of settings another text. Its owner and its mode stay. */
export function editStep(file: string, text: string): FileStep {
  const { mode, uid, gid } = statSync(file);
  const kept = { mode: mode & 0o777, owner: { uid, gid }, isSecret: (mode & 0o004) === 0 };
  return { kind: 'file', path: realpathSync(file), text, replaces: true, ...kept };
}
