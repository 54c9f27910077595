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
