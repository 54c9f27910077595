import { BlockStoreError } from '../../ports/block-store.ts';
import { isDiskFull } from '../os/disk-usage.ts';

/** Maps an error of the file system to one of the port. */
export function storeError(error: unknown): BlockStoreError {
  if (error instanceof BlockStoreError) return error;
  const { message } = error as Partial<Error>;
  return new BlockStoreError(isDiskFull(error) ? 'no-space' : 'io', message ?? String(error), {
    cause: error,
  });
}

/** True if this process lacks descriptors or memory. The error then says nothing about the file. */
export function isOfProcess(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'EMFILE' || code === 'ENFILE' || code === 'ENOMEM';
}
