import { concatBytes } from '../base/bytes.ts';
import { ScratchWriter } from '../core/namespace/check/scratch.ts';
import type { KvStore } from '../ports/kv-store.ts';
import type { Survey } from './survey.ts';
import type { Workspace } from './workspace.ts';

/** The new name of a block. Undefined if no server has a good copy. */
export type NewNameOf = (oldName: Uint8Array) => Promise<Uint8Array | undefined>;

const keyOf = (oldName: Uint8Array): Uint8Array => concatBytes([Uint8Array.of(1), oldName]);

/** Joins the names of the blocks of all servers. */
export async function joinNames(surveys: readonly Survey[], workspace: Workspace): Promise<NewNameOf> {
  const names: KvStore = await workspace.newStore();
  const writer = new ScratchWriter(names);
  for (const survey of surveys) {
    await survey.eachName(({ oldName, newName }) => writer.put(keyOf(oldName), newName));
  }
  await writer.flush();
  return (oldName) => names.get(keyOf(oldName));
}
