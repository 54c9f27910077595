import { newKey, newKeyFile, writeNewKey } from '../../admin/new-keys.ts';
import { ClusterKey, isClusterKey } from '../../io/tls/cluster-key.ts';
import { contentKeyLine } from '../../io/tls/content-key.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { readKeyFile } from '../../io/tls/key-ring.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { printSecret } from '../../text/output.ts';
import { warn } from '../../text/terminal-text.ts';
import type { NewKeyFlags, RotateKeyFlags } from '../definitions/access.ts';

/** Throws CliError. */
export async function runKeyNew(flags: NewKeyFlags): Promise<void> {
  const { encrypt = false, out } = flags;
  if (out === undefined) return printSecret(newKeyFile(encrypt));
  try {
    writeNewKey(out, encrypt);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== 'EEXIST') throw new CliError(`cannot write ${out}: ${message}`);
    throw new CliError(`${out} exists, and a cluster may need it`, 'use that key, or name another file');
  }
}

/** With `file`, it only prints a new key and the newest one of that file. Throws CliError. */
export async function runKeyRotate(file: string | undefined, flags: RotateKeyFlags): Promise<void> {
  if (file === undefined) return await (await import('./key-rotation.ts')).rotateCluster(flags);
  if (flags.finish === true || flags.dryRun === true || flags.json === true) {
    throw usageError(
      'with a file, this command only prints a new key file',
      `for the cluster, write: --key ${file}`,
    );
  }
  const { keys, contentKey } = linesOf(file);
  printSecret(`${newKey()}${keys[0]}\n${contentKey === undefined ? '' : `${contentKey}\n`}`);
  if (contentKey === undefined) return;
  process.stderr.write(
    'ringfs: the new file has the content key as its third line; a server with that line can read all files\n' +
      '  give servers a copy without it: ringfs key for-servers NEW_FILE > server.key\n',
  );
}

/** Prints the keys of `file` without its content key. Throws CliError. */
export async function runKeyForServers(file: string): Promise<void> {
  const { keys, contentKey } = linesOf(file);
  printSecret(`${keys.join('\n')}\n`);
  if (contentKey === undefined) return;
  warn(`keep ${file}: without its content key, nobody can read the files`);
}

/** The lines of the key file of a cluster, the newest key first. Throws CliError. */
function linesOf(file: string): {
  readonly keys: readonly string[];
  readonly contentKey: string | undefined;
} {
  try {
    const text = readKeyFile(file);
    ClusterKey.parse(text);
    const keys = text.split('\n').filter(isClusterKey);
    return { keys: keys.map((line) => line.trim()), contentKey: contentKeyLine(text) };
  } catch (error) {
    if (!(error instanceof KeyError)) throw error;
    throw new CliError(`no key of a cluster in ${file}: ${error.message}`);
  }
}
