import { S_ISGID, S_ISUID } from '../../base/posix.ts';
import { ACL_ACCESS_NAME } from '../../core/namespace/posix-acl.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { SetAttrRequest } from '../../ports/file-system.ts';
import type { OpenFile } from './open-file.ts';
import { accessListOf, type SourceMode, sourceModeOf } from './traits.ts';
import type { Work } from './tree.ts';

interface Wanted {
  /** As in `Files.copy`. */
  readonly preserve: boolean | undefined;
  /** They take precedence over the preserved ones. */
  readonly attributes: SetAttrRequest | undefined;
}

interface Copying {
  readonly sourceMode: SourceMode;
  readonly prepare: (file: OpenFile) => Promise<void>;
  /** Those that `prepare` does not set. */
  readonly attributes: SetAttrRequest | undefined;
}

/** The options with which a write of no bytes makes a copy of `source`. */
export async function optionsOfCopy(
  work: Work,
  source: OpenFile,
  { preserve, attributes }: Wanted,
): Promise<Copying> {
  return {
    sourceMode: sourceModeOf(work, await source.attributes()),
    async prepare(file) {
      const attr = await file.copyVersionOf(source);
      if (preserve === true) await preserveIn(work, file, attr, attributes);
    },
    attributes: preserve === true ? undefined : attributes,
  };
}

/** A set-ID bit stays only with its owner or group. */
async function preserveIn(
  work: Work,
  copy: OpenFile,
  source: Attr,
  more: Wanted['attributes'],
): Promise<void> {
  const list = await accessListOf(work, source);
  if (list !== undefined) await copy.setXattr(ACL_ACCESS_NAME, list);
  const { uid, gid } = await copy.attributes();
  const foreign = (uid === source.uid ? 0 : S_ISUID) | (gid === source.gid ? 0 : S_ISGID);
  const mtime = { sec: source.mtimeSec, nsec: source.mtimeNsec };
  await copy.setAttributes({ mode: source.mode & 0o7777 & ~foreign, mtime, ...more });
}
