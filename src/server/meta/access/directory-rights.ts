import type { LeaderContext } from '../requests/context.ts';

/** Whether the key of a request reaches a directory, and has the permissions `wanted` on it. */
export async function mayUseDirectory(
  { lead, rights }: LeaderContext,
  directory: number,
  wanted: number,
): Promise<boolean> {
  const key = await lead.permissions.of(rights);
  if (key === undefined) return true;
  const attr = await key.tree.find(directory);
  return attr !== undefined && (await key.permits(attr, wanted)) && (await key.reaches(attr));
}
