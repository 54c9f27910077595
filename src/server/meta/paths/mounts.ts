import type { Setting } from '../../../core/namespace/paths/settings.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { SettingKind } from '../../../gen/ringfs/v1/namespace.ts';
import type { LeaderContext } from '../requests/context.ts';

/** The mounted subdirectories of all sessions. A client with a path has none outside that path. */
export async function listMounts({ lead, replica }: LeaderContext): Promise<Setting[]> {
  const roots = new Set<number>();
  for (const { mounted = [], root } of lead.sessions.values()) {
    if (root === undefined) for (const ino of mounted) roots.add(ino);
    else if (mounted.length > 0) {
      for (const attr of await findAttrs(replica.state, mounted)) {
        if (await lead.parents.isInside(attr, root)) roots.add(attr.ino);
      }
    }
  }
  return [...roots].map((root) => ({ kind: SettingKind.MOUNT, name: '', root, path: '' }));
}
