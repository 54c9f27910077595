import * as fs from 'node:fs';
import path from 'node:path';
import { decodeTextFile } from '../../base/text-file.ts';
import { syncDirectorySync } from '../os/sync-directory.ts';
import { isClusterKey } from './cluster-key.ts';
import { KeyError } from './key-error.ts';

/** Changes of key files. Each keeps the owner, the mode, the content key and lines of comments. */

const MODE_BITS = 0o777;

const linesOf = (file: string): string[] =>
  decodeTextFile(fs.readFileSync(file), () => true)
    .trimEnd()
    .split('\n');

function writing(file: string, write: () => void): void {
  try {
    write();
  } catch (error) {
    const { message } = error as Error;
    throw new KeyError(`cannot write ${file}: ${message.replace(/, \w+ '.*$/, '')}`);
  }
}

function withFile(file: string, flags: string, use: (fd: number) => void): void {
  const fd = fs.openSync(file, flags, 0o600);
  try {
    use(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** Why this process cannot change `file`. Undefined if it can. */
export function writeProblemOf(file: string): string | undefined {
  try {
    writing(file, () => withFile(file, 'r+', () => undefined));
    return undefined;
  } catch (error) {
    return (error as KeyError).message;
  }
}

/**
 * Keeps the inode, because the sandbox of a server opens only that one for writing. Empty lines
 * make the room durable first. So a crash or a full disk cannot cut the text, and one write to the
 * first sector changes all keys.
 */
function overwrite(file: string, text: string): void {
  withFile(file, 'r+', (fd) => {
    const { size } = fs.fstatSync(fd);
    const bytes = Buffer.alloc(Math.max(size, Buffer.byteLength(text)), '\n');
    const put = (from: number): void => {
      const length = bytes.length - from;
      if (fs.writeSync(fd, bytes, from, length, from) < length) throw new Error('the disk is full');
      fs.fsyncSync(fd);
    };
    put(size);
    const length = bytes.write(text);
    put(0);
    fs.ftruncateSync(fd, length);
  });
}

/** Puts the line of a new cluster key before the present one. Throws KeyError. */
export function addClusterKey(file: string, key: string): void {
  writing(file, () => {
    const lines = linesOf(file);
    overwrite(file, `${lines.toSpliced(lines.findIndex(isClusterKey), 0, key).join('\n')}\n`);
  });
}

/** Removes every cluster key but the first. Throws KeyError. */
export function dropOldClusterKey(file: string): void {
  writing(file, () => {
    const lines = linesOf(file);
    const first = lines.findIndex(isClusterKey);
    overwrite(file, `${lines.filter((line, at) => at === first || !isClusterKey(line)).join('\n')}\n`);
  });
}

/** The key of a client fills several sectors, so a draft takes its name. Throws KeyError. */
export function replaceClientKey(file: string, keyText: string): void {
  writing(file, () => {
    const comments = linesOf(file).filter((line) => line.trimStart().startsWith('#'));
    const target = fs.realpathSync(file);
    const { uid, gid, mode } = fs.statSync(target);
    // Several mounts may share the file.
    const draft = `${target}.${process.pid}.tmp`;
    try {
      fs.rmSync(draft, { force: true });
      withFile(draft, 'wx', (fd) => {
        fs.fchownSync(fd, uid, gid);
        fs.fchmodSync(fd, mode & MODE_BITS);
        fs.writeFileSync(fd, [...comments, keyText].join('\n'));
        fs.fsyncSync(fd);
      });
      fs.renameSync(draft, target);
    } finally {
      fs.rmSync(draft, { force: true });
    }
    syncDirectorySync(path.dirname(target));
  });
}
