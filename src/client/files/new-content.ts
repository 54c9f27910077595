import type { Ino } from '../../base/ids.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Caller, SetAttrRequest } from '../../ports/file-system.ts';
import type { Pieces } from './held-body.ts';
import { newMode } from './new-mode.ts';
import type { OpenFile } from './open-file.ts';
import type { Entry } from './resolve.ts';
import type { SourceMode, Traits, Xattr } from './traits.ts';

/** What a file has from the start, also if it replaces another one. */
export interface Description {
  /** A content record among them is bound to the new content. */
  readonly xattrs?: readonly Xattr[] | undefined;
  /** They are set after an access list. */
  readonly attributes?: SetAttrRequest | undefined;
}

export interface NewContent {
  /** An error that it throws leaves the old file as it is. */
  readonly content: Pieces;
  /** Owner of a file that did not exist. Otherwise, the owner stays. */
  readonly caller: Caller;
  /** Permission bits of a file that did not exist. Default: see `newMode`. */
  readonly mode?: number | undefined;
  /** For a copy: the permission bits of its source, which limit that default. */
  readonly sourceMode?: number | SourceMode | undefined;
  /**
   * For a save in steps: the traits of the file that has just lost the name. They apply if the name
   * is still free.
   */
  readonly predecessor?: Traits | undefined;
  /**
   * Called with the file that is about to be replaced, perhaps several times. It throws if the file
   * must not be replaced. The commit fails if the file changes after the call. `successor` is the
   * unnamed file that has the content, if there is one.
   */
  readonly check?: ((old: Attr | undefined, successor?: Ino) => void | Promise<void>) | undefined;
  /** The content is short, and on its way already. So `check` is not called before it is read. */
  readonly checksLate?: boolean | undefined;
  /** Whether `check` needs a successor before this file is replaced. */
  readonly needsSuccessor?: ((old: Attr) => boolean) | undefined;
  /** Called once, when the content is complete. An error that it throws leaves the old file. */
  readonly describe?: ((size: number) => Description | Promise<Description>) | undefined;
  /**
   * Called with the complete file, before `describe`. It may write more. With it, also small
   * content goes through an unnamed file.
   */
  readonly prepare?: ((file: OpenFile) => Promise<void>) | undefined;
  /**
   * Finds the place again if its directory was removed meanwhile. Without it, that is an error:
   * ENOENT or ESTALE.
   */
  readonly place?: (() => Promise<Entry>) | undefined;
  /**
   * The directory of the file does not exist yet, and `entry.parent` is an ancestor of it. `place`
   * is called when the content is complete.
   */
  readonly placeLate?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Replaced {
  readonly attr: Attr;
  /** False if a file was replaced. */
  readonly created: boolean;
}

/** What to ask for when the file is made in `directory`, if it does not exist. */
export async function rightsOfNew(
  { caller, mode, sourceMode }: NewContent,
  directory: Ino,
): Promise<ReturnType<typeof newMode>> {
  const limit = typeof sourceMode === 'function' ? await sourceMode(directory) : sourceMode;
  return newMode('file', caller, mode, limit);
}
