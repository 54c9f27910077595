import { View } from '../../../core/namespace/history/view.ts';
import { directoriesAlong, namesOfPath, pathOfNames } from '../../../core/namespace/paths/names.ts';
import { listSettings } from '../../../core/namespace/paths/settings.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import type { HandedSetting, HandOver } from '../../../gen/ringfs/v1/paths.ts';
import { onlyInside } from '../access/key-rights.ts';
import { InodePaths } from '../replica/inode-paths.ts';
import type { SessionContext } from '../requests/context.ts';

/**
 * The settings of directories that were renamed, and of which the restore has made a copy at the
 * old path. Both directories exist, so only an administrator can say which one is meant.
 */
export async function movedAway(
  ctx: SessionContext,
  { top, original, moment }: HandOver,
  made: ReadonlySet<number>,
): Promise<HandedSetting[]> {
  if (original === undefined || made.size === 0) return [];
  const { state } = ctx.replica;
  const settings = await listSettings(state);
  const attrs = await onlyInside(
    ctx,
    await findAttrs(
      state,
      settings.map(({ root }) => root),
    ),
  );
  const living = attrs.flatMap(({ ino, nlink }) => (nlink > 0 ? [ino] : []));
  const view = new View(state, moment);
  const paths = new InodePaths(view, original);
  const found: HandedSetting[] = [];
  for (const attr of await findAttrs(view, [...new Set(living)])) {
    // Many quotas share a parent, whose place is remembered.
    const place = attr.ino === original ? original : attr.parent;
    const path = (await ctx.lead.past.scopes.hasDirectory({ moment, root: original }, place, false))
      ? await paths.of(attr.ino)
      : undefined;
    if (path === undefined) continue;
    const names = namesOfPath(path);
    const along = (await directoriesAlong(state, top, names)) ?? [];
    if (!along.some((ino) => made.has(ino))) continue;
    for (const { kind, name } of settings.filter(({ root }) => root === attr.ino)) {
      const problem = 'it has followed its directory to another path';
      found.push({ kind, name: ctx.rights === undefined ? name : '', path: pathOfNames(names), problem });
    }
  }
  return found;
}
