import type { OpContext } from '../../ports/file-system.ts';
import type { VfsCore } from './core.ts';
import type { WriteBack } from './write-back.ts';

/** Context of an operation inside the VFS. */
export interface VfsContext extends OpContext {
  readonly core: VfsCore;
  readonly writeBack: WriteBack;
}
