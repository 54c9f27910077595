import { totalLength } from '../../../src/base/bytes.ts';
import type { FileSystem } from '../../../src/ports/file-system.ts';
import type { Channel } from '../channel.ts';
import { type KernelCaches, startKernelCaches } from '../kernel-caches.ts';
import { validityOf } from '../protocol/attributes.ts';
import { INIT_FLAG, INIT_FLAG2 } from '../protocol/constants.ts';
import { type Features, hasAccessLists } from '../protocol/init.ts';
import { encodeStore } from '../protocol/notices.ts';
import type { HandlerContext } from './handler.ts';

export interface ContextComponents {
  readonly channel: Pick<Channel, 'reply'>;
  readonly fileSystem: FileSystem;
  readonly caches: KernelCaches;
  readonly syncPatience?: HandlerContext['syncPatience'];
}

/** Starts the caches for this kernel, and returns what the handlers need. */
export function startHandlers(
  { channel, fileSystem, caches, syncPatience }: ContextComponents,
  features: Features,
  attrTimeoutMs: number,
): HandlerContext {
  startKernelCaches(caches, features.kernelMinor);
  return {
    ...caches,
    fileSystem,
    syncPatience,
    validities: { entry: validityOf(0), attr: validityOf(attrTimeoutMs) },
    clearsSuidSgid: (features.flags & INIT_FLAG.HANDLE_KILLPRIV_V2) !== 0,
    accessLists: hasAccessLists(features),
    hasCoherentDirectIo: (features.flags2 & INIT_FLAG2.DIRECT_IO_ALLOW_MMAP) !== 0,
    storePages: (ino, content) =>
      channel.reply([encodeStore(ino, totalLength(content)), ...content]) === 'delivered',
  };
}
