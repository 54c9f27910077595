import ignore, { type Ignore } from 'ignore';
import { STATE_DIRECTORY } from '../ports/local-folder.ts';

/** The patterns of one directory. Several versions hold together while the sides disagree. */
interface Level {
  readonly directory: string;
  readonly versions: readonly Ignore[];
}

/** Git compares bytes: `?` is one byte, and so is a member of `[...]`. */
const bytesOf = (text: string): string => Buffer.from(text).toString('latin1');

const matcher = (): Ignore => ignore({ ignorecase: false });

function relative({ directory }: Level, path: string, isDirectory: boolean): string {
  return bytesOf(path.slice(directory === '' ? 0 : directory.length + 1) + (isDirectory ? '/' : ''));
}

/** Which entries of one directory are not synced, by the rules of gitignore(5). */
export class IgnoreRules {
  /** The deepest directory comes first, because its patterns override those above it. */
  readonly #levels: readonly Level[];

  constructor(levels: readonly Level[] = []) {
    this.#levels = levels;
  }

  /** The rules inside `directory`, which is not ignored and has ignore files with these texts. */
  inside(directory: string, texts: readonly string[]): IgnoreRules {
    const above = this.#levels.map((level) => entering(level, directory));
    if (texts.length === 0 && above.every((level, at) => level === this.#levels[at])) return this;
    const own = {
      directory,
      versions: texts.map((text) => matcher().add(bytesOf(text).split('\n').map(asPattern))),
    };
    return new IgnoreRules(texts.length === 0 ? above : [own, ...above]);
  }

  /** `path` is below the directory of these rules. */
  ignores(path: string, isDirectory: boolean): boolean {
    if (path.includes(STATE_DIRECTORY) && `/${path}/`.includes(`/${STATE_DIRECTORY}/`)) return true;
    for (const level of this.#levels) {
      const name = relative(level, path, isDirectory);
      const verdicts = level.versions.map((version) => version.test(name));
      if (verdicts.some(({ ignored }) => ignored)) return true;
      if (verdicts.every(({ unignored }) => unignored)) return false;
    }
    return false;
  }
}

/** `Icon\r\r` names a file that ends with CR. The library would drop that CR as a line end. */
const asPattern = (line: string): string => line.replace(/\r$/, '[\r]');

/**
 * A deeper ignore file may take back a directory that this level ignores. The library would still
 * ignore all that is below it, so the level learns the exception.
 */
function entering(level: Level, directory: string): Level {
  const name = relative(level, directory, true);
  if (!level.versions.some((version) => version.ignores(name))) return level;
  const exception = `!/${name.replace(/[\\*?[\] ]/g, '\\$&')}`;
  return { ...level, versions: level.versions.map((version) => matcher().add(version).add([exception])) };
}
