import type { Ino } from '../../../base/ids.ts';
import { type NewContent, type Replaced, replaceFile } from '../../../client/files/replace-file.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Caller } from '../../../ports/file-system.ts';
import { newOwner } from '../new-owner.ts';
import type { Call } from './call.ts';
import { entryOf, type Resource } from './resource.ts';

export interface Save
  extends Pick<NewContent, 'content' | 'sourceMode' | 'predecessor' | 'prepare' | 'describe' | 'checksLate'> {
  /**
   * Throws if the request may not replace the file as it is now. It is called before the content
   * is read, and again before the commit.
   */
  readonly check: (current: Resource) => Promise<void>;
}

/** The owner of what a request makes at a resource. It is the same as on the web page. */
export const ownerAt = ({ context, request }: Call, { names }: Resource): Promise<Caller> =>
  newOwner(context, { names, directory: false }, { ...request, query: { inherit: '' } });

/** Makes or replaces a file as a whole. A replaced file passes on its locks. */
export async function save(call: Call, resource: Resource, options: Save): Promise<Replaced> {
  const entry = entryOf(resource);
  let complete: Ino | undefined;
  let settleLocks: ((replaced: boolean) => Promise<void>) | undefined;
  // The commit fails, and this runs again, if `old` changes in between.
  const check = async (old: Attr | undefined, successor?: Ino): Promise<void> => {
    complete = successor;
    await settleLocks?.(false);
    await options.check({ ...resource, attr: old });
    if (complete === undefined || old === undefined) return;
    settleLocks = await call.locks.extend(call, old.ino, complete);
  };
  const needsSuccessor = ({ ino }: Attr): boolean => call.locks.on(ino).length > 0;
  let replaced: Replaced | undefined;
  try {
    const content = { ...options, ...call.ctx, caller: await ownerAt(call, resource), check, needsSuccessor };
    replaced = await replaceFile(call.tree, entry, resource.attr, content);
    return replaced;
  } finally {
    await settleLocks?.(replaced?.created === false && replaced.attr.ino === complete);
  }
}
